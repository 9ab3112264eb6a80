#!/usr/bin/env bash
# writeback: yes
# A mount is killed right after a job succeeds, during a job, and while publishing. Reported output
# must survive, and an interrupted job must resume with every record exactly once.
. "$TOP/tests/real/lib/lib.sh"
cd "$WORK"
mkdir m work
seq -f 'key%04g' 3000 > in
sed 's/$/\t/' in > want
up --no-mount

start_mount() { mount_at --pidfile "$WORK/m.pid" --log "$D/log/m" "$D" "$WORK/m"; }
crash_mount() {
    kill_for_good "$(cat m.pid)"
    until_ok 20 flock -n m.pid true
    expect 1 'not connected|connection abort' mkdir m/alive
    umount -l m
    start_mount
}
check_output() {
    [ -e "m/$1/_SUCCESS" ] || die "the output $1 is missing"
    sort "m/$1"/part-* | cmp - want || die "the output $1 is wrong"
}
resume() { q mr run --resume "m/$1" --workers 1 --workdir work; }
job=(mr run --input in --map cat --reducers 3 --split-size 8k --workdir work)
start_mount

say "right after success, while the coordinator is still cleaning up"
mkfifo events
"$QFS" "${job[@]}" --reduce cat --workers 2 --json --output m/first > events &
coordinator=$!
grep -q '"event": "done"' events
crash_mount
wait $coordinator
check_output first

say "during a job, after one part was reported"
touch hold
cat > reduce <<'END'
echo "$MR_TASK" >> ran
cat
while [ "$MR_TASK" != 0 ] && [ -e hold ]; do sleep 0.05; done
END
"$QFS" "${job[@]}" --reduce 'sh reduce' --workers 1 --output m/second &
coordinator=$!
until_ok 60 sh -c 'grep -q "^reduce 0 done" m/.second.mr-*/now/tasks'
crash_mount
rm hold
exits_with 1 $coordinator
[ ! -e m/second ] || die "a failed job has an output"
resume second
crash_mount
check_output second
[ "$(grep -cx 0 ran)" = 1 ] || die "the part that was reported before the crash was lost"

# The coordinator is stopped at one step after another, until the output is visible while it waits.
say "between the rename that publishes the output and its fsync"
for step in $(seq 20 40); do
    QFS_MR_STOP="coordinator:$step:$WORK/paused:hang" "$(dirname "$QFS")/tests/failpoint/quorumfs-failpoints" \
        "${job[@]}" --reduce cat --local --output "m/step$step" > said 2>&1 &
    coordinator=$!
    until_ok 60 test -e paused
    [ ! -e "m/step$step" ] || break
    rm paused
    wait $coordinator
done
crash_mount
rm paused
if wait $coordinator; then
    refute writeback # Only in the default mode is the rename durable without the fsync.
    check_output "step$step"
else
    grep -q 'cannot make the output .* durable' said || die "unexpected failure: $(cat said)"
fi
resume "step$step"
check_output "step$step"
umount m
down
