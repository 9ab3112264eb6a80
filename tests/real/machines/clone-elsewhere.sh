#!/usr/bin/env bash
# A clone announces another address while its original is stopped. The original takes its place back, and can move later.
# shellcheck source=tests/real/lib/cluster.sh
. "$TOP/tests/real/lib/cluster.sh"
follows_at() { q status -C m1 | grep -E "^3 +follower .* $(addr "$1")$"; }
make_cluster --no-mount node node node
halt m3
cp -a m3 clone
"$QFS" node --id 3 --data clone/n3 --listen "$(addr 4)" --advertise "$(addr 4)" --join "1=$(addr 1),2=$(addr 2)" \
    --election 10s --identity clone/tls/node.pem 2>"$D/log/clone" &
clone=$!
until_ok 20 follows_at 4
q kv -C m1 put key value

q up --dir m3
until_ok 20 follows_at 3
until_ok 30 sh -c "'$QFS' status --check -C m1 | grep 'node 3 .host3. is cloned'"
follows_at 3
kill $clone
healthy

expect 0 "is now at $(addr 5)" q address "$(addr 5)" --dir m3
healthy
halt m1
expect 0 '^value$' q kv -C m3 get key
