#!/usr/bin/env bash
# limit: 300
# A machine that holds the CA returns by itself after its certificates have expired, and after a boot with a wrong clock.
# shellcheck source=tests/real/lib/cluster.sh
. "$TOP/tests/real/lib/cluster.sh"
cc -shared -fPIC -o clock.so "$TOP/tests/real/lib/stepped_clock.c"
export CLOCK_DAYS=$WORK/days
set_clock() { ln -sfn -- "$1" days; }
shifted() { LD_PRELOAD=$WORK/clock.so "$QFS" "$@"; }
serials() { for file in m3/tls/*.pem; do q cert show "$file"; done; }
log() { logged "../../m3/log/$1.log" "$2"; }
healthy() { until_ok 60 q status --check -C m1; }
make_cluster node node node
echo kept >m1/mnt/file

say "a clock that makes valid certificates look due replaces none"
halt m3
before=$(serials)
set_clock 500
shifted up --dir m3 --no-mount
log n3 "node.pem was not renewed: this machine's clock is .* ahead"
[ "$before" = "$(serials)" ] || die "a certificate was replaced"
cp m1/tls/mount.pem renewed.pem
q cert renew -C "$(addr 3)" renewed.pem
accepted m1 renewed.pem

say "a clock beyond the expiry is corrected while the node and the mount run"
halt m3
set_clock 1000
expect 0 "reissued the identity" shifted up --dir m3
expect 2 "not yet valid" openssl verify -CAfile m3/tls/ca.crt m3/tls/node.pem
set_clock 0
healthy
expect 0 "^kept$" within 60 cat m3/mnt/file

say "a clock from before the CA replaces nothing, and the node waits for the right time"
halt m3
before=$(serials)
set_clock -9000
LD_PRELOAD=$WORK/clock.so "$QFS" node --id 3 --data m3/n3 --listen "$(addr 3)" --identity m3/tls/node.pem --ca m3/tls 2>m3/log/early.log &
log early "cannot connect yet: .*check this machine's clock"
log early "started"
set_clock 0
healthy
[ "$before" = "$(serials)" ] || die "a certificate was replaced"
kill $!
wait $!

say "expired identities are reissued with their trust, their owner and their origin"
mkdir hand
cp m3/tls/ca.{key,crt} hand
faketime -f -2d "$QFS" cert issue --ca hand --name spare --role node --days 1 --out hand/node.pem
faketime -f -2d "$QFS" cert issue --ca hand --name lost --role admin --days 1 --out hand/lost.pem
echo "revoked ABCD" >>hand/node.pem
chown nobody hand/node.pem
q cert revoke -C m1 hand/lost.pem
start=(node --id 3 --data m3/n3 --listen "$(addr 3)" --identity hand/node.pem)
expect 1 "expired on" q "${start[@]}"
expect 1 "expired on" q "${start[@]}" --ca hand --validate
"$QFS" "${start[@]}" --ca hand 2>m3/log/hand.log &
healthy
grep -qx "revoked ABCD" hand/node.pem
expect 0 "^nobody 600$" stat -c '%U %a' hand/node.pem
log hand "reissued the identity hand/lost.pem"
rejected m1 hand/lost.pem
kill $!
wait $!
