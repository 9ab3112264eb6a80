# shellcheck shell=bash
# hosts.sh - three hosts with a node each, TLS and links of 100 Mbit/s. Source it instead of net.sh. The hosts differ only
# in their network, so every process sees the mounts of all of them.
# shellcheck source=tests/real/lib/cluster.sh
. "$TOP/tests/real/lib/cluster.sh"
addr() { echo "10.77.0.$1:7100"; }
C=1=$(addr 1),2=$(addr 2),3=$(addr 3)

# on HOST COMMAND...
on() { nsenter "--net=/run/netns/host$1" "${@:2}"; }
# start HOST: starts the host's node. It has its own user id, by which cut_node tells it from the host's clients.
NODE_UID=65534
node_options=()
start() {
    nsenter "--net=/run/netns/host$1" setpriv --reuid $NODE_UID --inh-caps +dac_override --ambient-caps +dac_override \
        "$QFS" node --id "$1" --data "$D/n$1" --listen "$(addr "$1")" --cluster "$C" \
        --identity "$WORK/node.pem" --election "$ELECTION" --new --http "10.77.0.$1:7180" "${node_options[@]}" 2>>"$D/log/n$1" &
}
run_node() { start "$1"; }
# cut_node add|del HOST: stops or resumes the node's traffic to other hosts.
cut_node() { on "$2" ip rule "$1" uidrange $NODE_UID-$NODE_UID blackhole; }
# sever add|del HOST HOST: stops or resumes all traffic between two hosts.
sever() {
    on "$2" ip route "$1" blackhole "10.77.0.$3"
    on "$3" ip route "$1" blackhole "10.77.0.$2"
}
port_bytes() {
    ip -json -statistics link show "port$1" |
        python3 -c 'import json, sys; print(json.load(sys.stdin)[0]["stats64"][sys.argv[1]]["bytes"])' "$2"
}
# sent HOST and received HOST print the bytes that have crossed the host's link.
sent() { port_bytes "$1" rx; }
received() { port_bytes "$1" tx; }

# mount_on HOST [OPTION...]: mounts the cluster at $WORK/mHOST.
mount_on() {
    mkdir -p "$WORK/m$1"
    on "$1" "$QFS" mount --pidfile "$WORK/m$1.pid" --log "$D/log/m$1" -o "${MOUNT_OPTIONS:-rw}" "${@:2}" "$C" "$WORK/m$1"
}
# counter HOST KEY prints one number of the statistics of the host's mount.
counter() { q stats "$WORK/m$1" --json | sed -n "s/^  \"$2\": \([0-9]*\),/\1/p"; }

add_host() {
    ip netns add "host$1"
    ip link add "port$1" type veth peer eth0 netns "host$1"
    ip link set "port$1" master switch up
    on "$1" sh -ec "ip address add 10.77.0.$1/24 dev eth0; ip link set eth0 up; ip link set lo up"
    on "$1" tc qdisc add dev eth0 root tbf rate 100mbit burst 64kb latency 20ms || skip "this kernel cannot limit a link"
}

add_switch() {
    ip link add switch up type bridge || skip "this kernel has no bridges"
    ip address add 10.77.0.254/24 dev switch
}

# Starts the cluster with node 1 as its leader.
start_hosts() {
    local host
    add_switch
    q cert init --ca "$WORK/ca" >/dev/null
    issue node node
    issue admin admin
    export QUORUMFS_IDENTITY=$WORK/admin.pem
    for host in 1 2 3; do add_host $host; done
    make_cluster --by-hand --no-mount node node node
    until_ok 60 q transfer -C "$C" 1
    agree
}
