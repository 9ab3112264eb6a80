#!/usr/bin/env bash
# limit: 600
# tier: gate
# Films that exist already get parity where they are. Data that a document shares stays in copies, and the files of older
# snapshots can still be restored to any place.
# shellcheck source=tests/real/lib/parity.sh
. "$TOP/tests/real/lib/parity.sh"
make_cluster --by-hand node,size=200M node,size=200M node,size=200M
export QUORUMFS_CLUSTER=$C
q copies 3
cd "$WORK"
mkdir films docs
put_files films/a 10
put_files docs/a 2
head -c 3M /dev/urandom | tee docs/clip >films/shared
dd if=films/shared of="$M/films/shared" bs=1M conv=fsync status=none
cp "$M/films/shared" "$M/docs/clip"
head -c 3M /dev/urandom | tee films/moved >"$M/docs/moved"
for file in films/moved "$M/docs/moved"; do
    fallocate --punch-hole --offset 1M --length 1M "$file"
    truncate --size 4M "$file"
done
q snapshot create before
mv "$M/docs/moved" "$M/films"

say "the preview shows the code and its risks"
expect 0 "^parity +none +2\+1$" q volume create /films --parity --dry-run
[[ $said = *"no old file of a volume with --parity"* ]] || die "$said"
[[ $said = *"3.0M of the volumes with --parity stays in copies"* ]] || die "$said"
holds "not parity['coded_bytes']"

say "it promises no gain for data that a clone shares"
q volume create /twin
put_files twin 4
q volume clone /twin /clone
expect 0 "4.0M of the volumes with --parity stays in copies" q volume set /twin --parity --dry-run
grep 'used on' <<<"$said" | awk '{ exit $NF != $(NF - 1) }' || die "$said"
for name in twin clone; do q volume delete /$name --recursive --yes --no-undo; done

say "only the data that no document shares is coded"
expect 0 "3.0M of the volumes with --parity stays in copies" q volume create /films --parity
expect 0 "3.0M of the volumes with --parity stays in copies" parity on --after 0s
films_are_coded 12
diff -r films "$M/films"

say "a document that has since become a film comes back in copies, with its holes"
q undelete "$M/docs/moved" --from before
cmp films/moved "$M/docs/moved"
(($(stat -c %b "$M/docs/moved") <= 2 * 2048)) || die "the holes are filled"
cp films/moved docs

say "a film that is written again is coded"
dd if=films/shared of="$M/films/shared" bs=1M conv=notrunc,fsync status=none
q volume set /films --parity 2>said
refute grep "stays in copies" said
films_are_coded 15
keeps_both_promises

say "after parity off, the preview promises nothing"
parity off
put_files later 4
expect 0 "parity is off, so its files keep their copies" q volume create /later --parity --dry-run
[[ $said != *"2+1"$'\n'* ]] || die "$said"
