#!/usr/bin/env bash
# limit: 200
# After a small disk was filled and emptied, df shows the free space that it began with.
# shellcheck source=tests/real/lib/cluster.sh
. "$TOP/tests/real/lib/cluster.sh"
tuning=()
make_cluster --by-hand node,size=300M
has_all_space() { (($(df -m --output=avail "$M" | tail -1) >= 112)); } # A segment has 16 MiB.
until_ok 20 has_all_space
for _ in 1 2; do
    expect 1 "No space left" dd if=/dev/zero of="$M/file" bs=1M conv=fsync
    rm "$M/file"
    until_ok 20 has_all_space
done
