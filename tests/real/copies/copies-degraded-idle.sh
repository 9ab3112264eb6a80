#!/usr/bin/env bash
# limit: 300
# A machine loses the store that has all its data, and nothing is written afterwards. It still counts as a voter.
# shellcheck source=tests/real/lib/copies.sh
. "$TOP/tests/real/lib/copies.sh"
make_cluster --by-hand node,size=128M node,size=128M node,size=56M,store=128M
q copies auto -C "$C"
put_files old 48
{ echo "the newest data" && head -c 200K /dev/urandom; } >newest
cp newest "$M/newest"

say "later entries push the data out of the log"
filler=$(head -c 60000 /dev/zero | tr '\0' x)
has_moved() {
    for _ in $(seq 20); do q kv -C "$C" put filler "$filler" >/dev/null; done
    grep -rqF "the newest data" "$D/store3.1"
}
until_ok 60 has_moved
q kv -C "$C" put filler x

say "the store is unmounted"
umount --lazy "$D/store3.1"
reports() { q status --check -C "$C" | grep -q "$1"; }
until_ok 30 reports "node 3 cannot use the disk"

say "another machine fails"
q member ok-to-stop 1 -C "$C" --wait 90s || die "$(q status -C "$C")"
end 1
put_files outage 4
intact old
intact outage
q kv -C "$C" get newest | cmp - newest
