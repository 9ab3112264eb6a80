#!/usr/bin/env bash
# Requests that wait for a silent write-back mount delay no other key. Nor do that mount's files in a directory above.
# shellcheck source=tests/real/lib/cluster.sh
. "$TOP/tests/real/lib/cluster.sh"
. "$TOP/tests/real/lib/gateway.sh"
make_cluster --by-hand node
gateway a --token-file token
puts a shop/config old
mkdir silent
"$QFS" mount -f -o writeback "$C" silent &
mount=$!
until_ok 30 test -d silent/services
for directory in . services; do
    say "the mount has new files in $directory"
    session=$(new_session a '{"TTL": "1h", "Behavior": "delete", "LockDelay": "0s"}')
    puts a "web/leader?acquire=$session" one
    for round in 1 2 3; do
        sleep 0.3
        for file in "$directory/file$round" services/web/{port,leader}; do printf %s "$round" >"silent/$file"; done
    done
    kill -STOP $mount
    api a PUT "kv/web/port" -d 9090 >put &
    writer=$!
    api a PUT "session/destroy/$session" >destroyed &
    destroyer=$!
    sleep 0.3

    puts a "shop/leader?acquire=$(new_session a '{"TTL": "1h"}')" two
    gets '^old 200$' a GET "kv/shop/config?raw"
    gets '^\["shop/config","shop/leader"\] 200$' a GET "kv/shop/?keys"
    refute grep . put destroyed
    # These are more changes than one client may have undecided.
    api a PUT 'kv/shop/config?[1-1100]' -d old --fail --parallel --parallel-immediate --no-progress-meter >/dev/null
    refute grep . put destroyed
    exits_with 0 $writer
    exits_with 0 $destroyer
    kill -CONT $mount
    gets '^9090 200$' a GET "kv/web/port?raw"
    gets '^ 404$' a GET "kv/web/leader"
    gets '^true 200$' a DELETE kv/shop/leader
done

say "a busy mount starves no put"
while :; do cat silent/services/web/port >silent/services/web/copy; done &
reader=$!
for round in $(seq 30); do puts a web/port "$round"; done
kill $reader
until_ok 30 umount silent
wait $mount || true # It fails if a put has overtaken one of its writes.
