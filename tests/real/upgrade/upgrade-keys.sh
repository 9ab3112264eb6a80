#!/usr/bin/env bash
# tier: gate
# The keys, sessions and locks that 0.8.0 wrote keep their indexes and their files, and work with the present rules.
# shellcheck source=tests/real/lib/key_fixture.sh
. "$TOP/tests/real/lib/key_fixture.sh"
tar -xf "$TOP/tests/fixtures/keys-0.8.0.tar.xz" -C /run
up
serve_keys
keys_and_sessions | diff /run/listing -
expect 0 '^value of long/' cat "$M/services/long/$LONGEST_NAME"
expect 0 ' key .* host1  services/vault/core/lock$' q locks -C "$C"

until_ok 60 answers '^true 200$' a PUT "kv/long/${LONGEST_NAME}8" -d longer
gets '^true 200$' a DELETE "kv/long/${LONGEST_NAME}8"
puts a large "$(seq 1000)"
keys_and_sessions | diff /run/listing -

successor=$(new_session a '{"TTL": "1h"}')
gets '^false 200$' a PUT "kv/db/leader?acquire=$successor"
gets '^true 200$' a PUT "session/destroy/$(api a GET kv/db/leader | grep -Eo '[0-9a-f-]{36}')"
puts a "db/leader?acquire=$successor" host2
agree
stop_gateway a
down
