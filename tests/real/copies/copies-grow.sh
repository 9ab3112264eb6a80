#!/usr/bin/env bash
# limit: 600
# writeback: long
# Three machines become five while two mounts run `verify`: df grows, and the first three give up their surplus copies.
# shellcheck source=tests/real/lib/copies.sh
. "$TOP/tests/real/lib/copies.sh"
files=$(sized 24 200)
size=$(sized 64M 400M)
make_cluster --by-hand node,size="$size" node,size="$size" node,size="$size"
q copies auto -C "$C"
mount_cluster "$WORK/m2"
put_files old "$files"
free_before=$(available)
stored_before=$(stored 1 2 3)
((stored_before >= 3 * files * MIB)) || die "three nodes store only $stored_before bytes"

say "two machines join"
(
    until [ -e stop ]; do q verify --atomic-reads --processes 1 --time 1s --only overwrite,append "$M" "$WORK/m2"; done
) &
checker=$!
until_ok 30 compgen -G "$M/quorumfs-verify.*/*"
for n in 4 5; do
    disk $n "$size"
    run_node $n --join "$(addr 1)"
    q member add "$n=$(addr "$n")" -C "$C"
    C=$C,$n=$(addr "$n")
done
await "min(member[4]['held_bytes'], member[5]['held_bytes']) > $files * $MIB / 3"
touch stop
exits_with 0 $checker

say "the surplus copies vanish, and df grows"
placed 3
until_ok 90 stores_less $((stored_before * 85 / 100)) 1 2 3
has_grown() { (($(available) > free_before * 3 / 2)); }
until_ok 60 has_grown
echo "df offers $(available) bytes instead of $free_before; nodes 1 to 3 store $(stored 1 2 3) instead of $stored_before"
healthy
await "survives == 2"

say "any two machines may fail"
for pair in "1 2" "3 4"; do
    for n in $pair; do end "$n"; done
    intact old
    for n in $pair; do run_node "$n"; done
    healthy
done
diff -r old "$WORK/m2/old"
