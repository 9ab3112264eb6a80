#!/usr/bin/env bash
# limit: 900
# release: 0.13.0
# The installers leave a cluster below the floor alone. It is upgraded with all machines stopped, as the manual says. Its
# old node, command, mount and standby are then refused, and both sides learn the release and the next step.
# shellcheck disable=SC2016 # The scripts for `on` are expanded on the machines.
# shellcheck source=tests/real/lib/debian-hosts.sh
. "$TOP/tests/real/lib/debian-hosts.sh"
# shellcheck source=tests/real/lib/remedy.sh
. "$TOP/tests/real/lib/remedy.sh"
OLD=$("$TOP/tests/real/old/build.sh" 0.13.0)
PREVIOUS=$(QFS_DECLARED_RELEASE=0.14.0 "$TOP/tests/real/old/build.sh" 0.14.0)
HOSTS=4 C=/etc/quorumfs
power_on_with_release "$OLD"
q() { on 1 "$(printf '%q ' "$QFS" "$@")"; }
step() { manual_example UPGRADING "$1"; }

form_cluster
on 1 'echo kept >/mnt/quorumfs/file; quorumfs snapshot create'
on 3 "$OLD init --standby $(on 1 'quorumfs token create --standby') --dir vault --address 10.77.0.3:7200 --no-mount"
on 3 "$OLD standby sync --dir vault --timeout 2m"

say "this release does not work with the old cluster"
expect 1 "runs a node of 0.13.0" installer 1
grep "has mounts of 0.13.0" <<<"$said"
for n in 1 2 4 5; do grep -F "$(step "$n\.")" <<<"$said"; done
expect 3 "(before 0.14.0|level 0.13.0).*upgrade" q kv --timeout 3s get file
expect 1 "formats of 0.13.0" q member list
expect 3 "formats of 0.13.0" q status
grep "node 3 (host3): 0.13.0" <<<"$said"
advises cluster-outdated "stop all machines"

say "the previous release can still have an older level, source or mount"
unpack "$PREVIOUS"
on 1 'systemctl restart quorumfs.service'
until_ok 60 on 1 'quorumfs status --check'
expect 1 "this node's cluster uses the formats of 0.13.0" installer 1
grep "the client 10.77.0.3 standby runs 0.13.0" <<<"$said"
expect 0 '"format_level": "0.13.0"' on 1 "$(step 'Check the floor')"
on 4 'quorumfs init --address 10.77.0.4:7100'
installer 4
on 4 "mkdir old; $OLD mount /etc/quorumfs old"
expect 1 "the client host4:.*/old runs 0.13.0" installer 4
on 4 'umount old'
until_ok 30 installer 4
on 4 "quorumfs standby follow $(on 1 'quorumfs token create --standby') --force; quorumfs standby sync --timeout 2m"
expect 1 "standby pairing uses the formats of 0.13.0" installer 4

say "the stopped upgrade, for which host3 is late"
for number in 1 2; do
    for n in 1 2 3; do on $n "$(step "$number\.")"; done
done
for n in 1 2 3; do installer $n; done
on 3 "cp $OLD /run/old; unshare --mount sh -c 'mount --bind /run/old /usr/bin/quorumfs; systemctl start quorumfs'"
until_ok 30 on 3 "quorumfs status --json | grep '\"version\": \"0.13.0'"
unpack "$QFS"
for number in 4 5; do
    for n in 1 2; do on $n "$(step "$number\.")"; done
done
for n in 1 2; do expect 0 '^kept$' on $n 'cat /mnt/quorumfs/file'; done
on 1 'echo later >/mnt/quorumfs/new; quorumfs snapshot create'

say "the standby of the previous release goes on, and older programs are refused"
on 4 "$PREVIOUS standby sync --timeout 2m; grep -x later /mnt/quorumfs/latest/new"
refusal="0\.13\.0.*upgrad"
expect '[13]' "$refusal" on 1 "$OLD kv --timeout 3s get file"
expect '[13]' "$refusal" on 1 "mkdir old; $OLD mount -o wait=3s /etc/quorumfs old"
until_ok 90 on 3 "$OLD status --dir vault | grep -E '$refusal'"
until_ok 30 grep -E "member 3 .* runs quorumfs 0.13.0.*install release" "$D/log/node1" "$D/log/node2"
advises node-outdated "Install this release on host3, and restart the node"

say "they return when they are upgraded"
on 3 "systemctl stop quorumfs; $(step '4\.'); $(step '5\.'); grep -x later /mnt/quorumfs/new"
resolved node-outdated
on 3 "$OLD down --dir vault; quorumfs up --dir vault; quorumfs standby sync --dir vault --timeout 2m"
expect 0 '^later$' on 3 'mkdir copy; quorumfs mount ./vault copy; cat copy/latest/new'
