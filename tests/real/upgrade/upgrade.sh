#!/usr/bin/env bash
# limit: 100
# tier: quick
# What the program of an older version has written is taken over: one node has a checkpoint of what the others replay, and all
# come to the same state.
. "$TOP/tests/real/lib/lib.sh"
# A node also dials the sockets that its log records.
for recorded in /tmp/fx/w/c /tmp/tls/fx/c /tmp/fx/c /var/tmp/fx/c; do
    [ ! -e $recorded ] || skip "the fixtures record sockets in $recorded, which does not belong to this case"
done
list="1=$(addr 1),2=$(addr 2),3=$(addr 3)"
C=$(addr 1),$(addr 2),$(addr 3)
mkdir -p "$D" "$M"
tar -xJf "$TOP/tests/fixtures/${FIXTURE:-0.1.0}.tar.xz" -C "$D"
for i in 1 2 3; do node $i --cluster "$list"; done
agree
mount_at --pidfile "$WORK/m.pid" --log "$WORK/m.log" "$C" "$M"
listing "$M" | diff "$D/listing" - || die "it is not what was there"
[ ! -e "$D/attributes" ] || (cd "$M" && getfattr -R -d -m - .) | diff "$D/attributes" - || die "the attributes differ"
[ ! -e "$D/snapshots" ] || listing "$M/.snapshots" | diff "$D/snapshots" - || die "the snapshots differ"
say "and it goes on"
for i in $(seq 1100); do echo "$i"; done > "$M/lines"
python3 -c 'import sys
f = open(sys.argv[1], "ab", buffering=0)
for _ in range(1100): f.write(b"x")    # a digest is compared at each 1,024th entry' "$M/lines"
agree
[ "$(wc -c < "$M/other")" = 5493 ] || die "what was appended is not there"
umount "$M"
