#!/usr/bin/env bash
# limit: 240
# tier: gate
# What -o writeback promises: which calls wait for the commit, and that losses and full disks are reported.
. "$TOP/tests/real/lib/lib.sh"
. "$TOP/tests/real/lib/cache.sh"
q up --dir "$D" --no-mount
M=$WORK/m
mkdir "$M"

start_mount() {
    "$QFS" mount -f -o writeback "$D" "$M" 2>>"$D/log/writeback" &
    mounter=$!
    until_ok 30 mountpoint -q "$M"
}
signal_nodes() { kill "-$1" "$(pid_of 1)" "$(pid_of 2)" "$(pid_of 3)"; }
writes_locally() {
    local before
    before=$(stat_of local_changes)
    truncate -s 0 "$1" && [ "$(stat_of local_changes)" -gt "$before" ]
}
# Opens NAME as descriptor 3, commits "synced" to it and freezes the nodes. The lease outlasts that by about a second.
freeze_with_lease() {
    until_ok 30 writes_locally "$M/$1"
    exec 3>>"$M/$1"
    printf synced >&3
    sync "$M/$1"
    signal_nodes STOP
}
has_uncommitted() { [ "$(stat_of uncommitted_bytes)" -gt 0 ]; }
# The process must still be running while the nodes are frozen, and must succeed afterwards.
waits_for_commit() {
    sleep 0.5 # The process must not end during this time.
    kill -0 "$1" || die "$2 did not wait for the commit"
    signal_nodes CONT
    wait "$1"
    equal "$(kv get "$2")" synced+more
}

start_mount
for how in conv=fsync oflag=sync oflag=dsync; do
    say "dd $how waits"
    freeze_with_lease "$how"
    printf +more | dd of="$M/$how" conv=notrunc oflag=append "$how" status=none &
    until_ok 10 has_uncommitted
    waits_for_commit $! "$how"
done

say "copy_file_range to an O_SYNC descriptor waits"
until_ok 30 writes_locally "$M/source"
printf +more >"$M/source"
mkfifo start-copy
python3 - "$M/source" "$M/copy" <<'PYTHON' &
import os, sys
source = os.open(sys.argv[1], os.O_RDONLY)
target = os.open(sys.argv[2], os.O_WRONLY | os.O_CREAT | os.O_SYNC)
open("start-copy").read()
os.copy_file_range(source, target, 5, 0, 6)
PYTHON
exec 4>start-copy
freeze_with_lease copy
exec 4>&-
until_ok 10 has_uncommitted
waits_for_commit $! copy

for how in umount sigterm; do
    say "the mount process finishes sending after $how"
    freeze_with_lease $how
    printf +more >&3
    exec 3>&-
    has_uncommitted
    if [ $how = umount ]; then umount -c "$M"; else kill "$mounter"; fi
    sleep 2.5 # A mount without changes would exit after two seconds.
    waits_for_commit "$mounter" $how
    start_mount
done

say "a revoked mount reports what it lost"
freeze_with_lease lost
printf +more >&3
has_uncommitted
# A close waits for the mount process, so a process that starts no others keeps the descriptor during the pause.
mkfifo resume
{
    read -r <resume
    expect 1 'Input/output error' sh -c 'dd if=/dev/zero count=1 >&3'
    expect 1 'Input/output error' python3 -c 'import os; os.close(3)'
} &
holder=$!
exec 3>&-
kill -STOP "$mounter"
for n in 1 2 3; do kill_node $n; done
q up --dir "$D" --no-mount
equal "$(kv get lost)" synced
kv put lost theirs
kill -CONT "$mounter"
expect 1 'Input/output error' sync "$M"
echo >resume
wait $holder
grep -q 'could not apply changes to /lost ' "$D/log/writeback"
equal "$(cat "$M/lost") $(stat_of losses)" "theirs 1"

say "a crash leaves a prefix"
mkdir "$M/crash"
(for ((i = 1; i < 1000000; i++)); do echo $i >"$M/crash/$i" || break; done) 2>/dev/null &
writer=$!
until_ok 60 test -e "$M/crash/501"
sync "$M"
kill -0 $writer
kill -9 "$mounter"
wait $writer "$mounter" || true
umount -l "$M"
start_mount
count=$(find "$M/crash" -type f | wc -l)
((count > 500)) || die "only $count files survived"
(cd "$M/crash" && seq $((count - 1)) | xargs cat) | cmp - <(seq $((count - 1)))
umount "$M"
down
wait "$mounter"

say "a full disk fails the write that does not fit, and no earlier one"
D=$WORK/small
mkdir "$D"
mount -t tmpfs -o size=1200M none "$D"
q up --dir "$D" --no-mount
start_mount
until_ok 30 writes_locally "$M/fill"
expect 1 'No space left' dd if=/dev/zero of="$M/fill" bs=1M count=1000
(($(stat_of local_changes) > 20)) || die "the writes did not use write-back"
within 60 sync "$M"
second_mount
equal "$(stat -c %s "$WORK/m2/fill")" "$(awk '/ bytes / { print $1 }' <<<"$said")"
rm "$M/fill"
umount "$WORK/m2"
umount "$M"
down
wait "$mounter"
