#!/usr/bin/env bash
# needs: nothing
# limit: 900
# show: yes
# tier: gate
# The lab's MapReduce titles in which workers fail.
# shellcheck source=tests/real/lib/lab-mapreduce.sh
. "$TOP/tests/real/lib/lab-mapreduce.sh"

two_workers TestOneFailure 10
ok TestOneFailure

# As in the lab, two workers start every second, and each fails after ten connections.
start
inputs 100
master
for ((i = 0; i < $(deadline 300); i++)); do
    worker "a$i" 10
    worker "b$i" 10
    for _ in {1..10}; do
        kill -0 $master 2>/dev/null || break 2
        sleep 0.1
    done
done
refute kill -0 $master 2>/dev/null
wait $master || die "TestManyFailures: the master failed"
check_output TestManyFailures
clean TestManyFailures 50
ok TestManyFailures
all_passed 2
