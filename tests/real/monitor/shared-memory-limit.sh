#!/usr/bin/env bash
# limit: 120
# tier: gate
# The nodes of one machine divide the memory limit of any control group that contains them, and no other limit.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
MIB=1048576 LIMIT=$((900 * MIB))
cd "$WORK" || exit
C=1=$(addr 1),2=$(addr 2),3=$(addr 3)
# budget_is LEAST MOST NODE... takes MiB.
budget_is() {
    local n budget
    for n in "${@:3}"; do
        budget=$(($(field "$n" memory_budget) / MIB))
        echo "node $n has a budget of $budget MiB"
        ((budget >= $1 && budget <= $2)) || return 1
    done
}
divided() { until_ok 60 budget_is 30 200 "$@"; }
whole() { until_ok 60 budget_is 350 900 "$@"; }

places=(slice/session slice/session slice/batch/job/step)
mkdir -p "$D" "${places[@]/#/groups/}"
echo $LIMIT >groups/slice/memory.max
# The nodes follow more processes than one read returns, and one of another PID namespace.
{ seq 4000000 4001500; echo 0; } >groups/slice/session/cgroup.procs
mount --bind groups /sys/fs/cgroup
for n in 1 2 3; do
    echo "0::/${places[n - 1]}" >"membership$n"
    # shellcheck disable=SC2016 # The inner shell expands them.
    sh -ec 'mount --bind "$0" /proc/$$/cgroup; exec "$@"' "membership$n" \
        "$QFS" node --id $n --data "n$n" --listen "$(addr $n)" --cluster "$C" --new --election $ELECTION 2>"n$n.log" &
    echo $! >>"groups/${places[n - 1]}/cgroup.procs"
done
until_ok 60 q status --check -C "$C"

say "the limit of a common ancestor"
divided 1 2 3

say "the limit of an ancestor of one node"
echo $LIMIT >groups/slice/batch/memory.max
echo max >groups/slice/memory.max
whole 3
