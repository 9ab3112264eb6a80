#!/usr/bin/env bash
# limit: 200
# writeback: yes
# No other mount and no command destroys the pid file of a live process, and other files cost nothing.
# shellcheck disable=SC2016 # The servers expand their own ids.
# shellcheck source=tests/real/lib/net.sh
. "$TOP/tests/real/lib/net.sh"
# shellcheck source=tests/real/lib/exclusive.sh
. "$TOP/tests/real/lib/exclusive.sh"
up --nodes 1
mkdir a
mount_at --pidfile a.pid --log a.log "$D" "$WORK/a"
# serve NAME COMMAND... runs a command that writes a/NAME, and leaves its id in $server.
serve() {
    "${@:2}" &
    server=$!
    until_ok 10 test -s "a/$1"
}
stop() { kill -9 "$server" && { wait "$server" 2>/dev/null || true; }; }
is_kept() { expect 1 'busy' rm "$M/$1"; }
pid_locks() { q locks -C "$D" --json | jq -c '[.locks[] | select(.kind == "pid") | [.path, .pid, .inode]]'; }
none_left() { [ "$(pid_locks)" = '[]' ]; }

say "every way to destroy the file is refused, and the list of locks says why"
serve pid sh -c 'set -C; echo $$ >a/pid; exec sleep 600'
echo 1 >"$M/other"
for change in 'rm pid' 'mv other pid' 'mv pid moved' 'echo 1 >pid' 'truncate -s 1 pid' 'cp other pid' \
    'dd if=other of=pid conv=notrunc'; do
    expect '[12]' 'busy' env -C "$M" sh -c "$change"
done
for change in 'delete pid' 'put pid 1' 'append pid 1' "cas pid $server 1"; do
    # shellcheck disable=SC2086
    expect 1 'quorumfs locks' kv $change
done
expect 0 "^$server$" cat "$M/pid"
[ "$(pid_locks)" = "[[\"pid\",$server,$(stat -c %i a/pid)]]" ] || die "the list has $(pid_locks)"
expect 0 "^held +pid .* $server .*/a  pid$" q locks -C "$D"
chmod 600 "$M/pid"
flock --nonblock "$M/pid" true
expect 0 '^0$' sh -c "getfattr -d -m - a/pid | wc -c"

say "the file stays through an upgrade and a crash, and only until its process ends"
q mount --upgrade a
is_kept pid
sync a
crash a
is_kept pid
stop
rm "$M/pid"

say "the process ends while the mount has none"
serve pid sh -c 'set -C; echo $$ >a/pid; exec sleep 600'
sync a
kill -STOP "$(<a.pid)"
stop
crash a
until_ok 5 rm "$M/pid"

say "a container, a subshell, a padded id, a second open, and a file that is linked to its name"
serve pid unshare --pid --fork --kill-child sh -c 'set -C; echo $$ >a/pid; exec sleep 600'
expect 0 '^1$' cat "$M/pid"
is_kept pid
stop
until_ok 5 rm "$M/pid"
for creation in '(set -C; echo $$ >a/pid); :' 'set -C; printf "%10d\n" $$ >a/pid' 'set -C; : >a/pid; echo $$ >>a/pid' \
    'set -C; echo $$ >a/first; ln a/first a/second; rm a/first; mv a/second a/pid'; do
    serve pid sh -c "$creation; exec sleep 600"
    is_kept pid
    rm a/pid
    until_ok 5 none_left
    stop
done

say "a worker that outlives its killed server keeps the file, but another program does not"
serve pid bash -c 'set -C; echo $$ >a/pid; sleep 600 >a/output & echo $! >program
    (exec 3>a/table; echo $BASHPID >working; until [ -e finished ]; do sleep 0.1; done) & wait'
until_ok 10 test -s working -a -e a/output
q mount --upgrade a
stop
is_kept pid
names_worker() { [ "$(pid_locks)" = "[[\"pid\",$(<working),$(stat -c %i a/pid)]]" ]; }
until_ok 5 names_worker
sync a
crash a
is_kept pid
names_worker || die "the list has $(pid_locks)"

say "that worker does not keep the file of another server"
serve other.pid sh -c 'set -C; echo $$ >a/other.pid; exec sleep 600'
stop
until_ok 5 rm "$M/other.pid"
touch finished
until_ok 5 rm "$M/pid"
kill "$(<program)"

say "a small id counts once the file gets a fitting name, even after a crash of the mount"
serve draft unshare --pid --fork --kill-child sh -c 'set -C; echo $$ >a/draft
    until [ -e publish ]; do sleep 0.1; done; mv a/draft a/pid; exec sleep 600'
none_left || die "the list has $(pid_locks)"
sync a
crash a
touch publish
until_ok 10 test -e "$M/pid"
is_kept pid
stop
until_ok 5 rm "$M/pid"

say "other files take no lock"
serve last sh -c 'echo $$ >a/plain; cp a/plain a/copy; set -C; echo 1$$ >a/number; echo $$x >a/word
    printf "$$\n%600s" . >a/long.pid; echo . >a/last; exec sleep 600'
none_left || die "the list has $(pid_locks)"
rm "$M"/{plain,copy,number,word,long.pid}
stop

say "a process whose new file another mount has removed does not believe that it has one"
expect 1 'Stale file handle' python3 -c 'import os, sys
fd = os.open("a/raced.pid", os.O_WRONLY | os.O_CREAT | os.O_EXCL)
os.unlink(sys.argv[1])
os.write(fd, b"%d\n" % os.getpid())' "$M/raced.pid"
python3 -c 'import os, tempfile
file = tempfile.NamedTemporaryFile(dir="a", buffering=0, delete=False)
os.unlink(file.name)
file.write(b"%d\n" % os.getpid())'
until_ok 5 none_left

say "a mount that is confined to a volume has pid files too"
umount a
down
q init --dir m1 --address 127.0.0.1:7101 >/dev/null
q volume create m1/mnt/v
q join "$(q token create -C m1 --role read-write --volume /v)" --dir m2 >/dev/null
sh -c 'set -C; echo $$ >m2/mnt/pid; exec sleep 600' &
server=$!
until_ok 10 test -s m1/mnt/v/pid
M=m1/mnt/v is_kept pid
stop
rm m1/mnt/v/pid
