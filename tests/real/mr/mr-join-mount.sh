#!/usr/bin/env bash
# limit: 300
# writeback: yes
# A worker on another mount runs both methods of a join, and each part of the result has one header.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
# shellcheck disable=SC2119
up
second_mount
awk 'BEGIN { print "order,customer,note"; for (n = 0; n < 40000; n++) printf "%d,%d,%090d\n", n, n % 900, n }' >"$M/orders"
awk 'BEGIN {
    print "id,name"
    for (n = 0; n < 8000; n++) printf n < 900 ? "%d,name%d\n" : "%d,%01000d\n", n, n % 10
}' >"$M/customers"
awk -F, 'NR > 1 { print $0 ",name" $2 % 10 }' "$M/orders" | LC_ALL=C sort >"$WORK/want"
sync "$M/orders" "$M/customers"

# check NAME METHOD PARTS OPTION...
check() {
    local name=$1 method=$2 parts=$3
    shift 3
    local job=(--app join --input "$M/orders" --with "$M/customers" --on customer=id --input-format csv --header
        --output-format csv --split-size 1500k --reducers "$parts" --output "$M/$name" --workdir "$WORK" "$@")
    q mr run --dry-run "${job[@]}" >"$WORK/plan"
    grep -q "$method" "$WORK/plan" || die "$name uses the wrong method"
    "$QFS" mr worker "$WORK/m2/$name" --wait --workdir "$WORK" &
    "$QFS" mr coordinator --listen "unix:$WORK/$name.socket" "${job[@]}"
    wait $!
    local files=("$M/$name"/part-*)
    [ ${#files[@]} = "$parts" ] || die "$name has ${#files[@]} parts"
    for part in "${files[@]}"; do
        [ "$(head -1 "$part" | tr -d '\r')" = order,customer,note,name ] || die "$part lacks its header"
    done
    tail -qn +2 "${files[@]}" | tr -d '\r' | LC_ALL=C sort | cmp - "$WORK/want"
}
check one "fits into memory" 1
check more-parts-than-tasks "fits into memory" 5
check shuffled "are shuffled" 2 --memory 8M
down
