#!/usr/bin/env bash
# limit: 400
# The remedies for members and past events work as printed, and a cleared warning stays cleared.
# shellcheck source=tests/real/lib/cluster.sh
. "$TOP/tests/real/lib/cluster.sh"
# shellcheck source=tests/real/lib/remedy.sh
. "$TOP/tests/real/lib/remedy.sh"
make_cluster --by-hand --no-mount node node node
echo "NOTIFY='cat >>mail'" >conf
mails() { : >mail && q notify -C "$C" --config conf --state state && grep -q "$1" mail; }
# corrupt NAME writes a file and damages its copy on node 3.
corrupt() {
    { echo "contents of $1" && head -c 2M /dev/urandom; } >value
    q kv -C "$C" put "$1" @value
    agree
    until_ok 30 grep -aq "contents of $1" -r "$D/n3"
    grep -aHbo "contents of $1" "$D"/n3/seg-* | while IFS=: read -r file offset _; do
        printf X | dd of="$file" bs=1 seek="$offset" conv=notrunc status=none
    done
    q scrub -C "$C" --node 3
}

say "a disk corrupts data"
corrupt first
advises disk-errors "node 3.*move that directory"
mails "^warning: the disk .* of node 3 has had .* [1-9][0-9]* checksum errors"
follow scrub
follow "status --clear"
resolved disk-errors
mails "^ended: the disk"
end 1
run_node 1
until_ok 30 q transfer 1 -C "$C"
refute has_remedy disk-errors ""
corrupt second
advises disk-errors "node 3"
expect 2 "not the code of a warning" q status -C "$C" --clear everything

say "a paused write-back mount has its writes rescued"
mkdir paused
q mount -o writeback --pidfile "$WORK/paused.pid" "$C" paused
has_sent_all() { q stats --json paused | grep -q '"uncommitted_bytes": 0'; }
for attempt in {1..10}; do
    pid=$(<paused.pid)
    echo first >"paused/report$attempt"
    sync paused
    echo second >>"paused/report$attempt"
    kill -STOP "$pid"
    q kv -C "$C" append "report$attempt" other --timeout 60s
    kill -CONT "$pid"
    until_ok 60 has_sent_all
    [ ! -d paused/lost+found ] || break
done
advises writes-rescued "lost.found"
mails "^warning: .*lost+found"
follow "status --clear"
resolved writes-rescued

say "a member belongs to another cluster"
until_ok 30 q transfer 1 -C "$C"
C=$(addr 1)
end 2
mv "$D/n2" own
run_node 2 --cluster "2=$(addr 2)" --new
advises other-cluster "its own data directory"
end 2
rm -r "$D/n2"
mv own "$D/n2"
run_node 2
resolved other-cluster

say "a member was added but not promoted"
run_node 4 --join "$C"
q member add "4=$(addr 4)" --learner -C "$C"
advises join-unfinished "node 4"
follow "member promote"
resolved join-unfinished

say "a learner has been abandoned"
run_node 5 --join "$C"
q member add "5=$(addr 5)" --learner -C "$C"
end 5
advises join-unfinished "node 5.*give it up"
follow "member remove"
resolved join-unfinished
