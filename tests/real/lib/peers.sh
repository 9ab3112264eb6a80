# shellcheck shell=bash
# peers.sh - runs other projects' programs against `kv serve`. Source it instead of hosts.sh. Each of three hosts has its
# own network with no route out, so the recipes of the manual find a gateway at its default address on hosts 1 and 2.
# shellcheck source=tests/real/lib/hosts.sh
. "$TOP/tests/real/lib/hosts.sh"
unset "${!CONSUL_@}" "${!VAULT_@}" "${!TF_@}" "${!TRAEFIK_@}" "${!PATRONI@}" "${!PG@}" {http,https,all}_proxy {HTTP,HTTPS,ALL}_PROXY
# No program looks for updates, a cloud or a desktop's keyring.
export CHECKPOINT_DISABLE=1 AWS_EC2_METADATA_DISABLED=true DBUS_SESSION_BUS_ADDRESS=disabled: HOME=$WORK
mkdir bin
ln -s "$QFS" bin/quorumfs
PATH=$WORK/bin:$TOP/build-peers/bin:$PATH

ip link add switch up type bridge
ip address add 10.77.0.254/24 dev switch
for host in 1 2 3; do
    add_host $host
    on $host tc qdisc del dev eth0 root
    echo "10.77.0.$host host$host" >>/etc/hosts
done

# Each machine of make_cluster runs on the host of its name.
# shellcheck disable=SC2016 # The inner shell expands them.
as_host() { on "${1#host}" unshare --uts sh -c 'hostname "$0" && exec "$@"' "$1" "$QFS" "${@:2}"; }
teardown() {
    local host
    halt_all
    for host in 1 2 3; do ip netns pids host$host | xargs -r kill -9 2>/dev/null; done
}

require() {
    local program
    for program in "$@"; do command -v "$program" >/dev/null || die "$program is not installed; run scripts/setup --peers"; done
}

# recipe HEADING [NUMBER] prints the first fenced example below that heading of the manual, or the one with that number.
recipe() {
    awk -v heading="$1" -v number="${2:-1}" '
        /^```/ { fences++; next }
        fences % 2 == 0 && sub(/^#+ /, "") { is_wanted = $0 == heading; fences = 0 }
        is_wanted && fences == 2 * number - 1' "$TOP/docs/HTTP-API.md" | grep . || die "the manual has no recipe for $1"
}
# configuration HEADING HOST prints a recipe with that host's token.
configuration() { recipe "$1" | sed "s|TOKEN|$(token_of "$2")|"; }
token_of() { cat "$(sed -n 's/^CONSUL_HTTP_TOKEN_FILE=//p' "$WORK/gateway$1.env")"; }

# launch NAME HOST COMMAND... starts a process with the log of that name, and `finish NAME [SIGNAL]` ends it.
launch() {
    nsenter "--net=/run/netns/host$2" "${@:3}" >>"$D/log/$1" 2>&1 &
    echo $! >"$WORK/$1.pid"
}
finish() {
    local pid
    pid=$(<"$WORK/$1.pid")
    kill "-${2:-TERM}" "$pid"
    until_ok 60 test ! -e "/proc/$pid"
    rm "$WORK/$1.pid"
}

# serve HOST CLUSTER starts that host's gateway. Afterwards `$WORK/bin/clientHOST COMMAND...` runs a command on the host,
# with the variables that the gateway has printed.
serve() {
    local printed=$WORK/gateway$1.env
    : >"$printed"
    launch "gateway$1" "$1" env "QUORUMFS_CLUSTER=$2" unshare --uts sh -c "hostname host$1; exec $(recipe "Starting a gateway") >'$printed'"
    until_ok 60 grep -q ^CONSUL_HTTP_TOKEN_FILE= "$printed"
    printf '#!/bin/sh\nexec nsenter --net=/run/netns/host%s env %s "$@"\n' "$1" "$(xargs <"$printed")" >"$WORK/bin/client$1"
    chmod +x "$WORK/bin/client$1"
}
# api HOST PATH [CURL_OPTION...]
api() { on "$1" curl -sS --max-time "$(deadline 30)" -H "X-Consul-Token: $(token_of "$1")" "127.0.0.1:8500/v1/$2" "${@:3}"; }
# holder HOST KEY prints the session that holds the key, and fails if none does.
holder() { api "$1" "kv/$2" --fail | jq -er '.[0].Session' | grep .; }

# serve_machines [MEMBER] builds a cluster with `init` and `join`, and starts the gateways.
serve_machines() {
    make_cluster "${1:-node}" "${1:-node}" "${1:-node}"
    serve 1 "$WORK/m1"
    serve 2 "$WORK/m2"
}
# on_both_setups FUNCTION runs it in a new directory with a cluster of `up`, and then with one of `init`, which stays.
on_both_setups() {
    say "a cluster of up"
    C=$D
    up
    serve 1 "$D"
    serve 2 "$D"
    mkdir "$WORK/up" "$WORK/init"
    cd "$WORK/up" || exit
    $1
    finish gateway1
    finish gateway2
    down
    say "a cluster of init"
    serve_machines
    cd "$WORK/init" || exit
    $1
}

# partition add|del HOST cuts the host off from the other two, or ends that.
partition() {
    local other
    for other in 1 2 3; do [ $other = "$2" ] || sever "$1" "$2" $other; done
}
is_cut_off() { api "$1" kv/any | grep -q "No cluster leader"; }

# kill_leader kills the node that leads a cluster of `init`, waits for its successor, and leaves its number in $killed.
kill_leader() {
    killed=$(leader)
    kill -9 "$(<"$WORK/m$killed/n$killed/lock")"
    until_ok 60 is_replaced
}
is_replaced() { [ "$(leader)" != "$killed" ]; }
