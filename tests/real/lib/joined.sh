# shellcheck shell=bash
# joined.sh - for cases whose machines are directories made by `init` and `join`, each with a host name of its own.
# shellcheck source=tests/real/lib/net.sh
. "$TOP/tests/real/lib/net.sh"

# as_host NAME ARGUMENT... runs quorumfs under this host name.
# shellcheck disable=SC2016 # The inner shell expands them.
as_host() { unshare --uts sh -c 'hostname "$0" && exec "$@"' "$1" "$QFS" "${@:2}"; }
# join_node NAME DIR NUMBER TOKEN
join_node() { as_host "$1" join "$4" --dir "$2" --address "$(addr "$3")"; }
# Sets up the machines host1, host2 and host3 in the directories m1, m2 and m3.
three_machines() {
    local n
    as_host host1 init --dir m1 --address "$(addr 1)" >printed
    for n in 2 3; do join_node "host$n" "m$n" $n "$(sed -n 's/^ *quorumfs join //p' printed | sed -n "$((n - 1))p")"; done
}
halt() { q down --force --dir "$1" >/dev/null; }
seats() { q member list -C "$1" | awk '$1 + 0 { printf "%s%s:%s", n++ ? " " : "", $1, $2 }'; }
seats_are() { [ "$(seats "$1")" = "$2" ] || die "expected the members $2, but they are $(seats "$1")"; }
# accepted CLUSTER IDENTITY, and rejected CLUSTER IDENTITY, which waits for the followers to apply the revocation.
accepted() { q kv -C "$1" --identity "$2" list >/dev/null; }
is_rejected() { q kv -C "$1" --identity "$2" --timeout 2s list 2>&1 | grep -q "has been revoked"; }
rejected() { until_ok 30 is_rejected "$@"; }

halt_all() { for file in "$WORK"/*/machine; do halt "${file%/*}" || true; done 2>/dev/null; }
trap 'code=$?; halt_all; set +e; (exit $code); cleanup' EXIT
