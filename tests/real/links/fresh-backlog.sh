#!/usr/bin/env bash
# `ok-to-stop` sees a backlog that is only a moment old.
# shellcheck source=tests/real/lib/net.sh
. "$TOP/tests/real/lib/net.sh"
for n in 1 2 3; do node $n --cluster "$C" --new; done
q kv -C "$C" --timeout 60s put small value
until_ok 30 q transfer -C "$C" 1
q member ok-to-stop -C "$C" 1 --wait 60s

slow_node 2
head -c 4000000 /dev/urandom >value
q kv -C "$(addr 1)" --timeout 60s put large @value
expect 1 "not ok to stop" q member ok-to-stop -C "$C" 1

tc qdisc del dev lo root
q member ok-to-stop -C "$C" 1 --wait 60s
end 1
q kv -C "$C" --timeout 60s get large | cmp - value
