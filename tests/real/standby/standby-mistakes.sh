#!/usr/bin/env bash
# limit: 600
# tier: long
# Commands that run twice or at the wrong site give advice that works.
# shellcheck source=tests/real/lib/pairs.sh
. "$TOP/tests/real/lib/pairs.sh"
site home init
echo one >home/mnt/file
used=$(token home)
site vault init --standby "$used"
copy home vault

say "a removal with the standby's own identity changes nothing"
expect 1 "role admin" on home standby remove vault --identity vault/tls/standby/tls/mount.pem
copy home vault

say "a drill is ended with the first token"
on vault standby promote --force
expect 1 "already been used.*token create --standby" on vault standby follow "$used"

say "two commands pair one machine at the same time"
first=$(token home) second=$(token home)
on vault standby follow "$first" &
on vault standby follow "$second"
wait $!
copy home vault
has_one_row home vault

say "the standby is demoted instead of its source"
expect 0 "already a standby" on vault standby demote
refute grep "standby promote" <<<"$said"

say "a demotion waits for the slower of two standbys"
site office init --standby "$(token home)"
copy home office
service=$(V=office service_pid)
kill -STOP "$service"
on home standby demote >demotion 2>&1 &
until_ok 60 shows demoted on home status
on vault standby sync
sleep 1 # The command sees the first standby's report.
kill -CONT "$service"
wait $!
refute grep "not responded" demotion

say "a standby that has missed a switch is promoted"
on vault standby promote
on home standby follow "$(token vault)"
expect 1 "itself a standby.*standby follow" on office standby promote
on office standby follow "$(token vault)"
copy vault office
