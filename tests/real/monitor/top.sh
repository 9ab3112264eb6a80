#!/usr/bin/env bash
# limit: 300
# writeback: yes
# `quorumfs top` names the busy mount, process and file, and shows an ordinary user only what is theirs.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
# shows CONDITION COMMAND... tests a Python expression over the fields of the command's JSON, which stays in `report`.
shows() {
    "${@:2}" --json >report
    python3 -c 'import json, sys; sys.exit(not eval(f"({sys.argv[1]})", json.load(sys.stdin)))' "$1" <report
}
soon() { until_ok 60 shows "$@"; }
# The writer works in a second thread, which must count for its process.
WRITER='import os, sys, threading, time
def work(fd):
    while True:
        os.pwrite(fd, bytes(4096), 0)
        os.fsync(fd)
        time.sleep(0.01)
threading.Thread(target=work, args=[os.open(sys.argv[1], os.O_WRONLY | os.O_CREAT)]).start()'
AS_USER=(setpriv --reuid 4321 --regid 4321 --clear-groups)
# The user may not enter the directories above WORK, and gets the mount at /mnt in a private namespace.
top_as_user() { unshare --mount sh -c 'mount --bind m2 /mnt && exec "$@"' sh "${AS_USER[@]}" ./program top /mnt "$@"; }
cp "$QFS" program
chmod 755 "$WORK" program
up
second_mount
mkdir -m 700 m2/private
mkdir -m 777 m2/public
mkdir -m 733 m2/dropbox

say "the busy mount comes first"
python3 -c "$WRITER" m2/private/$'secret\e[2J' &
writer=$!
soon "[c['mountpoint'] for c in clients if c['kind'] == 'mount'] == ['$WORK/m2', '$M'] and not uncounted_nodes and
    clients[0]['per_second']['write_bytes'] > 0 and clients[0]['host'] == '$(hostname)' and
    clients[0]['version'] == '$(q --version | cut -d ' ' -f 2)'" q top -C "$D"
expect 0 " $(hostname):$WORK/m2\$" q top -C "$D"
echo "$said"

say "commands that have ended, reads from any node, recalls and waits"
head -c 3M /dev/urandom | kv put shared -
cat "$M/shared" >/dev/null
shows "any(c['name'] == 'kv' and c['write_bytes'] == 3 << 20 for c in clients) and
    any(c['mountpoint'] == '$M' and 3 << 20 <= c['read_bytes'] < 4 << 20 for c in clients)" q top -C "$D"
contend() {
    for _ in $(seq 40); do cat "$M/shared"; done >/dev/null
    kv put shared value
    q top -C "$D" "$@"
}
soon "any(c['mountpoint'] == '$M' and c['recalls'] for c in clients) and
    any(c['name'] == 'kv' and c['waits'] and c['wait_us'] for c in clients)" contend

say "the processes and files of a mount"
soon "processes[0]['pid'] == $writer and processes[0]['command'] == 'python3' and
    files[0]['path'] == 'private/secret\x1b[2J' and files[0]['per_second']['write_bytes'] > 0" q top m2
prints_text() { q top m2/public --once | tee table | grep 'private/secret'; }
until_ok 60 prints_text
cat table
refute grep -q $'\e' table

say "an ordinary user"
"${AS_USER[@]}" /usr/bin/python3 -c "$WRITER" m2/public/mine &
"${AS_USER[@]}" /usr/bin/python3 -c "$WRITER" m2/dropbox/sent &
until_ok 60 mv m2/dropbox/sent m2/dropbox/secret
soon "{'public/mine', 'dropbox/secret'} <= {f['path'] for f in files}" q top m2
soon "{'public/mine', None} <= {f['path'] for f in files}" top_as_user
refute grep -E 'secret|private|"uid": 0' report
expect 1 'Permission denied' getfattr -n system.quorumfs.activity m2/public

say "mistakes and outages"
expect 1 'is not in a mount of quorumfs' q top "$WORK"
expect 2 'not both' q top m2 -C "$D"
expect 2 'does not apply' q top m2 --timeout 5s
kill_node 3
expect 0 'node 3 is missing, because it does not answer' q top -C "$D" --timeout 5s
kill_node 2
kill_node 1
expect 3 'no answer' q top -C "$D"
soon "any(p['pid'] == $writer and p['per_second']['wait_us'] > 900000 and not p['per_second']['operations']
    for p in processes)" q top m2
