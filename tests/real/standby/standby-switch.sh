#!/usr/bin/env bash
# limit: 600
# tier: gate
# A planned switch to a site that nobody can dial, a switch back, and a failback after a forced promotion.
# shellcheck source=tests/real/lib/sites.sh
. "$TOP/tests/real/lib/sites.sh"
. "$TOP/tests/real/lib/mapped.sh"
make_cluster --writeback node
connect_sites 1
noise 8M | dd of="$M/large" bs=1M iflag=fullblock status=none
expect 1 "no standby to take over" q standby demote -C "$C"
make_standby
copy_now
first_copy=$(wan_bytes)

say "a planned switch loses nothing"
q volume create -C "$C" /small --size 4K
store_mapped "$M/small/array"
q snapshot create -C "$C"
expect 0 "copy lacks .* /small/array" vault standby sync
expect 0 "copy lacks .* /small/array" q standby sync -C "$C"
expect 1 "could never store" q standby demote -C "$C"
q volume set -C "$C" /small --size 1M
sync "$M/small/array"
expect 1 "has not been demoted" vault standby promote
q volume create -C "$C" /scratch --no-snapshots
echo temporary >"$M/scratch/file"
sync "$M/scratch/file"
expect 1 "volume /scratch" q standby demote -C "$C"
rm "$M/scratch/file"
sync "$M/scratch"
for n in $(seq 100); do echo "$n" >"$M/unsynced$n"; done
token=$(q standby demote -C "$C")
expect 1 "Read-only" touch "$M/late"
expect 1 "promote. first" vault standby push "$token"
vault standby promote
grep -qx 100 "$V/mnt/unsynced100"
same_trees "$M" "$V/mnt"

say "the new source pushes to the old one"
echo new >"$V/mnt/new"
vault standby push "$token" --via $GATEWAY
vault snapshot create
vault standby sync
until_ok 30 test -L "$M/latest"
same_trees "$V/mnt" "$M/latest"
vault standby verify

say "after a forced promotion, the old source keeps its unsent changes"
exec {old}>"$V/mnt/unsent"
expect 1 "add --force" q standby promote -C "$C"
q standby promote -C "$C" --force
echo unsent >&$old
echo other >"$M/other"
expect 0 "snapshot diverged-" vault standby follow "$(q token create -C "$C" --standby)" --via $GATEWAY
copy_now
until_ok 30 test -L "$V/mnt/latest"
same_trees "$M" "$V/mnt/latest"
grep -qx unsent "$V"/mnt/diverged-*/unsent

say "an old descriptor writes to no other file"
q standby demote -C "$C" >/dev/null
vault standby promote
refute dd if=/etc/hosts conv=fsync status=none >&$old
exec {old}>&-
same_trees "$M" "$V/mnt"
(($(wan_bytes) - first_copy < 2000000)) || die "the switches have copied the large file again"
refute grep -r "comparing all files" "$V/log"

say "a demotion can be undone"
expect 1 "add --force to undo" q standby promote -C "$C"
advises demoted "promote --force"
follow "standby promote"
resolved demoted
touch "$M/late"
