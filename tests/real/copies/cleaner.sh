#!/usr/bin/env bash
# limit: 300
# A cleaner that watches df deletes only what it has to, and the owner learns in time what that costs the snapshots.
# shellcheck source=tests/real/lib/cluster.sh
. "$TOP/tests/real/lib/cluster.sh"
# shellcheck source=tests/real/lib/remedy.sh
. "$TOP/tests/real/lib/remedy.sh"
tuning=(--segment 1M --trail 1M --checkpoint 2M)
make_cluster --by-hand node,size=100M node,size=100M node,size=100M
export QUORUMFS_CLUSTER=$C
mount_cluster "$WORK/other"
head -c 4M /dev/urandom >"$WORK/clip"
free() { df -m --output=avail "$1" | tail -1; }
record() { for n in $(seq "$2" "$3"); do dd if="$WORK/clip" of="$1/$n" bs=1M conv=fsync status=none; done; }
# clean DIR MEBIBYTES deletes the oldest clips until so much more is free, and prints their number.
clean() {
    local wanted=$(($(free "$1") + $2)) deleted=0 clip
    for clip in "$1"/*; do
        (($(free "$1") < wanted)) || break
        rm "$clip" && deleted=$((deleted + 1))
    done
    echo $deleted
}
has_scheduled() { q snapshot list | grep -q '^daily-'; }

say "a snapshot does not count a deleted file that is still open"
record "$M" 1 1
exec 3<"$M/1"
rm "$M/1"
q snapshot create empty
exec 3<&-
expect 0 '^empty .* 0 +0$' q snapshot list
q snapshot delete empty

say "df rises with each deletion, also if a scheduled snapshot has the file"
mkdir "$M/clips"
record "$M/clips" 10 28
expect 0 '^[34]$' clean "$M/clips" 9
q snapshot schedule --daily 1
until_ok 30 has_scheduled
record "$M/clips" 29 31
expect 0 '^(9|10|11)$' clean "$WORK/other/clips" 31

say "status shows the same figure, and health warns before the first deletion"
advises snapshots-at-risk "--no-snapshots"
expect 0 'M of that free space is in scheduled snapshots' q status
shown=$(($(field "$(leader)" free_bytes) >> 20))
((shown - $(free "$M") <= 2 && $(free "$M") - shown <= 2)) || die "status shows $shown MiB, and df $(free "$M")"
has_scheduled

say "with --when-full keep, the snapshots are no longer free space"
before=$(free "$M")
follow "snapshot schedule"
until_ok 30 refute has_remedy snapshots-at-risk ""
(($(free "$M") < before - 25)) || die "df still shows $(free "$M") of $before MiB"
has_scheduled
q snapshot schedule --when-full delete # The rest needs the only snapshot to go.

say "in the recommended volume, a recorder costs no snapshot"
advises snapshots-at-risk "--no-snapshots"
remedy=${remedy/PATH --size SIZE//recordings --size 9M}
follow "volume create"
for clip in {100..115}; do
    record "$M/recordings" "$clip" "$clip"
    rm "$M/recordings/$clip"
done
has_scheduled

say "the whole figure can be reserved and written"
bytes=$(($(free "$M") - 1))
fallocate -l "${bytes}M" "$M/all"
dd if=/dev/urandom of="$M/all" bs=1M count=$bytes iflag=fullblock conv=notrunc,fsync status=none
refute has_scheduled
advises snapshots-deleted "Add space"
