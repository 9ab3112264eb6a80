#!/usr/bin/env bash
# tier: gate
# limit: 600
# Five members keep their data as three columns and two of parity. Any three directories give back every file, whether
# they are read at once, rejoin, or turn up one after another.
# shellcheck source=tests/real/lib/parity.sh
. "$TOP/tests/real/lib/parity.sh"
make_cluster --by-hand node,size=96M node,size=96M node,size=96M node,size=96M node,size=96M
q copies 3 -C "$C"
mkdir data
for size in 300 6145 70001; do head -c $size /dev/urandom >data/small$size; done
cp -r data "$M"
put_files data 12
parity on --after 0s --columns 3
coded 3 3
takes 20 1 2 3 4 5
umount "$M"
end 2
end 3
q kv -C "$C" put newer value
has_newer() { [ "$(field 1 commit)" = "$(field "$(leader)" commit)" ]; }
until_ok 30 has_newer
for n in 4 5 1; do end $n; done
for n in 1 2 3 4 5; do cp -a "$D/n$n" old$n; done

# from "DIR..." ARGUMENT... runs a command with these survivors.
from() {
    local dirs
    read -ra dirs <<<"$1"
    q "${@:2}" "${dirs[@]/#/--from-survivor=}"
}
preview() { from "$1" recover --address "$(addr 1)" "${@:2}"; }
exports_all() {
    rm -rf out
    mkdir out
    from "$*" backup -q - | tar -x -C out --warning=no-unknown-keyword
    diff -r data out/data
}
listed() { sed -En 's/^  (data\/[^ ]*) \(.*/\1/p; s/.*has lost data: //p' <<<"$said" | sort; }
unreadable() { for file in data/*; do q kv -C "$C" --timeout 60s get "$file" 2>/dev/null | cmp -s - "$file" || echo "$file"; done | sort; }
has_everything() { [ -z "$(unreadable)" ]; }
start_alone() {
    for n in 1 2 3; do
        rm -r "${D:?}/n$n"/*
        cp -a old$n/* "$D/n$n"
    done
    C=$(addr 1)
    expect 0 "is now cluster" from "$D/n1" recover --address "$C" --yes "$@"
    run_node 1
}
rejoin() {
    from "$D/n$1" recover --rejoin "$(addr 1)" --address "$(addr "$1")" --yes
    run_node "$1" --join "$(addr 1)"
    q member add "$1=$(addr "$1")" -C "$C"
}
# returns_to_copies COUNT also stops the nodes, each of which then has every file.
returns_to_copies() {
    until_ok 60 has_everything
    await "parity['coded_bytes'] == moving_bytes == sum(bytes_by_copies[:$1]) == 0"
    q scrub -C "$C" --rate 1G
    for n in $(seq "$1"); do end "$n"; done
    for n in $(seq "$1"); do exports_all "$D/n$n"; done
}

say "any three directories have every file, even if only their segments are left"
for set in 123 124 125 134 135 145 234 235 245 345; do exports_all old${set:0:1} old${set:1:1} old${set:2:1}; done
cp -a old5 unusable
rm -f unusable/{ckpt,tmp,twin}-* unusable/meta*
expect 0 "unusable: unusable" exports_all old1 old4 unusable

say "two do not, and both commands name the same files"
expect 7 "needs the directories of 3 of its holders" from "old1 old2" backup --skip-damaged two.tar
lost=$(listed)
(($(wc -l <<<"$lost") >= 12)) || die "$said"
expect 1 "needs the directories of 3 of its holders" preview "old1 old2"
diff <(listed) - <<<"$lost"
expect 1 "give its id to --survivor" preview old1 --survivor 2
expect 1 "nothing was changed" preview "old1 old2" --survivor 5
[ -z "$(listed)" ] || die "$said"
expect 1 "no backup was made" from old1 backup one.tar

say "a check of one directory reads its share, which the others can repair"
for n in 1 2 3 4 5; do expect 0 "its share of 4..M is intact" from old$n backup /dev/null; done
cp -a old4 worn
for file in worn/pay-*; do dd if=/dev/urandom of="$file" bs=4K seek=9 count=1 conv=notrunc status=none; done
expect 1 "worn lacks .* of its share" from worn backup /dev/null
[ -n "$(listed)" ] || die "$said"
expect 1 "Reading it will fail in" preview "old1 old2 worn"
exports_all old1 old2 old3 worn
expect 0 "was copied" from "old1 old2 old3" recover --copy-to worn --yes
expect 0 "is intact" from worn backup /dev/null
exports_all old1 old2 worn

say "three survivors continue, and their data returns to copies"
start_alone --survivor 2 --survivor 3
[ -z "$(listed)" ] || die "$said"
for n in 2 3; do rejoin $n; done
intact data
returns_to_copies 3

say "one continues alone, and two others rejoin later"
start_alone
diff <(listed) <(unreadable)
for n in 2 3; do rejoin $n; done
returns_to_copies 3

say "one continues alone, and the directories of two others turn up one at a time"
start_alone
put_other() { q kv -C "$C" put other @data/small70001; }
for directory in old4 unusable; do
    [ -n "$(unreadable)" ] || die "fewer than three directories had every file"
    for _ in {1..30}; do put_other; done # This causes a checkpoint and compaction.
    end 1
    expect 0 "was copied" from $directory recover --copy-to "$D/n1" --yes
    expect 0 "lacks nothing that" from $directory recover --copy-to "$D/n1" --yes
    run_node 1
done
q copies 1 -C "$C"
returns_to_copies 1

say "the third directory cannot rejoin, so the recovery itself rebuilds the data"
start_alone --from-survivor old2 --from-survivor unusable
[ -z "$(listed)" ] || die "$said"
intact data
