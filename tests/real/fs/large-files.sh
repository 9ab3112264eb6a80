#!/usr/bin/env bash
# limit: 120
# tier: gate
# tsan: yes
# cp writes large extents in both mount modes, and a node says when its scrub cannot keep the schedule.
. "$TOP/tests/real/lib/lib.sh"
C=$(addr 1)
MIB=32
mkdir -p "$D" "$M"
node 1 --cluster "1=$C" --new --scrub-rate 1M --scrub-interval 20s
head -c ${MIB}M /dev/urandom >"$WORK/source"
leader >/dev/null
q status -C "$C" >"$WORK/status"
refute grep "cannot finish" "$WORK/status"

for mode in rw writeback; do
    say "cp on a mount with -o $mode"
    q mount -o "$mode" "$C" "$M"
    before=$(field 1 map_bytes)
    for i in 1 2 3 4; do cp "$WORK/source" "$M/$mode-$i"; done
    sync "$M/$mode-4"
    cmp "$WORK/source" "$M/$mode-4"
    expect 0 '^131072$' stat -c %o "$M/$mode-4"
    umount "$M"
    per_mib=$((($(field 1 map_bytes) - before) / (4 * MIB)))
    ((per_mib <= 100)) || die "the map has grown by $per_mib bytes per MiB"
done

say "a pass over 256 MiB at 1 MiB/s does not fit into 20 s"
expect 0 'a scrub of node 1 takes about [45] min and cannot finish within its interval of 20 s' q status -C "$C"
