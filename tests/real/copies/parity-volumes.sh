#!/usr/bin/env bash
# limit: 900
# Three machines code the films of a parity volume, and keep three copies of everything else. However a file leaves the
# volume, each machine's disk alone then has all of it, and however one enters, it is coded.
# shellcheck source=tests/real/lib/parity.sh
. "$TOP/tests/real/lib/parity.sh"
make_cluster --by-hand node,size=200M node,size=200M node,size=200M
q copies -C "$C" 3
volume() { q volume "$@" -C "$C"; }
# both COMMAND... runs it in the mount and in the local copy.
both() { for root in "$WORK" "$M"; do (cd "$root" && "$@"); done; }
share() {
    python3 -c 'import os, sys
with open(sys.argv[1]) as source, open(sys.argv[2], "w") as target:
    while os.copy_file_range(source.fileno(), target.fileno(), 2**30):
        pass' "$@"
}
fragment() {
    python3 -c 'import os, sys
with open(sys.argv[1], "r+b", buffering=0) as file:
    for page in range(0, 256, 2):
        os.pwrite(file.fileno(), os.pread(file.fileno(), 4096, 4096 * page), 4096 * page)
        os.fsync(file.fileno())' "$1"
}

say "the scope has to be chosen"
expect 1 "gains nothing with 3 copies.*parity on --volumes" parity on
expect 0 "no volume has --parity yet" parity on --volumes --dry-run
parity off # Otherwise the new volume would turn it on.
expect 0 "parity is off.*quorumfs parity on --volumes" volume create /films --parity
volume create /docs
mkdir films docs
expect 0 "Nothing was changed" volume set /docs --parity --dry-run
expect 0 "/films  \(parity\)" volume list
volume export | grep -q '"parity": true'
expect 1 "run .quorumfs parity on --volumes.*--all" parity on
expect 2 "cannot be combined" parity on --all --volumes
expect 2 "applies only to .parity on|unknown option" parity off --volumes
expect 1 "need 4 storage members.*use --columns 2" parity on --volumes --columns 3
for round in a b c d; do
    put_files films/$round 5
    put_files docs/$round 1
done
q snapshot create -C "$C" before
expect 0 "^parity +none +2\+1$" parity on --volumes --after 0s
[[ $said = *"no old file of a volume with --parity"* && $said != *"parity on --all"* ]] || die "$said"
expect 0 "^parity: on for volumes with --parity, with 2 data columns and 1 parity column$" parity on
films_are_coded 20
holds "copies == 3 and survives == 1 and parity['scope'] == 'volumes'"
healthy
takes $((30 + 3 * 4)) 1 2 3

say "status names the form that each kind of data has"
expect 0 "^  3 copies: 4\..M$" q status -C "$C"
[[ $said =~ "columns that survive 1 loss: "(19|20) && $said != *"2 copies"* ]] || die "$said"
end 3
await "short_bytes > 20 * $MIB"
holds "volume_columns_by_copies[1] == parity['coded_bytes'] == bytes_by_copies[1]"
expect 1 "4\..M of file data has fewer than 3 copies, and (19|20).*M of coded file data lacks columns" q status -C "$C" --check
run_node 3
healthy

say "files cross the border in every way"
both cp films/a/1 docs/cp
both mv films/a/2 docs/mv
both share films/a/3 docs/shared
cp films/a/4 docs/from-snapshot
share "$M/.snapshots/before/films/a/4" "$M/docs/from-snapshot"
both mv docs/b/1 films/mv
both share docs/c/1 films/shared
both share films/b/1 films/clone
refute cp --reflink=always "$M/films/b/2" "$M/docs/reflink" 2>/dev/null
rm -f "$M/docs/reflink"

say "both kinds are defragmented and compressed"
for kind in films docs; do
    fragment "$M/$kind/d/1"
    seq -f "line %040.0f of the $kind" 60000 >$kind/text
    cp $kind/text "$M/$kind"
done
q snapshot delete -C "$C" before
q compression -C "$C" on
q compression -C "$C" rewrite /
q compression -C "$C" off
films_are_coded 21
keeps_both_promises

say "a backup brings the option back"
q backup -C "$C" --quiet all.tar
rm -r "$M"/{films,docs}/*
volume delete /films
volume delete /docs
q restore -C "$C" --quiet all.tar
expect 0 "/films  \(parity\)" volume list
films_are_coded 25
keeps_both_promises

say "the films return to copies, and keep their marks"
expect 0 "^parity +2\+1 +none$" parity off
await "parity['coded_bytes'] == short_bytes == 0 and parity['volume_bytes'] > 24 * $MIB"
for n in 1 2 3; do alone_has $n films; done
q copies -C "$C" 2
expect 0 "parity on --all. needs no more space" parity on --volumes --dry-run
expect 0 '"scope": "all"' parity on --all --after 0s --json
