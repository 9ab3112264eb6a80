# shellcheck shell=bash
# net.sh - for cases that use TCP. Source it instead of lib.sh: it restarts the case in private network and mount
# namespaces, so the case has its own ports, /etc and /run, and can reach nothing else.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
if [ -z "${QFS_ISOLATED:-}" ]; then
    unshare --net --mount true || skip "this case needs network and mount namespaces"
    QFS_ISOLATED=1 exec unshare --net --mount bash "$0"
fi
unset QUORUMFS_IDENTITY QUORUMFS_CLUSTER
ip link set lo up
has_own_network=true
mount -t tmpfs tmpfs /run
mkdir -p "$D/log"
cd "$WORK" || exit

# overlay DIR: keeps changes to DIR within the current mount namespace.
overlay() {
    local layer
    layer=$(mktemp -d /run/overlay.XXXXXX)
    mkdir "$layer/upper" "$layer/work"
    mount -t overlay overlay -o "lowerdir=$1,upperdir=$layer/upper,workdir=$layer/work" "$1"
}
export -f overlay
overlay /etc
rm -f /etc/hosts /etc/resolv.conf /etc/nsswitch.conf /etc/host.conf /etc/fstab
echo "127.0.0.1 localhost" >/etc/hosts
echo "hosts: files" >/etc/nsswitch.conf
echo "multi on" >/etc/host.conf

addr() { echo "127.0.0.1:710$1"; }
C=1=$(addr 1),2=$(addr 2),3=$(addr 3)

# logged NAME PATTERN: waits for a line in the log of that name.
logged() { until_ok 30 grep -Eq -- "$2" "$D/log/$1"; }
# issue NAME ROLE [OPTION...]: writes NAME.pem.
issue() { q cert issue --ca "$WORK/ca" --name "$1" --role "$2" --out "$WORK/$1.pem" "${@:3}" >/dev/null; }

# slow_node N limits the large packets to a node to 1 Mbit/s, until `tc qdisc del dev lo root`.
slow_node() {
    local port peer pid
    pid=$(ss -Htlnp "sport = :$((7100 + $1))" | grep -Po 'pid=\K[0-9]+')
    ip link set lo mtu 1500
    tc qdisc add dev lo root handle 1: htb || skip "this kernel cannot slow a link down"
    tc class add dev lo parent 1: classid 1:3 htb rate 1mbit
    tc filter add dev lo parent 1: protocol ip prio 1 u32 match u16 0 0xfc00 at 2 flowid 1:0
    tc filter add dev lo parent 1: protocol ip prio 2 u32 match ip dport $((7100 + $1)) 0xffff flowid 1:3
    # Fetched data arrives on the connections that the node has opened. A client of another node can have the same port.
    while read -r port peer; do
        tc filter add dev lo parent 1: protocol ip prio 2 u32 match ip dport "${port##*:}" 0xffff \
            match ip sport "${peer##*:}" 0xffff flowid 1:3
    done < <(ss -Htnp | awk -v pid="pid=$pid," 'index($0, pid) { print $4, $5 }')
}
