#!/usr/bin/env bash
# tier: long
# limit: 3600
# One of three machines loses its disk 30 times, while films and documents are written, deleted and coded. No byte that
# was acknowledged is ever wrong, and in the end each machine alone has all documents.
# shellcheck source=tests/real/lib/parity.sh
. "$TOP/tests/real/lib/parity.sh"
ROUNDS=30 KEPT=24
make_cluster --by-hand --no-mount node,size=160M node,size=160M node,size=160M
q copies -C "$C" 3
q volume create -C "$C" /films --parity
parity on --volumes --after 0s
mkdir films docs
key() { q kv -C "$C" --timeout 120s "$@"; }

# A local copy exists only between the acknowledgement of its write and the start of its deletion.
write() {
    local i kind
    for ((i = 1; ; i++)); do
        [ ! -e stop ] || return 0
        for kind in films docs; do
            head -c $((RANDOM * $([ $kind = films ] && echo 40 || echo 6) + 1)) /dev/urandom >new
            key put "$kind/$i" - <new >/dev/null
            mv new "$kind/$i"
            ((i <= KEPT)) || { rm "$kind/$((i - KEPT))" && key delete "$kind/$((i - KEPT))" >/dev/null; }
        done
        sleep 0.3
    done
}
verify() {
    local file
    for file in films/* docs/*; do
        cp "$file" expected 2>/dev/null || continue
        key get "$file" 2>error | cmp -s - expected || [ ! -e "$file" ] || die "$file differs: $(cat error)"
        compared=$((compared + 1))
    done
}
write &
writer=$!
await "parity['coded_bytes'] > 4 * $MIB"

compared=0 while_coding=0
for round in $(seq $ROUNDS); do
    n=$((RANDOM % 3 + 1))
    say "round $round destroys node $n"
    holds "parity['coded_bytes'] > 0"
    ! holds "parity['pending_bytes'] > 0" || while_coding=$((while_coding + 1))
    end $n
    find "$D/n$n" -mindepth 1 -delete
    verify
    run_node $n --cluster "$C"
    healthy
    await "short_bytes == 0 and survives == 1"
    kill -0 $writer
done
touch stop
wait $writer
verify
((while_coding >= ROUNDS / 2)) || die "only $while_coding rounds met data that was being coded"
echo "compared $compared files"
films_are_coded $(($(cat films/* | wc -c) / MIB))
q scrub -C "$C" --rate 1G
keeps_both_promises
