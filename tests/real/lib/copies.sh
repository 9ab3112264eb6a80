# shellcheck shell=bash
# copies.sh - for cases that check where the data is. Source it instead of lib.sh.
# shellcheck source=tests/real/lib/cluster.sh
. "$TOP/tests/real/lib/cluster.sh"
MIB=1048576

# placement EXPRESSION prints a Python expression over the fields of `copies --json`, and holds fails unless it is true.
placement() {
    q copies -C "$C" --json --timeout 5s | python3 -c 'import json, sys
fields = json.load(sys.stdin)
del fields["min"]
fields["member"] = {m["id"]: m for m in fields["members"]}
print(eval(sys.argv[1], fields))' "$1"
}
holds() { [ "$(placement "$1")" = True ]; }
await() {
    (until_ok 120 holds "$1") || die "$(q copies -C "$C" 2>&1)"
}
# placed COUNT waits until nothing moves and the data has that many copies. Less than a segment may stay on all members.
# Data that is about to be placed already counts as COUNT copies, so only `held_bytes` shows that the others are gone.
placed() {
    await "(moving_bytes == sum(bytes_by_copies[:$1]) == 0 < bytes_by_copies[$1] and sum(bytes_by_copies[$1 + 1:]) < 2**18
        and sum(m['held_bytes'] - 2**18 for m in members) < $1 * bytes_by_copies[$1])"
}

# stored NODE... prints the bytes of the nodes' segments, without the spare ones.
stored() {
    local n
    for n in "$@"; do find "$D/n$n" \( -name 'seg-*' -o -name 'pay-*' \) -printf '%s\n' 2>/dev/null; done |
        awk '{ sum += $1 } END { print sum + 0 }'
}
# stores_less BYTES NODE...
stores_less() { [ "$(stored "${@:2}")" -lt "$1" ]; }
available() { df -B1 --output=avail "$M" | tail -1; }

# put_files DIR COUNT writes files of 1 MiB to $M/DIR, and the same to $WORK/DIR.
put_files() {
    local i
    mkdir -p "$WORK/$1" "$M/$1"
    for i in $(seq "$2"); do
        head -c $MIB /dev/urandom >"$WORK/$1/$i"
        dd if="$WORK/$1/$i" of="$M/$1/$i" bs=256K conv=fsync status=none
    done
}
# intact DIR compares them. It bypasses the mount's cache.
intact() {
    local file
    for file in "$WORK/$1"/*; do q kv -C "$C" --timeout 60s get "$1/${file##*/}" | cmp - "$file"; done
}
