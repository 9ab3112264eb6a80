# shellcheck shell=bash
# rebuild.sh - for cases that interrupt a rebuild. Source it instead of lib.sh. A slow link keeps the rebuild running.
# shellcheck source=tests/real/lib/cluster.sh
. "$TOP/tests/real/lib/cluster.sh"
# shellcheck disable=SC2034 # the cases use it
options=(--checkpoint 2M --trail 64K --segment 1M)
ip link set lo mtu 1500

slow_link() { tc qdisc add dev lo root tbf rate 40mbit burst 64k latency 30ms || skip "this kernel cannot slow a link down"; }
fast_link() { tc qdisc del dev lo root; }
is() { [ "$(field "$1" "$2")" = "$3" ]; }
# lacks_less NODE BYTES is true while the node lacks some file data, but less than that.
lacks_less() {
    local missing
    missing=$(field "$1" missing_bytes)
    [ "$missing" -gt 0 ] && [ "$missing" -lt "$2" ]
}
# put_values COUNT stores copies of the 1 MB in $WORK/value.
put_values() {
    [ -e "$WORK/value" ] || head -c 1000000 /dev/urandom >"$WORK/value"
    for i in $(seq "$1"); do q kv -C "$C" put "value$i" "@$WORK/value"; done
}
