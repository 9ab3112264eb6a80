# shellcheck shell=bash
# parity.sh - for cases with coded data. Source it instead of lib.sh.
# shellcheck source=tests/real/lib/copies.sh
. "$TOP/tests/real/lib/copies.sh"
# shellcheck source=tests/real/lib/remedy.sh
. "$TOP/tests/real/lib/remedy.sh"

parity() { q parity -C "$C" "$@"; }

# coded K COPIES waits until all data but the newest has K data columns, and is worth so many copies.
coded() {
    await "(parity['data_columns'] == $1 and parity['pending_bytes'] == moving_bytes == short_bytes == 0 and
        abs(parity['saved_bytes'] - sum(bytes_by_copies) * ($2 - ($1 + $2 - 1) / $1)) < 2**19)"
}

# takes MIB NODE... waits until the segments on the nodes' disks have that size, plus what awaits compaction.
takes() { (until_ok 60 has_size "$@") || die "nodes ${*:2} take $(segment_mib "${@:2}") MiB instead of $1"; }
has_size() {
    local size
    size=$(segment_mib "${@:2}")
    ((size >= $1 && size <= $1 * 4 / 3 + 2))
}
segment_mib() {
    local IFS='|'
    { find "$D" -regextype egrep -regex "$D/(n|store)($*)[./](.*/)?(seg|pay)-[^/]*" -printf '%s\n' 2>/dev/null || true; } |
        awk -v mib=$MIB '{ sum += $1 } END { print int(sum / mib) }'
}

# start_spare N MEMBER starts a node that can be added to a cluster that was made by hand.
start_spare() {
    prepare_member "$1" "$2"
    run_node "$1" --join "$C" "${member_options[@]}"
}

# ---- three machines with the parity volume /films beside /docs, both of which have a local copy ----

# films_are_coded MIB waits until the parity volumes have about that much data, and all but the newest is coded.
films_are_coded() {
    await "(abs(parity['volume_bytes'] - $1 * $MIB) < 2 * $MIB and parity['volume_bytes'] - parity['coded_bytes'] < 2**19
        and parity['pending_bytes'] == moving_bytes == short_bytes == 0)"
}

# alone_has NODE DIR stops the node, and requires that its directory gives back those files. All others are left in `alone`.
alone_has() {
    end "$1"
    rm -rf alone
    mkdir alone
    { q backup --skip-damaged --from-survivor "$D/n$1" - 2>alone.said || [ $? = 7 ]; } |
        tar -x -C alone --warning=no-unknown-keyword
    diff -r "$2" "alone/$2" || die "node $1 alone lacks some of $2: $(cat alone.said)"
    run_node "$1"
    healthy
}

# A node drops the other columns once their entries have left its log, and finds them again until its next checkpoint.
has_only_documents() {
    local film
    for _ in {1..8}; do
        head -c 512K /dev/urandom | q kv -C "$C" put filler - >/dev/null
        sleep 1 # The drop needs the receipts of the other holders.
    done
    q kv -C "$C" delete filler
    alone_has "$1" docs
    while read -r film; do
        ! cmp -s "$film" "alone/$film" || { echo "node $1 has all of $film" && return 1; }
    done < <(find films -type f -size +64k)
}

# Each machine alone has every document but no whole film, and any two have the films.
keeps_both_promises() {
    local n film
    for n in 1 2 3; do
        has_only_documents $n || has_only_documents $n || has_only_documents $n
        end $n
        while read -r film; do
            q kv -C "$C" --timeout 60s get "$film" | cmp - "$film"
        done < <(find films -type f)
        run_node $n
        healthy
    done
}
