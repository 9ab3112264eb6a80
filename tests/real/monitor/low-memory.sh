#!/usr/bin/env bash
# limit: 300
# A node warns before it runs out of memory, exits with that cause, and returns when it has more.
# shellcheck source=tests/real/lib/cluster.sh
. "$TOP/tests/real/lib/cluster.sh"
# shellcheck source=tests/real/lib/remedy.sh
. "$TOP/tests/real/lib/remedy.sh"
MIB=1048576
make_cluster node node witness
witness=$(cat m3/n3/lock)
usage() { echo $(($(awk -v key="$1:" '$1 == key { print $2 }' "/proc/$2/status") * 1024)); }
is_low() { q status --check -C "$C" | grep -q "node $1 [^ ]* *is low on memory"; }
runs() { ! flock --shared --nonblock "$1" true; }
# Adds about 2 MB of metadata.
grow() {
    python3 -c 'import os, sys, tempfile
for _ in range(64):
    os.setxattr(tempfile.mkstemp(dir=sys.argv[1])[0], "user.filler", os.urandom(32000))' "$M"
}

say "metadata outgrows the witness's resource limit"
prlimit --pid "$witness" --data=$(($(usage VmData "$witness") * 4 / 3 + 8 * MIB))
refute is_low 3
warned=false
for _ in {1..200}; do
    runs m3/n3/lock || break
    if is_low 3; then
        warned=true
        # This loop can use up the rest of the memory before the node's next periodic check.
        grep -q "low on memory" m3/log/n3.log || sleep 2
    fi
    grow
done
refute runs m3/n3/lock
$warned || die "status gave no warning"
grep "low on memory: its limit on data" m3/log/n3.log
tail -3 m3/log/n3.log | grep "out of memory"
as_host host3 up --dir m3
healthy "$C"

say "a control group's page cache does not count, and other programs cause only a warning"
# set_group FILE TEXT
set_group() {
    echo "$2" >groups/next
    mv groups/next "groups/service/memory.$1"
}
mkdir -p groups/service/node
set_group swap.max 0
set_group max $((1024 * MIB))
set_group current $((1024 * MIB))
set_group stat "inactive_file $((900 * MIB))"
echo 0::/service/node >membership
mount --bind groups /sys/fs/cgroup
C=unix:$WORK/alone.sock
sh -ec 'mount --bind membership /proc/$$/cgroup; exec "$@"' - \
    "$QFS" node --id 1 --data "$D/n1" --listen "$C" --cluster "1=$C" --new 2>"$D/log/n1" &
alone=$!
healthy "$C"
[ "$(field 1 memory_available)" = $((900 * MIB)) ] || die "the page cache counts as used"
set_group stat "inactive_file 0"
logged n1 "low on memory: the limit of its control group is 1.0G"
is_low 1
advises memory-low "Raise that limit"
set_group max $((1536 * MIB))
resolved memory-low

say "the node exits instead of being throttled when it fills the group itself"
set_group high "$(($(usage RssAnon $alone) / 2))"
logged n1 "out of memory: the limit of its control group"
exits_with 1 $alone
