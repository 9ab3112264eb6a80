#!/usr/bin/env bash
# limit: 600
# Two of four machines made by `init` are lost. The others have columns of a compressed file, of its clone,
# and of a partly overwritten file whose old version is in a snapshot.
# shellcheck source=tests/real/lib/parity.sh
. "$TOP/tests/real/lib/parity.sh"
make_cluster node,store=400M node node,store=400M node
q copies 3 -C "$C"
q compression on -C "$C"
mkdir data
seq 2000000 >data/text
head -c 20M /dev/urandom >data/random
cp -r data "$M"
cp -r data before
q snapshot create before -C "$C"
parity on --after 0s
coded 2 3
for tree in data "$M/data"; do
    cp "$tree/text" "$tree/clone"
    for block in 3 700 2001; do dd if=before/text of="$tree/random" bs=4K seek=$block count=5 conv=notrunc,fsync status=none; done
done
# A copy is dropped only after it has left the log.
for _ in 1 2 3 4 5 6; do dd if=/dev/urandom of="$M/filler" bs=1M count=32 conv=fsync status=none; done
rm "$M/filler"
coded 2 3
for n in 3 4 2 1; do halt m$n; done

# has TREE OPTION...
has() {
    rm -rf out
    mkdir out
    q backup -q --from-survivor m1/n1 --from-survivor m2/n2 "${@:2}" - | tar -x -C out --warning=no-unknown-keyword
    diff -r "$1" out/data
}
has data
has before --snapshot before
for n in 1 2; do expect 0 "its share of .* is intact" q backup --from-survivor m$n/n$n /dev/null; done
expect 1 "needs the directories of 2 of its holders" q backup --from-survivor m2/n2 one.tar
run_steps() { eval "$(sed -n "$1"'s/^  *quorumfs /q /p' <<<"$said")"; }
expect 0 "--rejoin" q recover --from-survivor m1/n1 --survivor 2 --yes
run_steps '/^1\./,/^2\./'
expect 0 "member add" q recover --from-survivor m2/n2 --rejoin "$(addr 1)" --yes
run_steps ''
diff -r data m2/mnt/data
await "parity['coded_bytes'] == moving_bytes == 0"
diff -r before m1/mnt/.snapshots/before/data
