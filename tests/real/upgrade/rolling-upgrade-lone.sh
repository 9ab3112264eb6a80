#!/usr/bin/env bash
# limit: 200
# release: 0.14.0
# Under a lone writer, a follower of the previous release takes batches from an upgraded leader, and no change is lost.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
OLD=$("$TOP/tests/real/old/build.sh" 0.14.0)
C=$(addr 1),$(addr 2),$(addr 3)
options=(--cluster "1=$(addr 1),2=$(addr 2),3=$(addr 3)")

write_numbers() {
    local count=0
    until [ -e "$WORK/stop" ]; do echo $((++count)); done >"$M/numbers"
    echo "$count" >"$WORK/count"
}
has_committed() { [ "$(field 1 commit)" -ge "$1" ]; }
progresses() { until_ok 60 has_committed $(($(field 1 commit) + 500)); }
has_switched() { [ "$(field "$1" format_level)" = 0.15.0 ]; }

for i in 1 2 3; do QFS=$OLD node $i "${options[@]}" --new; done
mkdir -p "$M"
"$OLD" mount --pidfile "$WORK/m.pid" --log "$D/log/mount" "$C" "$M"
write_numbers &
writer=$!
progresses
expect 1 'every member to run a newer release' q volume create -C "$C" --absolute /fast --writeback
refute test -e "$M/fast"
q up --dir "$WORK/other" --nodes 1 --no-mount
q volume create -C "$WORK/other" --absolute /fast --writeback
q volume export -C "$WORK/other" >"$WORK/fast.json"
q down --dir "$WORK/other"
expect 1 'every member to run a newer release' q volume import -C "$C" <"$WORK/fast.json"
refute grep fast <(q volume list -C "$C")

for i in 1 2 3; do
    say "node $i is upgraded, follows, and leads"
    q member ok-to-stop -C "$C" $i --wait 60s
    pid=$(pid_of $i)
    kill "$pid"
    wait "$pid"
    node $i "${options[@]}"
    until_ok 30 q transfer -C "$C" $((i % 3 + 1))
    progresses
    until_ok 30 q transfer -C "$C" $i
    progresses
done
for i in 1 2 3; do until_ok 30 has_switched $i; done
progresses

touch "$WORK/stop"
wait $writer || die "a write failed"
q kv -C "$C" get numbers | cmp - <(seq "$(cat "$WORK/count")")
agree
umount "$M"
