# shellcheck shell=bash
# services.sh - forms a cluster of three machines with the package's units, for cases about services. Source it instead
# of managers.sh. The case starts the managers of host1 and host2, and `q` runs on host3.
# shellcheck source=tests/real/lib/managers.sh
. "$TOP/tests/real/lib/managers.sh"
# shellcheck source=tests/real/lib/remedy.sh
. "$TOP/tests/real/lib/remedy.sh"
power_on_with_package
form_cluster >/dev/null 2>&1
install_units "$TOP/packaging"
C=/etc/quorumfs
q() { on 3 "quorumfs $(printf '%q ' "$@")"; }
lists() { q service list | tr -d '\n' | grep -E "$1"; }
# unit NAME LINE...
unit() { printf '%s\n' "${@:2}" >"units/$1"; }
