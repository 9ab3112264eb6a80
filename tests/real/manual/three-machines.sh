#!/usr/bin/env bash
# limit: 240
# Runs the recipe in docs/MANUAL-SETUP.md on three simulated Debian machines, each with its own network, name and /etc.
# shellcheck source=tests/real/lib/debian-hosts.sh
. "$TOP/tests/real/lib/debian-hosts.sh"
power_on

say "the recipe"
awk '/^```$/ { file = "" } file { print > file } /^```sh$/ { file = "step" ++n }' "$TOP/docs/MANUAL-SETUP.md"
for step in step?; do
    case $(head -1 "$step") in
    "# On host1:"*) hosts=(1) ;;
    "# On each host"*) hosts=(1 2 3) ;;
    *) die "$step does not say where it runs" ;;
    esac
    for n in "${hosts[@]}"; do on "$n" "$(cat "$step")" >>"$D/log/host$n" 2>&1 || die "$step failed on host$n"; done
done
logged host1 "^mounts: "
until_ok 30 on 1 "quorumfs status -C host1:7100 --identity admin.pem | grep '^mounts: 3'"
refute grep "warning:" "$D/log/host1"
on 1 "echo shared >/mnt/quorumfs/file; chmod 600 /mnt/quorumfs/file"
expect 0 "^shared$" on 3 "cat /mnt/quorumfs/file"
expect 1 "certificate is required" on 2 "quorumfs kv -C host1:7100 get file"

say "the service's default directory holds the recipe's data"
on 1 "test -s $(q node --config "$TOP/packaging/node.conf" --get DATA)/meta"

say "the other machines continue when the leader's link fails"
until_ok 30 on 1 "quorumfs transfer 1 -C host1:7100 --identity admin.pem"
ip link set port1 down
on 2 "echo later >>/mnt/quorumfs/file"
expect 0 "^later$" on 3 "cat /mnt/quorumfs/file"
ip link set port1 up
expect 0 "^later$" on 1 "cat /mnt/quorumfs/file"
for n in 1 2 3; do on $n "umount /mnt/quorumfs"; done

say "the same hosts files work without TLS, also for a node that joins"
for n in 1 2 3; do
    members="--new --cluster 1=host1:7200,2=host2:7200"
    if [ $n = 3 ]; then members="--join host1:7200"; fi
    on $n "quorumfs node --id $n --data plain --listen host$n:7200 $members &" >"$D/log/plain$n" 2>&1
done
until_ok 60 on 1 "quorumfs member add 3=host3:7200 -C host1:7200"

say "an explicit loopback address is kept, with a warning"
on 1 "quorumfs node --id 1 --data lo --listen 127.0.0.1:7300 --cluster 1=host1:7300,2=host2:7300 &" >"$D/log/lo" 2>&1
logged lo "listens only on loopback .* host2:7300"
expect 3 "Connection refused" on 2 "quorumfs status -C host1:7300"

say "a cluster without TLS on one machine is not exposed"
on 1 "quorumfs node --id 1 --data one --listen host1:7400 --new --cluster 1=host1:7400 &" >"$D/log/one" 2>&1
logged one "other machines cannot connect"
until_ok 30 on 1 "quorumfs status -C host1:7400"
expect 3 "Connection refused" on 2 "quorumfs status -C host1:7400"
