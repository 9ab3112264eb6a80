#!/usr/bin/env bash
# limit: 300
# A removal leaves one copy, of which a block has gone bad unnoticed. It is repaired before the other member goes.
# shellcheck source=tests/real/lib/copies.sh
. "$TOP/tests/real/lib/copies.sh"
marker="the important file"
seq -f "$marker %.0f" 5000 >important
segments_with_marker() { grep -ls "$marker" "$D/n$1"/{seg,pay}-* || true; }
witness_has_dropped() { put_files later 2 && [ -z "$(segments_with_marker 3)" ]; }

for members in "node node witness" "node node"; do
    say "with the members $members"
    # shellcheck disable=SC2086 # one word for each member
    make_cluster --by-hand $members
    q kv -C "$C" put important @important
    # The file's band settles only in a pause, so this wait precedes the next writes.
    [[ $members != *witness ]] || await "member[3]['held_bytes'] == 0"
    put_files later 4
    until_ok 30 witness_has_dropped
    umount "$M"
    end 1
    segments=$(segments_with_marker 1)
    [ -n "$segments" ] || die "node 1 does not have the file"
    for segment in $segments; do
        at=$(grep -abo -m 1 "$marker" "$segment" | cut -d: -f1)
        printf bad | dd of="$segment" bs=1 seek="$at" conv=notrunc status=none
    done
    run_node 1
    healthy
    expect 0 "node 2: removed" q member remove 2 -C "$C"
    end 2
    q kv -C "$C" get important | cmp - important
    grep -q "keeps 1 copy of the data instead of 2" <<<"$said"
    end 1
    [[ $members != *witness ]] || end 3
    rm -r "$D"/n?
done
