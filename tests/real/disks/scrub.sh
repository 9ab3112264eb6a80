#!/usr/bin/env bash
# limit: 240
# A scrub repairs cold data on one node, and that copy later saves the other two. Node 1 runs on a loop device, so that
# its disk can be corrupted underneath a page cache that still holds the good data.
. "$TOP/tests/real/lib/lib.sh"
C=$(addr 1),$(addr 2),$(addr 3)
cd "$WORK"
mkdir -p "$D/n1" "$M"
truncate -s 160M image
mkfs.ext4 -q -b 4096 image
mount -o loop image "$D/n1"

start() { node "$@" --cluster "1=$(addr 1),2=$(addr 2),3=$(addr 3)" --segment 1M --checkpoint 512k --trail 4k; }
# corrupt TEXT FILE... overwrites every occurrence of TEXT in place.
corrupt() {
    python3 - "$@" <<'END'
import mmap, re, sys
count = 0
for path in sys.argv[2:]:
    with open(path, "r+b") as file, mmap.mmap(file.fileno(), 0) as data:
        for at in [match.start() for match in re.finditer(sys.argv[1].encode(), data)]:
            data[at] ^= 1
            count += 1
assert count, "nothing was corrupted"
END
}
# scrub CODE OPTIONS... expects that exit code.
scrub() {
    local code=0
    q scrub -C "$C" "${@:2}" >out 2>&1 || code=$?
    cat out
    [ "$code" = "$1" ] || die "exit code $code instead of $1"
}
has_passes() { [ "$(field "$1" scrub_passes)" -ge "$2" ]; }

for i in 1 2 3; do start "$i" --new; done
for name in cold doomed other{1..4}; do
    { head -c 300000 /dev/urandom; printf "marker-$name %.0s" {1..100}; head -c 400000 /dev/urandom; } >"$name"
    q kv -C "$C" --timeout 60s put "$name" "@$name"
done
agree
scrub 0
[ "$(grep -c 'checked 4\.. MiB in .* 0 repaired, 0 not repaired' out)" = 3 ] || die "the summary is wrong"

say "the scrub reads the disk, not a cache"
cat "$D"/n1/seg-* >/dev/null
corrupt marker-cold image
grep -q marker-cold "$D"/n1/seg-* || die "the page cache does not hide the damage"
scrub 0 --node 1 --rate 4M --json
grep -q '"repaired": 1,' out
grep -q '^scrubbing: node 1 [0-9]*%' out
q status -C "$C" | grep 'node 1: last pass .* 1 repaired, 0 not repaired; next '

say "a deleted meta file and checkpoint are written again"
rm "$D"/n2/meta "$D"/n2/ckpt-*
scrub 0 --node 2
grep -q ' 2 repaired' out

say "the repair and the schedule survive a restart"
due=$(field 1 scrub_due)
for i in 1 2 3; do end "$i"; done
umount "$D/n1"
mount -o loop image "$D/n1"
for i in 2 3; do corrupt marker-cold "$D/n$i"/seg-*; done
for i in 1 2 3; do start "$i"; done
[ "$(field 1 scrub_due) $(field 1 scrub_repairs)" = "$due 1" ] || die "the record was lost"
mount_at --pidfile "$WORK/m.pid" "$C" "$M"
for name in cold doomed other{1..4}; do cmp "$name" "$M/$name"; done
umount "$M"

say "data without a good copy is reported"
for i in 1 2 3; do corrupt marker-doomed "$D/n$i"/seg-*; done
scrub 1
q status -C "$C" | grep 'lost, at least in part: .* of doomed'
q status -C "$C" --check | grep 'node 2 has damage that its last scrub could not repair'
q kv -C "$C" delete doomed
agree

say "a stopped member fails the command, and scrubs by itself later"
end 3
scrub 3
grep -q 'node 3: not scrubbed' out
start 3 --scrub-interval 1s --scrub-rate 100M
until_ok 60 has_passes 3 3
[ "$(field 3 scrub_last_unrepaired)" = 0 ] || die "damage remains"
scrub 1 --node 9
scrub 2 --rate 0
for i in 1 2 3; do end "$i"; done
