# shellcheck shell=bash
# sites.sh - a second site for a standby. Source it instead of cluster.sh. The site has a network of its own, from which
# it reaches one forwarded port of the first site. Nothing can dial it.
# shellcheck source=tests/real/lib/cluster.sh
. "$TOP/tests/real/lib/cluster.sh"
# shellcheck source=tests/real/lib/remedy.sh
. "$TOP/tests/real/lib/remedy.sh"
V=$WORK/vault GATEWAY=10.79.0.1:9000

afar() { nsenter --net=/run/netns/afar "$@"; }
# as_vault ARGUMENT... runs quorumfs at the second site, and vault COMMAND... runs it on the cluster there.
# shellcheck disable=SC2016 # The inner shell expands them.
as_vault() { afar unshare --uts sh -c 'hostname vault && exec "$@"' - "$QFS" "$@"; }
vault() { as_vault "$@" --dir "$V"; }

# connect_sites NODE forwards the gateway's port to that node.
connect_sites() {
    ip netns add afar
    ip link add wan up type veth peer eth0 netns afar
    ip address add "${GATEWAY%:*}/24" dev wan
    afar sh -ec "ip address add 10.79.0.2/24 dev eth0; ip link set eth0 up; ip link set lo up"
    socat "TCP-LISTEN:${GATEWAY#*:},bind=${GATEWAY%:*},fork,nodelay" "TCP:$(addr "$1"),nodelay" 2>/dev/null &
}
# make_standby [OPTION...]
make_standby() { vault init --standby "$(q token create -C "$C" --standby)" --via $GATEWAY --address "$(addr 7)" "$@"; }
# Prints the bytes that have crossed the link in both directions, with all headers.
wan_bytes() { awk '$1 == "wan:" { print $2 + $10 }' /proc/net/dev; }
service_pid() { pgrep --parent "$(cat "$V/n1/lock")" --full "standby run"; }
# shows PATTERN COMMAND... is true if the output has the pattern, whatever the exit code.
shows() { "${@:2}" 2>&1 | grep -Eq -- "$1"; }

# copy_now takes a snapshot, and waits until the standby has it.
copy_now() {
    q snapshot create -C "$C" >/dev/null
    vault standby sync
}

# Extends `listing` with owners, further times, allocation, extended attributes, ACLs and flags.
full_listing() {
    listing "$1"
    (
        cd "$1" || exit
        find . -printf '%p %U %G %C@ %b\n' | sort
        find . -print0 | sort -z | xargs -0 getfattr --no-dereference --dump --match=-
        find . -type f -print0 | sort -z | xargs -0 lsattr
    )
}
same_trees() { diff <(full_listing "$1") <(full_listing "$2") || die "$1 and $2 differ"; }
