#!/usr/bin/env bash
# limit: 900
# Holes in coded files free the disks despite clones and snapshots. Backups and `compression rewrite` work on coded data,
# and the files that are listed as lost are exactly those that cannot be read.
# shellcheck source=tests/real/lib/parity.sh
. "$TOP/tests/real/lib/parity.sh"
make_cluster --by-hand node,size=80M node,size=80M node,size=80M
q copies -C "$C" 2
parity on --after 0s
put_files data 32
coded 2 2
takes 48 1 2 3

say "punched parts return once the last snapshot of them is gone"
q snapshot create -C "$C" whole
for file in data/*; do
    for kib in 0 256 512 768; do for root in . "$M"; do fallocate -p -o ${kib}K -l 192K "$root/$file"; done; done
done
python3 -c 'import os, sys
os.mkdir(sys.argv[2])
for name in os.listdir(sys.argv[1]):
    with open(f"{sys.argv[1]}/{name}") as source, open(f"{sys.argv[2]}/{name}", "w") as clone:
        assert os.copy_file_range(source.fileno(), clone.fileno(), 2**20) == 2**20' "$M/data" "$M/clones"
q snapshot create -C "$C" punched
rm "$M"/{data,clones}/1?
before=$(available)
q snapshot delete -C "$C" whole
until_ok 60 stores_less $((20 * MIB)) 1 2 3 # The columns take 12 MiB, or twice that without their sharing.
coded 2 2
(($(available) > before + 12 * MIB)) || die "df has risen only from $before to $(available)"
q snapshot create -C "$C" moved
[ "$(q snapshot diff -C "$C" punched moved | grep -c '/[0-9]')" = 20 ] || die "moved files count as changed"

say "coded data is compressed"
seq -f "line %040.0f of a text" 200000 >text
cp text "$M/text"
coded 2 2
q compression -C "$C" on
q compression -C "$C" rewrite /text
coded 2 2
until_ok 60 stores_less $((24 * MIB)) 1 2 3 # Without compression, the columns take 28 MiB.

say "backups are complete without a machine"
end 2
mkdir past present
q backup -C "$C" --quiet --snapshot punched - | tar -x -C past
diff -r data past/data
diff -r data past/clones
q backup -C "$C" --quiet - | tar -x -C present
cmp text present/text
run_node 2
healthy

say "two damaged columns cost the file that is listed, and one costs nothing"
q compression -C "$C" off
marked() { for mark in "$@"; do head -c 50000 /dev/urandom && echo "$mark" && head -c 50000 /dev/urandom; done; }
marked "to be damaged" "to be ignored" >original
marked "to be damaged" "to be damaged" | q kv -C "$C" put doomed -
q kv -C "$C" put saved - <original
put_files later 4
coded 2 2
marks() { grep -sHabo "to be damaged" "$D"/n?/{seg,pay}-* || true; }
umount "$M"
for n in 1 2 3; do end $n; done
marks | while IFS=: read -r segment offset _; do
    printf X | dd of="$segment" bs=1 seek="$offset" conv=notrunc status=none
done
for n in 1 2 3; do run_node $n; done
until_ok 60 q kv -C "$C" put restarted yes
expect 1 "damage remains" q scrub -C "$C"
for n in 1 2 3; do
    until_ok 60 q transfer -C "$C" $n
    listed=$(q scrub -C "$C" --list-damaged 2>&1 || true)
    [[ $listed = *doomed* && $listed != *saved* && $listed != *later* ]] || die "leader $n lists: $listed"
done
refute q kv -C "$C" get doomed
q kv -C "$C" get saved | cmp - original
intact later
q kv -C "$C" delete doomed
until_ok 60 q scrub -C "$C"
healthy
