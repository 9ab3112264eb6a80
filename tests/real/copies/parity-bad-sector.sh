#!/usr/bin/env bash
# limit: 600
# One of four machines with 3+1 columns is dead, and another has a bad sector. The preview, the forced removal and the
# scrub each name the one file that cannot be read.
# shellcheck source=tests/real/lib/parity.sh
. "$TOP/tests/real/lib/parity.sh"
make_cluster --by-hand node node node node
q copies -C "$C" 2
put_files before 4
{ head -c 5000 /dev/urandom && printf DOOMEDDOOMED && head -c 200K /dev/urandom; } >bad
dd if=bad of="$M/bad" bs=1M conv=fsync status=none
put_files after 4
parity on --after 0s
coded 3 2
put_files later 8
coded 3 2

marks() { grep -sabHo DOOMED "$D/n$1"/{seg,pay}-*; }
dead=$(for n in 1 2 3 4; do marks $n >/dev/null || echo $n; done | tail -1)
end "$dead"
for n in 1 2 3 4; do marks $n || true; done | while IFS=: read -r file offset _; do
    printf x | dd of="$file" bs=1 seek="$offset" conv=notrunc status=none
done
expect 1 "damage remains" q scrub -C "$C" --rate 1G --timeout 3s
await "member[$dead]['last_copy_bytes'] > $MIB // 8"
advises data-unreachable "member remove ID --dry-run"
{ q status -C "$C" || true; } | grep -Eq "up to [0-9.]+M of file data has no reachable copy"

names_only_bad() { [ "$(sed -n 's/^  \([^ ]*\) ([0-9].*/\1/p' <<<"$said")" = bad ] || die "wrong list: $said"; }
expect 1 "has the only copy" q member remove -C "$C" "$dead" --dry-run
names_only_bad
expect 0 "anyway, which loses that data" q member remove -C "$C" "$dead" --force
names_only_bad
expect 1 "No member can read" q scrub -C "$C" --rate 1G --list-damaged
names_only_bad
expect 1 "Input/output error" q kv -C "$C" get bad
for dir in before after later; do intact $dir; done
