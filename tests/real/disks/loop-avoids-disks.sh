#!/usr/bin/env bash
# limit: 300
# tier: gate
# Nothing that a data disk could block is shared with the rest of a node. The loop's thread makes no call on such a disk,
# and no thread maps one of its files, because mmap(2) holds a lock of the whole process while it waits for the disk. The
# files of the log are mapped, but only through descriptors that leave the access time alone.
# shellcheck source=tests/real/lib/cluster.sh
. "$TOP/tests/real/lib/cluster.sh"
for program in strace curl; do command -v $program >/dev/null || die "this case needs $program"; done
C=1=$(addr 1)
filesystem "$WORK/disk" 128M
run_node 1 --cluster "$C" --new --store "$WORK/disk" --http 127.0.0.1:7180
healthy
mount_cluster "$M"
node=$(pid_of 1)
strace -f -y -s 200 -o trace -p "$node" 2>attached &
tracer=$!
until_ok 30 grep -q attached attached

head -c 3M /dev/urandom >film
for n in {1..6}; do q kv -C "$C" put "film$n" - <film; done
has_moved() { (($(du -sm disk | cut -f1) >= 9)); }
until_ok 60 has_moved
for _ in 1 2; do
    for n in {1..6}; do q kv -C "$C" get "film$n" | cmp - film; done
done
cmp "$M/film1" film
df "$M"
q status -C "$C"
q scrub -C "$C"
for page in metrics health ""; do curl -s "http://127.0.0.1:7180/$page" >/dev/null; done
for n in {1..4}; do q kv -C "$C" delete "film$n"; done
sleep 3     # The node frees their space later, and the trace must show that its loop takes no part.
kill $tracer
wait $tracer || true

grep -Eq "^[0-9]+ +pread64\([0-9]+<$WORK/disk/pay-" trace || die "nothing was read from the data disk"
refute grep -E "^$node +[a-z0-9_]+\((AT_FDCWD<[^>]*>, )?([0-9]+<|\")$WORK/disk" trace
refute grep -E "mmap\(.*<$WORK/disk/" trace
checked=0
for link in "/proc/$node"/fd/*; do
    [[ $(readlink "$link") == "$D"/n1/seg-* ]] || continue
    flags=$(sed -n 's/^flags:\s*//p' "/proc/$node/fdinfo/${link##*/}") || continue
    (((flags & 040000) || (flags & 01000000))) || die "$(readlink "$link") has neither O_DIRECT nor O_NOATIME"
    checked=$((checked + 1))
done
((checked)) || die "no segment is open"
