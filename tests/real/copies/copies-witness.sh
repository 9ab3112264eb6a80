#!/usr/bin/env bash
# limit: 600
# writeback: long
# Two storage machines and a witness with a small disk: reads and writes continue with either machine dead, also beyond
# what the witness can keep, and the second copies come back.
# shellcheck source=tests/real/lib/copies.sh
. "$TOP/tests/real/lib/copies.sh"
witness_mib=16
make_cluster --by-hand node,size=160M node,size=160M witness,size=${witness_mib}M

say "the witness gives data up once both machines have it"
put_files healthy $((witness_mib + 4))
placed 2
await "member[3]['witness'] and member[3]['held_bytes'] == 0"
until_ok 60 stores_less $((witness_mib * MIB / 3)) 3
(($(available) > 4 * witness_mib * MIB)) || die "df offers only $(available) bytes"

for dead in 1 2; do
    say "node $dead is dead, and the witness keeps the second copy of new data"
    end $dead
    intact healthy
    put_files "few$dead" 2
    await "bytes_by_copies[2] >= 2 * $MIB"

    say "more is written than the witness can keep"
    before=$(placement "bytes_by_copies[1]")
    put_files "many$dead" $((witness_mib + 4))
    await "bytes_by_copies[1] >= $before + 4 * $MIB and survives == 0"
    intact "many$dead"

    say "node $dead returns"
    run_node $dead
    placed 2
    healthy
done

say "node 2 alone has everything"
end 1
for dir in healthy few1 many1 few2 many2; do intact $dir; done

say "with --min 2, writes fail instead"
q copies --min 2 -C "$C"
expect 1 "No space left" dd if=/dev/urandom of="$M/refused" bs=256K count=$((8 * witness_mib)) iflag=fullblock conv=fsync
rm "$M/refused"
intact many2
