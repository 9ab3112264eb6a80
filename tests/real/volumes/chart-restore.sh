#!/usr/bin/env bash
# limit: 300
# A new installation of the chart is empty, so that it takes a whole backup. The claims then find their volumes.
# shellcheck source=tests/real/lib/chart_fixture.sh
. "$TOP/tests/real/lib/chart_fixture.sh"
# shellcheck source=tests/real/lib/remedy.sh
. "$TOP/tests/real/lib/remedy.sh"
export QUORUMFS_CLUSTER=$C
has_schedule() { q snapshot schedule | grep -e '--hourly 24'; }
install_chart() {
    rm -rf /run/member secrets kubernetes.json
    mkdir secrets
    : >label
    start_pod
    kubectl create -f - <<<'{"kind": "StorageClass", "metadata": {"name": "quorumfs"}, "provisioner": "quorumfs"}'
    until_ok 60 has_schedule
}

install_chart
add_claim db ReadWriteOnce
until_ok 90 test -e secrets/pvc-db
as_claim db kv put file precious
as_claim db kv put large "$(head -c 75000 /dev/urandom | base64)"
say "a full cluster could not create the directory for deleted claims"
until_ok 60 grep 'pvc-db: bound' "$D/log/controller"
q backup all.tar
tar -tf all.tar | grep kubernetes/.removed
stop_pod

install_chart
say "a claim waits for half a restore, which the advised command undoes"
remedy=$(head -c -60000 all.tar | q restore - 2>&1) || true
add_claim db ReadWriteOnce null early
until_ok 60 grep 'had pvc-db .*let its restore end' "$D/log/controller"
refute test -e secrets/pvc-db
kubectl delete pvc db
follow 'pod purge'
q restore all.tar
expect 1 'nothing was deleted' q pod purge /
q volume export | q volume import
add_claim db ReadWriteOnce null second
until_ok 90 test -e secrets/pvc-db
expect 0 '^precious$' as_claim db kv get file

say "a schedule that a command has turned off stays off under the next leader"
q snapshot schedule --off
stop_pod
rm secrets/pvc-db
start_pod
until_ok 90 test -e secrets/pvc-db
rm secrets/pvc-db # The second pass follows the controller's settings.
until_ok 90 test -e secrets/pvc-db
refute has_schedule

say "a directory without volumes shows no sign of a restore, so only the advised command empties it"
head -c 75000 /dev/urandom >large
echo small >small
tar -cf plain.tar small large
remedy=$(head -c -60000 plain.tar | q restore --to /plain - 2>&1) || true
q kv put plain/key precious
expect 1 'nothing was deleted' q pod purge /plain
expect 0 '^precious$' q kv get plain/key
follow 'pod purge'
q restore --to /plain plain.tar
stop_pod
