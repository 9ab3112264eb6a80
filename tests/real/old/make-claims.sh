#!/usr/bin/env bash
# Writes tests/fixtures/claims-0.6.0.tar.xz: a cluster of one node with the provisioner's volumes, and the objects of Kubernetes.
# usage: QFS=PROGRAM_OF_0.6.0 WORK=EMPTY_DIRECTORY TOP=$PWD $PWD/tests/real/old/make-claims.sh
# It also has a file with tiny holes, which a scheduled snapshot contains.
# shellcheck source=tests/real/lib/claims.sh
. "$TOP/tests/real/lib/claims.sh"
up --nodes 1
provision
add_claims bound deleted empty
provision
for name in bound deleted; do echo $name >"$M/claims/pvc-$name/file"; done
for name in deleted empty; do kubectl - delete pvc $name; done
provision
write_sparse "$M/sparse"
q snapshot schedule -C "$D" --weekly 100
until_ok 60 compgen -G "$M/.snapshots/weekly*"
down
tar -cSJf "$TOP/tests/fixtures/claims-0.6.0.tar.xz" kubernetes.json -C /run --exclude 'cluster/log/*' --exclude '*.pid' --exclude lock cluster
