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

# Both functions take a new directory and an option, and print their number of synchronous changes and of commits.
synchronous() { q stats --json "$M" | sed -n 's/.*"synchronous_changes": \([0-9]*\).*/\1/p'; }
count() {
    local changes commit
    changes=$(synchronous) commit=$(field 1 commit)
    "$@"
    sync "$M"
    echo $(($(synchronous) - changes)) $(($(field 1 commit) - commit))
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
    read -r changes_without commits_without <without
    read -r changes commits <with
    say "$program: $commits commits, and $commits_without without fallocate"
    # The number of commits also depends on the time that a run takes, so the bound for them is loose.
    [ "$changes" -le $((2 * changes_without + 20)) ] || die "$changes changes were synchronous instead of $changes_without"
    [ "$commits" -le $((4 * commits_without + 50)) ] || die "fallocate has multiplied the commits"
done
