#!/usr/bin/env bash
# limit: 300
# tier: gate
# Certificates that were renewed or issued while all clocks were wrong still work when the clocks are right again.
# shellcheck source=tests/real/lib/net.sh
. "$TOP/tests/real/lib/net.sh"
cc -shared -fPIC -o clock.so "$TOP/tests/real/lib/stepped_clock.c"
export CLOCK_DAYS=$WORK/days
set_clock() { ln -sfn -- "$1" days; }
shifted() { LD_PRELOAD=$WORK/clock.so "$QFS" "$@"; }
teardown() { for dir in late client a; do shifted down --force --dir $dir || true; done; }
expiry_day() { echo $((($(date +%s -d "$(shifted cert show "$1" | sed 's/.*expires //')") - $(date +%s) + 43200) / 86400)); }
expires_on() { (($(expiry_day "$1") == $2)); }
works() { shifted kv -C "$(addr 1)" --identity "$1" put key value; }
renew() { until_ok 60 shifted cert renew -C "$(addr 1)" "$@"; }

shifted init --dir a --address "$(addr 1)" --no-mount >/dev/null
shifted join "$(shifted token create -C a --role read-write)" --dir client
cp client/tls/mount.pem manual.pem

say "the clocks are 220 days ahead, which makes the certificates due"
set_clock 700
until_ok 60 expires_on client/tls/mount.pem $((700 + 730))
until_ok 60 expires_on a/tls/node.pem $((700 + 730))
renew manual.pem
renew manual.pem
expires_on manual.pem $((700 + 730))
shifted join "$(shifted token create -C a --role read-write)" --dir late

say "on day 480, all of them work"
set_clock 480
for file in {client,late}/tls/mount.pem manual.pem; do until_ok 60 works "$file"; done
umount client/mnt
shifted up --dir client
within 60 sh -c 'echo after >client/mnt/file'

say "a renewal by a clock that is behind does not shorten a certificate"
set_clock 100
renew manual.pem
expires_on manual.pem $((700 + 730))

say "the early start changes neither the time of the next renewal nor the lifetime"
set_clock $((700 + 480))
renew --if-due manual.pem
expires_on manual.pem $((700 + 730))
set_clock $((700 + 490))
renew --if-due manual.pem
expires_on manual.pem $((700 + 490 + 730))
