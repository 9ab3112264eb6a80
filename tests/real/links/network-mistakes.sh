#!/usr/bin/env bash
# limit: 240
# tier: gate
# Common network mistakes either work or produce a message that names them.
# shellcheck source=tests/real/lib/net.sh
. "$TOP/tests/real/lib/net.sh"
addr() { echo "name$1:710$1"; }
C=1=$(addr 1),2=$(addr 2),3=$(addr 3)

say "duplicate hosts entries work, and a node logs what it cannot reach"
printf '127.0.0.1 name%d\n' 1 1 2 2 >>/etc/hosts
node 1 --cluster "$C" --new
logged n1 "node 1: quorumfs .* started, listening on name1:7101"
logged n1 "cannot connect to name2:7102: Connection refused"
logged n1 "cannot connect to name3:7103: unknown host"
echo "127.0.0.1 name3" >>/etc/hosts
for n in 2 3; do node $n --cluster "$C" --new; done
q kv -C "$C" put key value --timeout 60s
expect 0 "^1$" grep -c "name2:7102: Connection refused" "$D/log/n1"

say "commands tell the causes apart"
mkdir -m 0 closed
mkdir "$M"
wrong=missing.invalid:1,127.0.0.1:1,unix:$WORK/closed/socket
for command in "status -C $wrong" "member list -C $wrong" "kv get key --timeout 1s -C $wrong" "mount -o wait=1s $wrong $M"; do
    read -ra words <<<"$command"
    expect 3 "missing.invalid:1: unknown host" setpriv --bounding-set -dac_override,-dac_read_search "$QFS" "${words[@]}"
    grep -q "127.0.0.1:1: Connection refused" <<<"$said" || die "$said"
    grep -q "socket: Permission denied" <<<"$said" || die "$said"
done
expect 1 "unknown host" q node --id 4 --data n4 --listen missing.invalid:7104 --join "$C"

say "a client that reaches only followers is told so"
# with_hosts FILE COMMAND...
with_hosts() { unshare --mount sh -c "mount --bind $1 /etc/hosts && exec \"\$@\"" sh "${@:2}"; }
until_ok 30 q transfer 1 -C "$C"
grep -v name1 /etc/hosts >partial
for command in status "member list --timeout 1s" "kv get key --timeout 1s"; do
    read -ra words <<<"$command"
    expect 3 "only followers are reachable .* node 1 (.name1. )?at name1:7101" with_hosts partial "$QFS" "${words[@]}" -C "$(addr 2)"
    refute grep -E "recover|no leader" <<<"$said"
done
status_advises() { expect 3 "^  $1 .*$2" with_hosts partial "$QFS" status -C "$(addr 2)"; }
status_advises machine-cut-off "name resolution"
q status -C "$(addr 2)" >/dev/null
with_hosts partial "$QFS" kv put forwarded value -C "$(addr 2)" # With more time, it goes through a follower.

say "a resolver that takes two seconds works"
echo "hosts: files dns" >/etc/nsswitch.conf
echo "nameserver 127.0.0.1" >/etc/resolv.conf
python3 "$TOP/tests/real/links/slow_dns.py" 2 >"$D/log/dns" &
logged dns ready
expect 0 "^1 +leader" with_hosts partial "$QFS" status -C "$C"
expect 0 "^value$" with_hosts /dev/null "$QFS" kv get key -C "$C"
logged dns answered

say "a command inside a mount finds its cluster"
mkdir "a mount"
q mount --pidfile m.pid --log "$D/log/mount" "$C" "a mount"
mkdir "a mount/below"
expect 0 "^value$" env -C "a mount/below" "$QFS" kv get key
umount "a mount"

say "member remove announces fewer copies, and says when no failure can be survived"
echo "127.0.0.1 name4" >>/etc/hosts
node 4 --join "$C"
q member add "4=$(addr 4)" -C "$C"
expect 0 removed q member remove 4 -C "$C"
grep "keeps 3 copies of the data instead of 4" <<<"$said"
refute grep "will not survive" <<<"$said"
expect 0 "will not survive a failure" q member remove 3 -C "$C"
