#!/usr/bin/env bash
# tier: long
# limit: 900
# alone: yes
# show: yes
# The leader dies under $MOUNTS exclusive mounts over TLS (default 1,000), and the other two nodes have an eighth of a core
# each. The failover ends with one leader, and every mount works again.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
# shellcheck source=tests/real/lib/admin.sh
. "$TOP/tests/real/lib/admin.sh"
isolate --net --pid --kill-child --mount-proc
unset QUORUMFS_PLAINTEXT
MOUNTS=${MOUNTS:-1000}
C=$WORK/d1

controller=/sys/fs/cgroup/cpu
[ -e $controller/cpu.cfs_quota_us ] || controller=/sys/fs/cgroup
groups=$(mktemp -u "$controller/quorumfs-test-XXXXXX")
# In this PID namespace, signal -1 reaches only the processes of the case.
teardown() {
    [ $$ != 1 ] || kill -9 -1
    local group
    for group in "$groups"-?; do [ ! -d "$group" ] || until_ok 30 rmdir "$group"; done
    findmnt -rno TARGET -t fuse.quorumfs | grep -F "$WORK/" | xargs -r umount -lc
}
# The weights keep the mounts, which would run on other machines, from taking the nodes' time.
for n in 1 2 3; do
    mkdir "$groups-$n" || skip "this case needs to create control groups"
    if [ -e "$groups-$n/cpu.max" ]; then
        echo 10000 >"$groups-$n/cpu.weight"
    else
        [ -e "$groups-$n/cpu.cfs_quota_us" ] || skip "this case needs the cpu controller"
        echo 102400 >"$groups-$n/cpu.shares"
    fi
done
# Both versions of the controller have a period of 100 ms by default.
slow_down() { if [ -e "$1/cpu.max" ]; then echo 12500 >"$1/cpu.max"; else echo 12500 >"$1/cpu.cfs_quota_us"; fi; }
node_pid() { cat "$WORK/d$1/n$1/lock"; }
throttled() { awk '$1 == "nr_throttled" { sum += $2 } END { print sum }' "$groups"-?/cpu.stat; }
elections() { cat "$WORK"/d?/log/n?.log | grep -c "leader of term"; }
tunnels() { cat "$WORK"/d?/log/n?.log | grep -c "forwarding its connection" || true; }
connections() { awk '$1 == "Tcp:" { passive = $7 } END { print passive }' /proc/net/snmp; }
has_one_leader() {
    { q status -C "$C" --json || true; } | jq -e '[.members[] | select(.answered)] |
        length == 2 and (map(select(.role == "leader")) | length) == 1 and (map(.term) | unique | length) == 1'
}

say "$MOUNTS mounts"
q init --dir "$C" --address 127.0.0.1:22900 --no-mount
for n in 2 3; do q join "$(q token create -C "$C")" --dir "$WORK/d$n" --address "127.0.0.$n:22900" --no-mount; done
for n in 1 2 3; do node_pid $n >"$groups-$n/cgroup.procs"; done
q volume create -C "$C" --absolute /v1
q volume export -C "$C" | jq ".volumes |= [.[0] + {path: \"/v\(range(1; $MOUNTS + 1))\"}]" | q volume import -C "$C"
seq -f "$WORK/m%g" "$MOUNTS" | xargs mkdir
seq "$MOUNTS" | xargs -P 64 -I {} "$QFS" mount -o exclusive "$C:/v{}" "$WORK/m{}"

say "after $SECONDS s, the followers slow down, and the leader dies"
old=$(leader)
before=$(elections) accepted=$(connections) waits=$(throttled)
# The leader keeps its speed, because it could otherwise lose an election before it dies.
for n in 1 2 3; do [ $n = "$old" ] || slow_down "$groups-$n"; done
python3 - "$WORK" "$MOUNTS" "$(deadline 180)" "$(node_pid "$old")" <<'P' || die "after $(($(elections) - before)) new leaders"
import os, signal, sys, threading, time
top, mounts, limit = sys.argv[1], int(sys.argv[2]), int(sys.argv[3])
os.kill(int(sys.argv[4]), signal.SIGKILL)
ended, working, began = [], [], time.monotonic()

def write(n):
    try:
        os.mkdir(f"{top}/m{n}/after")
        working.append(time.monotonic() - began)
    finally:
        ended.append(n)

for n in range(1, mounts + 1):
    threading.Thread(target=write, args=(n,), daemon=True).start()
while len(ended) < mounts and time.monotonic() < began + limit:
    time.sleep(0.2)
print(f"{len(working)} of {mounts} mounts work, the first after {min(working, default=0):.0f} s",
      f"and the last after {max(working, default=0):.0f} s", flush=True)
os._exit(len(working) < mounts)
P
after=$(elections)
echo "$((after - before)) new leaders, $(($(connections) - accepted)) connections, $(tunnels) tunnels," \
    "$(($(throttled) - waits)) throttled periods"
(($(tunnels) < MOUNTS * 2 / 5)) || die "mounts that the leader kept waiting have gone through the follower"
((after > before && $(throttled) > waits)) || die "the leader has not changed, or the nodes were never short of processor time"

say "the leader stays, and has every change"
until_ok 30 has_one_leader
sleep 10
[ "$(elections)" = "$after" ] || die "the leader has changed again"
until_ok 30 has_one_leader
[ "$(field "$(leader)" dirs)" -ge $((2 * MOUNTS)) ] || die "some directories are missing"
