#!/usr/bin/env bash
# tier: long
# limit: 3600
# alone: yes
# show: yes
# release: 0.14.0
# The Helm chart on real kubelets. PostgreSQL and a writer on each node lose nothing through the upgrades, failures and
# operations of tests/kubernetes/steps. The steps follow docs/guides/helm.md, and stand in for the snapshot-controller.
# `scripts/test --kubernetes` installs the programs.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
# shellcheck source=tests/real/lib/admin.sh
. "$TOP/tests/real/lib/admin.sh"
command -v kube-apiserver >/dev/null || skip "this case runs with scripts/test --kubernetes"
export LAB=$WORK/lab TOOLS
TOOLS=$(dirname "$(command -v kube-apiserver)")/..
PATH=$TOOLS/bin:$PATH
needs kubelet kubectl helm etcd containerd runc busybox curl psql prometheus sqlite3
lab() { "$TOP/tests/kubernetes/lab" "$@"; }
teardown() { lab down; }

# try NODES STEP... runs the steps on new nodes.
try() {
    say "a cluster of $1"
    # shellcheck disable=SC2086 # The nodes are words.
    lab up $1
    lab run env BUILT="$WORK/built" QFS_DEADLINE_FACTOR="${QFS_DEADLINE_FACTOR:-1}" "$TOP/tests/kubernetes/steps" "${@:2}"
    lab down
}

OLD=$("$TOP/tests/real/old/build.sh" 0.14.0)
mkdir built
"$TOP/tests/kubernetes/build" "$QFS" built "$OLD"
try "n1 n2 n3" install_previous upgrade_previous absent_disk
try "n1 n2" install reader upgrade_pauses move_state absent_disks
try n1 install upgrade_pauses images claims add_member remove_member reboot
try "n1 n2 n3" guide rights grow operate snapshots lost_snapshot fill prometheus upgrade upgrade_waits delete_pods \
    kill_containers kill_mounts kill_guards drain crash cut_off stop_kubelet reboot shutdown lose_disk reinstall twenty_volumes \
    members data_disks
