#!/usr/bin/env bash
# A session without a TTL survives a restart of its gateway, but not even a quick reboot of its machine.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
. "$TOP/tests/real/lib/gateway.sh"
up --no-mount
lock_and_crash() {
    gateway "$@"
    puts "$1" "$1?acquire=$(new_session "$1" '{"Behavior": "delete"}')" held
    kill_gateway "$1"
}
lock_and_crash restarted --node-name one
gateway restarted --node-name one
lock_and_crash named --node-name two
lock_and_crash unnamed

cat /proc/sys/kernel/random/uuid >"$WORK/boot_id"
mount --bind "$WORK/boot_id" /proc/sys/kernel/random/boot_id
gateway named --node-name two
gateway unnamed
is_one_left() { sleep 1 && answers '^\["restarted"\] 200$' restarted GET "kv/?keys"; }
until_ok 120 is_one_left
