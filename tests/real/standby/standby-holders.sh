#!/usr/bin/env bash
# limit: 600
# tier: long
# A standby of three nodes fetches its damaged data again, although its leader holds no copy of it.
# shellcheck source=tests/real/lib/pairs.sh
. "$TOP/tests/real/lib/pairs.sh"
site home init
site vault1 init --standby "$(token home)"
for n in 2 3; do site vault$n join "$(on vault1 token create)"; done
C=$WORK/vault1
healthy
on vault1 copies 2
for _ in 1 2 3 4; do head -c 10M /dev/urandom && echo && echo "a marked block"; done >home/mnt/file
copy home vault1
older=$(readlink vault1/mnt/latest)
# This displaces the file from the caches.
dd if="$(filler)" of=home/mnt/filler bs=1M count=80 conv=fsync status=none
copy home vault1

# Prints the member that holds the least, once it has given up a part of the data.
emptiest() {
    on vault1 copies --json | python3 -c 'import json, sys
held, member = min((m["held_bytes"], m["id"]) for m in json.load(sys.stdin)["members"])
print(member)
sys.exit(held > 80 * 2**20)'
}
until_ok 120 emptiest
until_ok 60 on vault1 transfer "$(emptiest)"
{ grep -sHabo "a marked block" vault?/n?/{seg,pay}-* || true; } | while IFS=: read -r segment offset _; do
    printf X | dd of="$segment" bs=1 seek="$offset" conv=notrunc,fsync status=none
done
on home down
expect 1 "damage remains" on vault1 scrub
on home up
healthy
until_ok 30 grep -qs "damaged bytes again" vault1/log/* # The members can read the data before this is logged.
fetched=$(awk '/damaged bytes again/ { sum += $(NF - 3) } END { print sum + 0 }' vault1/log/*)
((fetched > 0 && fetched < 10000000)) || die "the repair has fetched $fetched bytes"
cmp home/mnt/file "vault1/mnt/$older/file"
on vault1 scrub
