#!/usr/bin/env bash
# limit: 300
# A word count on three hosts with limited links survives the loss of the leader's host, and reads its input locally.
# One host follows the job with `ls -lR`.
# shellcheck source=tests/real/lib/hosts.sh
. "$TOP/tests/real/lib/hosts.sh"
ELECTION=1s # This case tests elections.
start_hosts
"$TOP/tests/real/lib/corpus.py" text
input_bytes=$(cat text/pg-*.txt | wc -c)
mount_on 1
mkdir m1/books
cp text/pg-*.txt m1/books
umount m1
agree
for host in 1 2 3; do mount_on $host; done

local_bytes() { counter "$1" read_local_bytes; }
remote_bytes() { echo $(($(counter "$1" read_follower_bytes) + $(counter "$1" read_leader_bytes))); }

nsenter --net=/run/netns/host2 "$QFS" mr coordinator --app wc --input m2/books --output m2/counts \
    --listen 10.77.0.2:7070 --worker-timeout 10s 2>"$D/log/job" &
job=$!
logged job "waiting for workers"
until [ -e finished ]; do
    ls -lRA m3 || true # The job removes files meanwhile.
    sleep 0.2
done >listings 2>&1 &
watcher=$!
until_ok 30 grep -q '^m3/.counts' listings
worker=()
start_worker() {
    mkdir "tmp$1"
    TMPDIR=$WORK/tmp$1 nsenter "--net=/run/netns/host$1" "$QFS" mr worker "m$1/counts" 2>"$D/log/worker$1" &
    worker[$1]=$!
}

say "kill the leader's host during the map phase"
# The first worker runs in short slices, so that it cannot finish the job alone.
before=$(local_bytes 1)
start_worker 1
kill -STOP "${worker[1]}"
for ((slices = 0; $(local_bytes 1) - before < input_bytes / 100; slices++)); do
    ((slices < 2000)) || die "the first worker reads nothing"
    kill -CONT "${worker[1]}"
    sleep 0.005
    kill -STOP "${worker[1]}"
done
(($(local_bytes 1) - before < input_bytes)) || die "the map phase is over already"
[ "$(remote_bytes 1)" = 0 ] || die "host 1 read from another host"
[ "$(leader)" = 1 ] || die "node 1 is not the leader"
start_worker 2
start_worker 3
ip netns pids host1 | xargs kill -9
wait $job || die "the job failed"
wait "${worker[2]}" "${worker[3]}"
touch finished
wait $watcher
[ "$(leader)" != 1 ] || die "the leader has not changed"

near=$(($(local_bytes 2) + $(local_bytes 3))) remote=$(($(remote_bytes 2) + $(remote_bytes 3)))
say "input: $input_bytes bytes; hosts 2 and 3 read $near bytes locally and $remote bytes from other hosts"
((near >= input_bytes && remote < input_bytes / 50)) || die "the input crossed the network"
sort m3/counts/part-* >counts
sort text/wc | cmp - counts
say "$(grep -P '^the\t' counts || true)"
if [ -n "${BOOKS:-}" ]; then grep -qP '^the\t154024$' counts || die "the count of 'the' is wrong"; fi
