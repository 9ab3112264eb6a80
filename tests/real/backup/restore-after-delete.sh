#!/usr/bin/env bash
# A restore is not refused for space that `df` shows only a moment later, as after a deletion.
. "$TOP/tests/real/lib/copies.sh"
COMPRESSION=''
make_cluster --by-hand node,size=200M
truncate -s 110M zeros
tar -cf zeros.tar zeros
fallocate -l $(($(available) - 5 * MIB)) "$M/old"

"$QFS" restore -C "$C" --to new zeros.tar &
restore=$!
# The second pass over the archive follows the first look at the free space.
has_looked() { [ ! -e /proc/$restore ] || (($(awk '/^rchar/ { print $2 }' /proc/$restore/io) > 130 * MIB)); }
until_ok 60 has_looked
rm "$M/old"
exits_with 0 $restore
cmp zeros "$M/new/zeros"
