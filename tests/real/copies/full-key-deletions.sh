#!/usr/bin/env bash
# limit: 300
# Deleting keys in transactions or over HTTP enlarges the metadata until every mount has released their files. That must
# not stop the log while another program keeps the disk full, and the keys can still be deleted.
# shellcheck source=tests/real/lib/cluster.sh
. "$TOP/tests/real/lib/cluster.sh"
# shellcheck source=tests/real/lib/gateway.sh
. "$TOP/tests/real/lib/gateway.sh"
make_cluster --by-hand node,size=20M
q volume create -C "$C" /services
gateway g --token-file "$WORK/token"
mkdir "$M"/services/{txn,tree,single,open} "$M/ballast"
touch "$M"/services/{txn,tree,single,open}/{100..199} "$M"/ballast/{1..500}
for n in 1 2 3 4 5 6 7; do mount_cluster "$WORK/other$n"; done
q snapshot create -C "$C" before
touch "$M/new"
session=$(new_session g '{"TTL":"600s","Behavior":"delete"}')
puts g "leader?acquire=$session" one

take_free_space 1
while sleep 0.1; do take_free_space 1; done &
filler=$!
is_reported() { q status -C "$C" | grep -q log-full; }
until_ok 30 is_reported

# These entries fill several segments, so they need checkpoints.
log_continues() {
    within 30 python3 -c 'import os, sys
for _ in range(300): os.truncate(sys.argv[1], 0)' "$M/new"
}
reach_limit() {
    expect 1 "No space left" within 60 python3 -c 'import os, sys
for path in sys.argv[1:]: os.rename(path, path + "x" * 250)' "$M"/ballast/*[0-9]
}
is_empty() { gets '^ 404$' g GET "kv/$1/?keys"; }
delete_together() { printf 'then delete services/%s\n' "$@" | q kv -C "$C" txn; }

reach_limit
expect 1 "delete files or snapshots" delete_together txn/{100..199}
for i in {100..198..2}; do delete_together "txn/$i" "txn/$((i + 1))" >/dev/null; done
is_empty txn
log_continues

api g DELETE 'kv/single/[100-199]' --parallel --parallel-immediate --parallel-max 8 >/dev/null
is_empty single
log_continues

gets 'are full.* 500$' g PUT txn -d '[{"KV":{"Verb":"delete-tree","Key":"tree/"}}]'
# That refusal must not shorten the next wait for the mounts, which takes a while on a busy node.
python3 -c 'import os, signal, sys, time
while not os.path.exists("deleted"):
    for signum, seconds in (signal.SIGSTOP, 0.06), (signal.SIGCONT, 0.003):
        os.kill(int(sys.argv[1]), signum)
        time.sleep(seconds)' "$(pid_of 1)" &
gets '^true 200$' g DELETE 'kv/tree/?recurse'
touch deleted
is_empty tree
log_continues

# Open files are not released, so the metadata stays at its limit.
python3 -c 'import os, signal, sys
files = [os.open(path, os.O_RDONLY) for path in sys.argv[1:]]
os.mknod("opened")
signal.pause()' other[1-7]/services/open/* &
reader=$!
until_ok 60 test -e opened
reach_limit
for i in {100..199}; do
    answer=$(api g DELETE "kv/open/$i")
    [ "$answer" = "true 200" ] || break
done
expect 0 'are full.* 500$' echo "$answer"
gets ' 200$' g PUT "session/renew/$session"
puts g "leader?acquire=$session" two
puts g "leader?release=$session" three
gets '^true 200$' g PUT "session/destroy/$session"
log_continues
kill $reader
exits_with 143 $reader
until_ok 30 answers '^true 200$' g DELETE "kv/open/$i"
kill $filler
stop_gateway g
