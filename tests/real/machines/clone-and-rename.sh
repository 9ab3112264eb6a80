#!/usr/bin/env bash
# A running copy of a member's disk does not take the original's connections, whichever has connected first. A machine with a
# new host name can follow the recipe for a reboot.
# shellcheck source=tests/real/lib/cluster.sh
. "$TOP/tests/real/lib/cluster.sh"
make_cluster --no-mount node node node

say "the clone connects while the original is stopped"
halt m3
cp -a m3 clone
"$QFS" node --id 3 --data clone/n3 --listen "$(addr 4)" --identity clone/tls/node.pem 2>"$D/log/clone" &
clone=$!
logged clone "connected to member 1"
as_host attic up --dir m3
until_ok 30 sh -c "'$QFS' status --check -C m1 | grep 'node 3 .host3. is cloned'"
halt m2
q kv -C m1 put key 0
losses=$(grep -c "connection to member 1 was lost" m3/log/n3.log || true)
for n in $(seq 8); do sleep 0.5 && within 4 "$QFS" kv -C m1 put key "$n"; done
expect '[01]' "^$losses$" grep -c "connection to member 1 was lost" m3/log/n3.log
expect 1 "node 3 .host3. is cloned" q status --check -C m1
kill $clone

say "both names of a renamed machine work, and its own name is never taken for another machine"
as_host host3 up --dir m2
healthy
expect 0 "^host3 is now called attic$" q status -C m1
expect 0 "^ok to stop" q member ok-to-stop attic --wait 30s -C m1
expect 0 "^ok to stop" q member ok-to-stop host2 --wait 30s -C m1
expect 1 "'host3' is ambiguous" q member remove host3 -C m1
halt m3
q kv -C m1 put key last
expect 0 "^ok to stop" as_host attic member ok-to-stop attic --wait 30s -C m3
expect 1 "^not ok to stop" as_host cellar member ok-to-stop cellar -C m2
expect 1 "^not ok to stop" as_host host3 member ok-to-stop host3 -C m2
