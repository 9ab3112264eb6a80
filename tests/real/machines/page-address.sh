#!/usr/bin/env bash
# limit: 200
# The status page follows its machine to a new address, and a member restarts even if its page cannot.
# shellcheck source=tests/real/lib/addresses.sh
. "$TOP/tests/real/lib/addresses.sh"
# shellcheck source=tests/real/lib/page.sh
. "$TOP/tests/real/lib/page.sh"
# shellcheck source=tests/real/lib/remedy.sh
. "$TOP/tests/real/lib/remedy.sh"
C=$WORK/m1
serves() { until_ok 30 has_metric "$1:7180" 'up.* 1'; }
lose() { halt m1 && ip address del "$1/32" dev lo; }

say "a page on loopback stays there"
q init --dir m1 --address 127.0.0.1 --http 127.0.0.1:7180 --no-mount >/dev/null
q address 10.1.0.1 --dir m1
serves 127.0.0.1

say "any other one moves, with either command"
q init --dir m1 --http 10.1.0.1:7180 >/dev/null
lose 10.1.0.1
expect 0 "http://10.1.0.2:7180" q address 10.1.0.2 --dir m1
serves 10.1.0.2
lose 10.1.0.2
q init --dir m1 --address 10.1.0.3 --http 10.1.0.4:7180 >/dev/null
serves 10.1.0.4

say "a member starts without the page's address"
lose 10.1.0.4
q up --dir m1
q kv put key value -C "$C"
advises page-down "Restore that address"
ip address add 10.1.0.4/32 dev lo
resolved page-down
serves 10.1.0.4

say "a wrong address is still refused when it is given"
expect 1 "cannot serve HTTP" q init --dir m1 --http 10.1.0.1:7180
serves 10.1.0.4
expect 1 "cannot serve HTTP" q up --dir m1 --http 10.1.0.1:7180
expect 1 "cannot serve HTTP" q node --id 1 --data new --listen 10.1.0.3:7101 --cluster 1=10.1.0.3:7101 --new --http 10.1.0.1:7180
