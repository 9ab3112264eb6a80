# shellcheck shell=bash
# addresses.sh - like cluster.sh, but machine N lives in mN and has an IP address of its own, 10.1.0.N.
# shellcheck source=tests/real/lib/cluster.sh
. "$TOP/tests/real/lib/cluster.sh"
for n in 1 2 3 4; do ip address add "10.1.0.$n/32" dev lo; done

# join N [OPTION...]
join() { as_host "host$1" join "$(q token create -C m1)" --dir "m$1" --address "10.1.0.$1" "${@:2}"; }
# members DIR prints ID=ADDRESS for each member.
members() {
    q member list --json -C "$1" |
        python3 -c 'import json, sys; print(*sorted("%(id)s=%(address)s" % m for m in json.load(sys.stdin)["members"]))'
}
