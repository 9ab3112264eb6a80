#!/usr/bin/env bash
# limit: 400
# tier: gate
# On a bridge, the traffic that competes with a link is that of the port towards the peer, which includes the guests.
# shellcheck source=tests/real/lib/net.sh
. "$TOP/tests/real/lib/net.sh"
on() { nsenter --net="/run/$1" "${@:2}"; }
uplink() { "$(dirname "$QFS")/tests/print_uplink" "$1" 7000; }
# plug PORT ADDRESS connects a machine with a listening socket to the bridge.
plug() {
    touch "/run/$1"
    unshare --net="/run/$1" true
    ip link add "$1" up master br0 type veth peer eth0 netns "/run/$1"
    on "$1" sh -ec "ip link set eth0 up; ip address add $2/24 dev eth0"
    nsenter --net="/run/$1" python3 -c 'import signal, socket
server = socket.create_server(("", 7000))
signal.pause()' &
    until_ok 30 uplink "$2"
}
ip link add br0 up type bridge
ip address add 10.1.0.1/24 dev br0
plug guest 10.1.0.2
plug cable 10.1.0.3
expect 0 '^guest$' uplink 10.1.0.2
expect 0 '^cable$' uplink 10.1.0.3
[ ! -e /proc/net/if_inet6 ] || expect 0 '^cable$' uplink ::ffff:10.1.0.3

say "a peer behind a router"
on cable ip address add 10.2.0.1/32 dev eth0
ip route add default via 10.1.0.3
expect 0 '^cable$' uplink 10.2.0.1

say "a plain interface"
ip link del br0
ip address add 10.1.0.1/24 dev cable
expect 0 '^cable$' uplink 10.1.0.3
