#!/usr/bin/env bash
# gocryptfs and rclone call fallocate by default. That must not cost them their write-back.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
command -v gocryptfs rclone | grep -c . | grep -qx 2 || skip "gocryptfs or rclone is not installed"
MOUNT_OPTIONS=writeback up --nodes 1
cd "$WORK" || exit
mkdir files plain
head -c 8M /dev/urandom | tee data | split -b 16K - files/
echo secret >password
export XDG_CONFIG_HOME=$WORK XDG_CACHE_HOME=$WORK

# Both functions take a new directory and an option, and print their synchronous changes, commits and milliseconds.
synchronous() { q stats --json "$M" | sed -n 's/.*"synchronous_changes": \([0-9]*\).*/\1/p'; }
count() {
    local changes commit start
    changes=$(synchronous) commit=$(field 1 commit) start=$(date +%s%3N)
    "$@"
    sync "$M"
    echo $(($(synchronous) - changes)) $(($(field 1 commit) - commit)) $(($(date +%s%3N) - start))
}
encrypt() {
    gocryptfs -q -init -scryptn 10 -passfile password "$1"
    gocryptfs -q -nosyslog -passfile password "${@:2}" "$1" plain >gocryptfs.log 2>&1
    count dd if=data of=plain/data bs=4K status=none
    cmp data plain/data
    umount plain
}
copy() {
    count rclone copy -q "${@:2}" files "$1"
    diff -r files "$1"
}
for pair in encrypt:-noprealloc copy:--local-no-preallocate; do
    program=${pair%%:*}
    mkdir "$M/$program-with" "$M/$program-without"
    "$program" "$M/$program-without" "${pair#*:}" >without
    "$program" "$M/$program-with" >with
    read -r changes_without commits_without _ <without
    read -r changes commits milliseconds <with
    say "$program: $commits commits, and $commits_without without fallocate"
    [ "$changes" -le $((changes_without + 2)) ] || die "$changes changes were synchronous instead of $changes_without"
    # The mount sends what it has every 10 ms, so any run that is slowed down takes more commits. The simulator compares
    # runs of equal length.
    [ "$commits" -le $((2 * commits_without)) ] || [ "$commits" -le $((milliseconds / 10 + 20)) ] ||
        die "$commits commits are too many for $milliseconds ms"
done
