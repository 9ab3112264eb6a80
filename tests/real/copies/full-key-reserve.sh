#!/usr/bin/env bash
# limit: 300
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

for round in 1 2 3; do
    api g PUT "kv/busy/$round/[1-80]" -d "$(printf %04096d "$round")" --max-time "$(deadline 5)" --fail-early >replies
    grep -q 'are full.* 500$' replies
    api g PUT "kv/small/$round/[1-80]" -d value >replies
done

# take_over KEY VALUE prints the reply to a new holder's put, and then fills a segment.
take_over() {
    local session
    session=$(new_session g '{"TTL": "1h", "LockDelay": "0s"}')
    puts g "lock?acquire=$session" host
    api g PUT txn -d "[{\"KV\": {\"Verb\": \"check-session\", \"Key\": \"lock\", \"Session\": \"$session\"}},
        {\"KV\": {\"Verb\": \"set\", \"Key\": \"$1\", \"Value\": \"$2\"}}]"
    api g PUT "session/renew/$session?[1-70]" --fail --fail-early >/dev/null
    gets '^true 200$' g PUT "session/destroy/$session"
}
address() { printf %05000d "$1"; }

# The addresses fill the segment of compaction several times, and each restart closes it.
for round in {1..25}; do
    take_over "leader/$round" "$(address "$round")" >reply
    expect 0 ' 200$' cat reply
    if ((round <= 4)); then
        until_ok 30 compgen -G "$D/n1/free-*"
        end 1
        run_node 1 --cluster "$C"
        until_ok 30 answers ' 200$' g GET kv/old
        until_ok 30 is_reported
    fi
done

say "values are refused before they stop the log"
until grep -q 'are full.* 500$' reply; do
    ((++round < 256)) || die "more values were accepted than the log can hold"
    take_over "more/$round" "$(address "$round")" >reply
    sleep 0.3 # The node reports once a second.
done
gets '^true 200$' g DELETE 'kv/more/?recurse'
takes_over() { take_over last "$(address 0)" >reply && grep -q 'Results.* 200$' reply; }
until_ok 30 takes_over
is_reported
for round in {1..25}; do answers "$(address "$round" | tail -c 20)\"" g GET "kv/leader/$round"; done
gets '^true 200$' g DELETE kv/old
kill $filler
stop_gateway g
