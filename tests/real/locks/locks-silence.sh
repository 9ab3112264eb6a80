#!/usr/bin/env bash
# limit: 300
# tier: long
# Programs keep their locks and files through a pause that outlasts their mount's session, unless the lock is taken away.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
up
declare -A options=([plain]=rw [writeback]=writeback [uncached]=cache=0 [contested]=rw [deleted]=rw) jobs
for name in "${!options[@]}"; do
    mkdir "$WORK/$name"
    q mount -o "${options[$name]}" --pidfile "$WORK/$name.pid" --log "$D/log/$name" "$D" "$WORK/$name"
    (
        exec 3>"$WORK/$name/$name.lock" 4>"$WORK/$name/$name.out"
        flock 3
        echo first >&4
        until [ -e "$WORK/paused" ]; do sleep 0.1 3>&- 4>&-; done
        echo second >&4
        sync "$WORK/$name/$name.out"
        refute flock -n "$M/$name.lock" true
    ) &
    jobs[$name]=$!
    until_ok 30 grep -q first "$M/$name.out"
done
signal_mounts() { for name in "${!options[@]}"; do kill "-$1" "$(<"$WORK/$name.pid")"; done; }
no_locks_listed() { [ "$(q locks -C "$D" | wc -l)" = 1 ]; }

signal_mounts STOP
touch "$WORK/paused"
sleep 60 # The length of the pause is the fault.
until_ok 60 no_locks_listed
flock -n "$M/contested.lock" true
rm "$M/deleted.lock"
signal_mounts CONT

for name in plain writeback uncached; do
    exits_with 0 "${jobs[$name]}"
    expect 0 '^first second$' xargs -a "$M/$name.out"
done
for name in contested deleted; do
    exits_with 1 "${jobs[$name]}"
    expect 0 '^first$' xargs -a "$M/$name.out"
    grep -q 'lost its file locks' "$D/log/$name" || die "the mount $name was not fenced"
done
agree
