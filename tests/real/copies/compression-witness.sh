#!/usr/bin/env bash
# limit: 200
# Calls of 128 KiB still bypass a witness when compression makes them small.
. "$TOP/tests/real/lib/cluster.sh"
. "$TOP/tests/real/lib/compression.sh"
COMPRESSION=on make_cluster node node witness
log_lines 16M >expected
dd if=expected of="$M/file" bs=128K conv=fsync status=none
cmp expected m2/mnt/file
cmp expected m3/mnt/file
# Each block starts with a literal line.
blocks_on() { cat "m$1/n$1"/seg-* | grep -aoE 'session opened|for user root' | wc -l; }
(($(blocks_on 1) >= 1024 && $(blocks_on 1) < 4096)) || die "the first member has $(blocks_on 1) literals for 1,024 blocks"
(($(blocks_on 3) < $(blocks_on 1) / 2)) || die "the witness has received most of the data"
