#!/usr/bin/env bash
# With unsent changes and without a majority, `leave` and `service suspend` soon say what they wait for, and their advice works.
# shellcheck disable=SC2016 # The scripts for `on` are expanded on the machines.
# shellcheck source=tests/real/lib/debian-hosts.sh
. "$TOP/tests/real/lib/debian-hosts.sh"
HOSTS=4
commands=([2]=leave [3]="service suspend" [4]="service suspend --force")
power_on_with_package
on 1 'quorumfs init --address 10.77.0.1'
for n in 2 3 4; do on $n "quorumfs join $(on 1 'quorumfs token create --role read-write') --writeback; mkdir /mnt/quorumfs/$n"; done

pids=()
for n in 2 3 4; do
    { until_ok 30 test -e stopped; echo; } |
        on $n "exec 3>/mnt/quorumfs/$n/file; echo sent >&3; sync /mnt/quorumfs/$n/file; echo ready; read; echo unsent >&3" >ready$n &
    pids[n]=$!
    until_ok 20 test -s ready$n
done
on 1 'kill -STOP $(</var/lib/quorumfs/lock)'
touch stopped
for n in 2 3 4; do
    wait "${pids[n]}"
    on $n "quorumfs ${commands[n]}" >said$n 2>&1 &
    pids[n]=$!
done
for n in 2 3 4; do until_ok 10 grep "waiting up to 60 s for the cluster" said$n; done
for n in 2 3; do
    refute wait "${pids[n]}"
    expect 0 "Repeat this command when the cluster has a majority" cat said$n
done
wait "${pids[4]}"
expect 0 "changes that it has not stored are lost" cat said4

on 1 'kill -CONT $(</var/lib/quorumfs/lock)'
for n in 2 3; do
    on $n "quorumfs ${commands[n]}"
    expect 0 '^unsent$' on 1 "cat /mnt/quorumfs/$n/file"
done
