#!/usr/bin/env bash
# Programs that fill the reserve for keys stop neither the log nor an election, even if another program keeps the disk full.
# shellcheck source=tests/real/lib/cluster.sh
. "$TOP/tests/real/lib/cluster.sh"
# shellcheck source=tests/real/lib/gateway.sh
. "$TOP/tests/real/lib/gateway.sh"
make_cluster --by-hand node,size=20M
gateway g --token-file "$WORK/token"
puts g old "$(printf %04096d 0)"
while take_free_space 1; do sleep 0.1; done &
filler=$!
is_reported() { q status -C "$C" | grep -q log-full; }
until_ok 30 is_reported

outcome=' 200$'
for round in 1 2 3; do
    api g PUT "kv/busy/$round/[1-80]" -d "$(printf %04096d "$round")" --max-time "$(deadline 5)" --fail-early >replies
    grep -q 'are full.* 500$' replies
    api g PUT "kv/small/$round/[1-80]" -d value >replies
    session=$(new_session g '{"TTL": "1h", "LockDelay": "0s"}')
    puts g "lock?acquire=$session" "host$round"
    gets "$outcome" g PUT txn -d "[{\"KV\": {\"Verb\": \"check-session\", \"Key\": \"lock\", \"Session\": \"$session\"}},
        {\"KV\": {\"Verb\": \"set\", \"Key\": \"leader/$round\", \"Value\": \"$(printf %02000d 0)\"}}]"
    outcome='are full.* 500$' # A later value would stay in the log's last segment.
    # These fill several segments.
    api g PUT "session/renew/$session?[1-200]" --fail --fail-early >/dev/null
    gets '^true 200$' g PUT "session/destroy/$session"
done
gets '^true 200$' g DELETE kv/old
kill $filler
stop_gateway g
