#!/usr/bin/env bash
# limit: 600
# writeback: yes
# Programs notice nothing when another program uses up the bytes or the inodes of one member's disk.
# shellcheck source=tests/real/lib/cluster.sh
. "$TOP/tests/real/lib/cluster.sh"
. "$TOP/tests/real/lib/matrix.sh"
make_cluster node node node,size=300M
mount -o remount,nr_inodes=400 "$D/n3"
start_programs

# The member notices the shortage at the latest when it needs a new segment.
is_reported() {
    dd if="$(filler)" of="$M/traffic" bs=1M count=8 conv=fsync status=none
    has_remedy '[a-z-]*(full|space|inodes)[a-z-]*' ''
}
use_bytes() {
    expect 1 'No space left' cp /dev/zero "$D/n3/foreign"
    until_ok 60 is_reported
}
use_inodes() {
    expect 1 'No space left' touch "$D/n3/foreign"{1..400}
    until_ok 60 is_reported
}
release() {
    rm "$D/n3/foreign"*
    healthy
}
survive "another program's bytes" use_bytes none release
survive "another program's inodes" use_inodes none release
finish_programs
agree
