#!/usr/bin/env bash
# limit: 600
# Three of five members are lost. The two survivors hold different data, more than fits on either disk, and `recover` keeps
# all of it and names the rest. A member that turns up later brings its data back too.
# shellcheck source=tests/real/lib/copies.sh
. "$TOP/tests/real/lib/copies.sh"
files=60
make_cluster --by-hand node,size=32M node,size=32M node,size=32M node,size=32M node,size=32M
q copies 1 -C "$C"
put_files data $files
placed 1
until_ok 60 stores_less $(((files + 20) * MIB)) 1 2 3 4 5
held=$(placement "member[1]['held_bytes'] + member[2]['held_bytes']")
umount "$M"
end 2
q kv -C "$C" put newer value
has_newer() { [ "$(field 1 commit)" = "$(field "$(leader)" commit)" ]; }
until_ok 30 has_newer
end 1
q kv -C "$C" put newest value
for n in 3 4 5; do end $n; done
# Both survivors' disks now have too little space for the other's data.
for n in 1 2; do mount -o "remount,size=$((held * 95 / 100))" "$D/n$n"; done
recover() { q recover --from-survivor "$D/n1" --address "$(addr 1)" "$@"; }
listed() { sed -n 's|^  data/\([0-9]*\) (.*|\1|p' <<<"$said" | sort -n; }
# Prints the files that cannot be read, and fails if one has wrong contents.
unreadable() {
    local i
    for i in $(seq $files); do
        if q kv -C "$C" --timeout 60s get "data/$i" >value 2>error; then
            cmp value "data/$i" >&2 || echo wrong
        else
            grep -q 'Input/output error' error || cat error
            echo "$i"
        fi
    done
}
same_files() { [ "$1" = "$2" ] || die "expected the files $(xargs <<<"$1"), but got $(xargs <<<"$2")"; }

say "the files that would be lost depend on the survivors that are named"
expect 1 "give its id to --survivor" recover
alone=$(listed)
expect 1 "stay members.*node 2" recover --survivor 2
lost=$(listed)
expect 1 "node 1 has the most recent log" recover --from-survivor "$D/n2"
(($(listed | wc -l) <= $(wc -l <<<"$lost") && $(wc -l <<<"$lost") < $(wc -l <<<"$alone"))) || die "$said"
lost=$(listed)
cp -a "$D/n2" unusable
rm -f unusable/{ckpt,tmp,twin}-* "$(printf '%s\n' unusable/seg-* | head -1)"
expect 1 "unusable cannot rejoin, but may have the only copy" recover --from-survivor unusable
expect 1 "--survivor 1 is not one of the other members" recover --survivor 1
expect 2 "one survivor at a time" recover --survivor 2 --rejoin "$(addr 1)"

say "node 1 continues, and node 2 rejoins with its data"
expect 0 "recover --from-survivor DIR --rejoin" recover --survivor 2 --yes
C=$(addr 1)
run_node 1
rejoin() { q recover --from-survivor "$D/n$1" --rejoin "$C" --address "$(addr "$1")" "${@:2}"; }
before=$(cksum <"$D/n2/meta")
expect 1 "nothing was changed" rejoin 2
[ "$before" = "$(cksum <"$D/n2/meta")" ] || die "the directory has changed"
for _ in first repeated; do expect 0 "member add 2=" rejoin 2 --yes; done
expect 1 "nothing was changed" rejoin 2
run_node 2 --join "$C"
q member add "2=$(addr 2)" -C "$C"
C=$(addr 1),$(addr 2)
expect 0 "^value$" q kv -C "$C" get newer
expect 4 "newest" q kv -C "$C" get newest
same_files "$lost" "$(unreadable)"

say "that stays so once the data is placed again and the nodes have restarted"
for n in 1 2; do mount -o remount,size=128M "$D/n$n"; done
await "moving_bytes == 0"
for n in 1 2; do end $n; done
for n in 1 2; do run_node $n; done
same_files "$lost" "$(unreadable)"

say "the others turn up with newer entries, so they cannot rejoin, but their data can be copied"
expect 1 "committed entries that the recovered cluster lacks" rejoin "$(
    for n in 3 4 5; do rejoin $n 2>&1 | grep -q "cannot rejoin" && echo $n && break; done
)" --yes
for n in 1 2; do
    end $n
    q recover --from-survivor "$D/n3" --from-survivor "$D/n4" --from-survivor "$D/n5" --copy-to "$D/n$n" --yes
    run_node $n
done
same_files "" "$(unreadable)"
healthy
