#!/usr/bin/env bash
# limit: 400
# `member ok-to-stop`, --dry-run and the rule for `auto`, on two machines and a witness. Each forecast is compared with
# what then happens.
# shellcheck source=tests/real/lib/copies.sh
. "$TOP/tests/real/lib/copies.sh"
make_cluster node,size=700M node,size=700M witness,size=400M
head -c 180M /dev/urandom >data
cp data "$M/data"
placed 2
ok_to_stop() { q member ok-to-stop -C "$C" "$@"; }
# predicted FIELD ARGUMENT... prints a field of the forecast for a command.
predicted() { q "${@:2}" -C "$C" --dry-run --json | python3 -c "import json, sys; print(json.load(sys.stdin)['after']['$1'])"; }

say "one member can stop, and a second one only when the first is back"
expect 2 "needs the numbers or host names" ok_to_stop
expect 1 "node 7 is not a member" ok_to_stop 7
expect 1 "not ok to stop: the cluster needs 2 of its 3 voters" ok_to_stop 2 3
expect 0 "^ok to stop" ok_to_stop host2 --wait 60s
halt m2
expect 1 '"ok": false.*node 2 .host2. does not answer' ok_to_stop 1 --json
put_files outage 2
expect 0 "warning: restarting node 3 interrupts the cluster.*node 2" as_host host3 join --dir m3 --http "$(addr 9)"
ok_to_stop 1 --wait 90s &
waiting=$!
q up --dir m2 >/dev/null
exits_with 0 $waiting
halt m1
within 60 diff -r outage m2/mnt/outage
q up --dir m1 >/dev/null
healthy

say "a witness without disk space cannot stand in"
# The witness frees old segments meanwhile, and other files take that space too.
is_reported() {
    local spare=$(($(df -m --output=avail "$D/n3" | tail -1) - 8))
    ((spare <= 0)) || head -c ${spare}M /dev/zero >>"$D/n3/other"
    sleep 2
    q status --check -C "$C" | grep -q "node 3 .*disk space"
}
until_ok 30 is_reported
expect 0 "^survives no failure" q status -C "$C"
expect 1 "node 3 .host3. has too little disk space" ok_to_stop 2
rm "$D/n3/other"
ok_to_stop 2 --wait 60s

say "a dry run changes nothing"
expect 0 "^failures survived +1 +0$" q leave --dir m2 --dry-run
expect 0 "^copies +2 +1$" q member remove 2 -C "$C" --dry-run --revoke
expect 0 "^copies +2 +1$" q copies 1 -C "$C" --dry-run
expect 1 "there is no node 7" q member remove 7 -C "$C" --dry-run
expect 2 "needs a change" q copies -C "$C" --dry-run
seats_are m2 "1:voter 2:voter 3:witness"
holds "setting == 'auto' and member[2]['state'] == 'in'"

say "a small new machine keeps the copies and the space"
before=$(placement available_bytes)
add_machine 4 node,size=300M
grep -Eq "^copies +2 +2$" printed4
placed 2
await "copies == 2 and available_bytes >= $before"

say "a change that cannot finish is refused before anything moves"
expect 1 "does not fit in 3 copies, and node 4 .host4. would be full" q copies 3 -C "$C"
expect 1 "too little free space" q member replace 2 "4=$(addr 4)" -C "$C" --dry-run
expect 1 "too little free space" q leave --dir m2
refute grep -q "moving data" <<<"$said"
holds "copies == 2 and member[2]['state'] == 'in'"

say "with space for a third copy, status suggests it"
mount -o remount,size=800M "$D/n4"
is_suggested() { q status -C "$C" | grep -q "quorumfs copies auto. would raise the copies from 2 to 3"; }
until_ok 30 is_suggested
free=$(predicted available_bytes copies auto)
q copies auto -C "$C"
placed 3
await "abs(available_bytes - $free) < 48 * $MIB"
cmp data m4/mnt/data
