#!/usr/bin/env bash
# tier: gate
# limit: 300
# A member returns after its copies were replaced, and one of the others has gone bad unnoticed. That is repaired before
# the member drops its own, so the files survive the loss of the third machine.
# shellcheck source=tests/real/lib/copies.sh
. "$TOP/tests/real/lib/copies.sh"
marker=IMPORTANT
markers_on() { grep -saboH "$marker" "$D/n$1"/{seg,pay}-* || true; }

make_cluster --by-hand node node node
mkdir "$WORK/files" "$M/files"
for i in $(seq 12); do
    { head -c 99999 /dev/urandom && echo "$marker" && head -c 400K /dev/urandom; } >"$WORK/files/$i"
    dd if="$WORK/files/$i" of="$M/files/$i" bs=1M conv=fsync status=none
done
put_files later 4
umount "$M"
agree

say "node 3 is off while its copies are released"
end 3
q copies -C "$C" 2 --repair-after 5s
await "member[3]['held_bytes'] < 2**18 and moving_bytes == 0"
placed 2

say "node 1 is damaged, and node 3 returns"
markers_on 1 >found
[ "$(wc -l <found)" -ge 10 ] || die "node 1 does not have the files"
while IFS=: read -r segment at _; do
    printf bad | dd of="$segment" bs=1 seek="$at" conv=notrunc status=none
done <found
before=$(stored 3)
run_node 3
until_ok 60 stores_less $((before - MIB)) 3
placed 2

end 2
intact files
