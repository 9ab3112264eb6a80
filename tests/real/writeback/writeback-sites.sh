#!/usr/bin/env bash
# limit: 300
# A standby carries a volume's option for write-back, and `leave` waits for the changes in such a volume.
# shellcheck source=tests/real/lib/pairs.sh
. "$TOP/tests/real/lib/pairs.sh"
cd "$WORK"
# defers POINT succeeds if a change in its volume returns before it is committed.
defers() {
    local before
    before=$(q stats --json "$1" | jq .local_changes)
    for name in {1..5}; do echo x >"$1/fast/probe$name"; done
    (($(q stats --json "$1" | jq .local_changes) > before))
}
site home init
on home volume create /fast --writeback

say "leave keeps the mount's process until its changes are committed"
on laptop join "$(on home token create --role read-write 2>/dev/null)"
until_ok 40 defers laptop/mnt
exec 5>laptop/mnt/fast/letter
echo first >&5
kill -STOP "$(<home/n1/lock)"
within 5 sh -c 'echo last >&5'
exec 5>&-
expect 0 '"uncommitted_bytes": [1-9]' q stats --json laptop/mnt
"$QFS" leave --dir "$SITES/laptop" >left 2>&1 &
until_ok 30 grep 'waiting up to .* to commit the last changes' left
kill -CONT "$(<home/n1/lock)"
exits_with 0 $!
expect 0 '^last$' cat home/mnt/fast/letter

say "a standby follows the option, and has it after a promotion"
site vault init --standby "$(token home)"
for option in writeback no-writeback writeback; do
    on home volume set /fast --$option
    copy home vault
    expect 0 "\"writeback\": $([ $option = writeback ] && echo true || echo false)" on vault volume list --json
done
expect 1 'Read-only' touch vault/mnt/latest/fast/new
on home standby demote
on vault standby promote
until_ok 60 defers vault/mnt
