#!/usr/bin/env bash
# A writer ends the sessions of two frozen mounts that have read delegations and uncommitted changes. The changes are
# rescued if the mount held a lock, and are otherwise applied late.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
up
cd "$WORK" || exit
for mount in idle holder; do
    mkdir $mount
    mount_at -o writeback --pidfile $mount.pid --log "$D/log/$mount" "$D" "$WORK/$mount"
done
touch "$M/database" "$M/idle" "$M/holder"

# The nodes are killed so that the last writes cannot be committed.
nodes=("$(pid_of 1)" "$(pid_of 2)" "$(pid_of 3)")
python3 - "${nodes[@]}" <<'END' &
import fcntl, os, pathlib, signal, sys, time
pids = {name: int(pathlib.Path(f"{name}.pid").read_text()) for name in ("idle", "holder")}
databases = {name: open(f"{name}/database") for name in pids}
files = {name: os.open(f"{name}/{name}", os.O_WRONLY) for name in pids}
for operation in [fcntl.LOCK_SH, fcntl.LOCK_UN] * 100:
    for name in pids:
        fcntl.flock(databases[name], operation)
        os.write(files[name], b"\n")
    time.sleep(0.005)
fcntl.flock(databases["holder"], fcntl.LOCK_SH)
for file in files.values():
    os.fsync(file)
for node in sys.argv[1:]:
    os.kill(int(node), signal.SIGKILL)
for name, pid in pids.items():
    os.write(files[name], b"last\n")
    os.kill(pid, signal.SIGSTOP)
pathlib.Path("frozen").touch()
while os.path.exists("frozen"):
    time.sleep(0.1)
END
reader=$!
until_ok 60 test -e frozen
for pid in "${nodes[@]}"; do until_ok 10 test ! -e "/proc/$pid"; done
up
flock "$M/database" true
kill -CONT "$(<idle.pid)" "$(<holder.pid)"
[ "$(cat "$D"/log/* | grep -c 'evicting session')" -ge 2 ] || die "the leader did not evict both mounts"
until_ok 30 grep -q 'changes are applied late' "$D/log/idle"
until_ok 30 grep -qx last "$M/idle"
until_ok 30 grep -rqsx last "$M/lost+found"
refute grep -x last "$M/holder"
rm frozen
wait $reader
