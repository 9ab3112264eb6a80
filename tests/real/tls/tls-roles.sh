#!/usr/bin/env bash
# limit: 600
# Every role and confinement holds on every route, through a reload, a renewal, a revocation, an upgrade of the mounts and
# a failover. Each pair of identity and route has a client that stays connected and keeps trying everything.
# shellcheck source=tests/real/lib/hosts.sh
. "$TOP/tests/real/lib/hosts.sh"
PROBE=${PROBE:-$(dirname "$QFS")/tests/rights_probe}
declare -A rights=(
    [reader]="read read-outside"
    [writer]="read write read-outside write-outside"
    [operator]="read write read-outside write-outside administer"
    [confined_reader]="read"
    [confined_writer]="read write"
)
# Host 1 has the leader, host 2 a follower, and hosts 4 and 5 no node. Host 5 cannot reach the leader.
routes=([1]="direct local-read" [2]="direct local-read" [4]="direct" [5]="forwarded")

node_options=(--ca "$WORK/ca")
start_hosts
add_host 4
add_host 5
sever add 1 5
mount_on 3
q volume create -C "$C" volume
head -c 16K /dev/urandom | tee m3/volume/inside >m3/outside
echo original >m3/protected
issue reader read-only
issue writer read-write
issue operator admin
issue confined_reader read-only --volume /volume
issue confined_writer read-write --volume /volume
issue unrelated read-write

# each_client COMMAND runs COMMAND IDENTITY HOST.
each_client() {
    local name host
    for name in "${!rights[@]}"; do for host in "${!routes[@]}"; do "$1" "$name" "$host"; done; done
}
start_probe() {
    QUORUMFS_IDENTITY=$WORK/$1.pem nsenter "--net=/run/netns/host$2" \
        "$PROBE" "$C" "$(stat -c %i m3/volume/inside)" "$(stat -c %i m3/outside)" >"rounds.$1.$2" 2>/dev/null &
}
declare -A rounds_before
count_rounds() { rounds_before[$1.$2]=$(wc -l <"rounds.$1.$2"); }
# Skips the round that was running during count_rounds.
has_new_round() { tail -n +$((${rounds_before[$1.$2]} + 2)) "rounds.$1.$2" | grep -- "$3"; }
has_route() {
    local route=${routes[$2]}
    [[ $2 != 2 || ${rights[$1]} != *write* ]] || route+=" staged"
    has_new_round "$1" "$2" ": $route$"
}
await_route() { until_ok 90 has_route "$1" "$2"; }
await_round() { until_ok 90 has_new_round "$1" "$2" :; }
check_rights() {
    if grep -Ev "^(${rights[$1]}:|disconnected$)" "rounds.$1.$2"; then die "$1 on host $2 had other rights"; fi
}
# roles_hold AWAIT
roles_hold() {
    each_client count_rounds
    each_client await_round
    each_client check_rights
    each_client "$1"
    for host in "${!routes[@]}"; do
        expect 1 "Read-only" dd if=/dev/zero "of=m$host/protected" bs=128K count=1 conv=notrunc,fsync
        expect 0 '^inside$' ls "confined$host"
        refute test -e "confined$host/outside"
        echo "$host" >"confined$host/written"
    done
    expect 0 '^original$' q kv get -C "$C" protected
}
has_reloaded() { [ "$(grep -c "reloaded the identity" "$D/log/$1")" -ge "$2" ]; }
# reload_all COUNT
reload_all() {
    for n in 1 2 3; do
        kill -HUP "$(pid_of $n)"
        until_ok 30 has_reloaded "n$n" "$1"
    done
}

each_client start_probe
for host in "${!routes[@]}"; do
    QUORUMFS_IDENTITY=$WORK/reader.pem mount_on "$host" -o wait=60s
    mount -i -o remount,rw "m$host" # Only the nodes refuse its writes now.
    mkdir "confined$host"
    on "$host" "$QFS" mount --pidfile "$WORK/confined$host.pid" -o "wait=60s,identity=$WORK/confined_writer.pem" \
        "$C" "confined$host"
done
roles_hold await_route
for host in 1 2; do expect 0 rights_probe on $host ss -xp; done

say "the nodes reload their identity"
reload_all 1
roles_hold await_route

say "nodes and mounts get renewed certificates"
for name in node reader confined_writer; do expect 0 '^renewed ' q cert renew -C "$C" $name.pem; done
for host in "${!routes[@]}"; do
    kill -HUP "$(cat "m$host.pid")" "$(cat "confined$host.pid")"
    until_ok 30 has_reloaded "m$host" 1
done
reload_all 2
roles_hold await_route

say "another identity is revoked"
q cert revoke -C "$C" unrelated.pem
rejected "$C" unrelated.pem
roles_hold await_route

say "the mounts are upgraded"
for host in "${!routes[@]}"; do
    for point in "m$host" "confined$host"; do on "$host" "$QFS" mount --upgrade "$point"; done
done
reload_all 3
roles_hold await_route

say "the leader dies and returns"
end 1
roles_hold await_round
start 1
until_ok 90 q transfer -C "$C" 1
roles_hold await_route

say "a revocation ends every route, also after a reload"
reload_all 4
for host in "${!routes[@]}"; do umount "m$host" "confined$host"; done # Programs on a revoked mount wait.
for name in "${!rights[@]}"; do q cert revoke -C "$C" "$name.pem"; done
each_client count_rounds
is_disconnected() {
    until_ok 60 has_new_round "$1" "$2" disconnected
    refute has_new_round "$1" "$2" :
}
each_client is_disconnected
each_client check_rights
