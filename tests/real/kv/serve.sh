#!/usr/bin/env bash
# tier: gate
# `kv serve` answers keys, transactions, blocking queries and locks, its keys are files, and it needs its token.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
. "$TOP/tests/real/lib/gateway.sh"
up
gateway a
[ "$(stat -c %a "$M/services" "$(printed a CONSUL_HTTP_TOKEN_FILE)" | xargs)" = "700 600" ] || die "others can read"

say "keys are files"
puts a "web/port?flags=18446744073709551615" 8080
[ "$(<"$M/services/web/port")" = 8080 ] || die "the mount lacks the value"
gets '"Key":"web/port","Flags":18446744073709551615,"Value":"ODA4MA==",.* 200$' a GET kv/web/port
gets '^\["web/"\] 200$' a GET "kv/?keys&separator=/"
gets '^false 200$' a PUT "kv/web/port?cas=0" -d 1
gets '"OpIndex":1,.* 409$' a PUT txn -d '[{"KV": {"Verb": "set", "Key": "t"}}, {"KV": {"Verb": "get", "Key": "none"}}]'
gets '^ 404$' a GET kv/t
watch_key a "web/port?raw"
printf 1 >>"$M/services/web/port"
woken '^80801 200$'

say "a lock ends with its session"
session=$(new_session a '{"TTL": "1h", "Behavior": "delete"}')
puts a "leader?acquire=$session" me
watch_key a "leader?raw"
gets '^true 200$' a PUT "session/destroy/$session"
woken '^ 404$'
gets '^invalid session.* 500$' a PUT "kv/other?acquire=$session"

say "the token"
url=http://$(printed a CONSUL_HTTP_ADDR)/v1/kv/web/port
expect 0 '^Permission denied' curl -sS -X DELETE "$url"
expect 0 '^80801$' curl -sS "$url?raw&token=$(token a)"
stop_gateway a
refute grep -rF "$(token a)" "$WORK/a.log" "$WORK/a.env" "$D/log"
