#!/usr/bin/env bash
# limit: 400
# The chart's controller takes VolumeSnapshots, and fills claims from them and from other claims. A snapshot outlives its claim,
# `pod purge` frees a deleted claim, a lost snapshot is reported, and a missing source gives no volume. The case
# plays the snapshot-controller.
# shellcheck source=tests/real/lib/chart_fixture.sh
. "$TOP/tests/real/lib/chart_fixture.sh"
# shellcheck source=tests/real/lib/remedy.sh
. "$TOP/tests/real/lib/remedy.sh"
mkdir -p secrets
: >label
start_pod
export QUORUMFS_CLUSTER=$C
create() { kubectl create -f - <<<"$1"; }
state() { flock kubernetes.json jq -e "$1" kubernetes.json; }
# shellcheck disable=SC2016 # The inner shell expands it.
change() { flock kubernetes.json sh -c 'jq "$1" kubernetes.json >changed && cat changed >kubernetes.json' - "$1"; }
has_event() { state "any(.event[]; .involvedObject.name == \"$1\" and (.message | test(\"$2\")))"; }
await_claim() { until_ok 90 test -e "secrets/pvc-$1"; }
lacks_volume() { q volume list >volumes && ! grep "$1" volumes; }
SNAPSHOT='{"apiGroup": "snapshot.storage.k8s.io", "kind": "VolumeSnapshot", "name": "night"}'

create '{"kind": "StorageClass", "metadata": {"name": "quorumfs"}, "provisioner": "quorumfs", "reclaimPolicy": "Delete"}'
add_claim db ReadWriteOnce
add_claim early ReadWriteOnce "$SNAPSHOT"
await_claim db
as_claim db kv put file saved
until_ok 60 has_event early 'VolumeSnapshot night, does not exist'
lacks_volume pvc-early

say "a claim gets the snapshot's files, or the present ones of another claim"
create '{"kind": "VolumeSnapshotContent",
    "metadata": {"name": "content", "finalizers": ["snapshot.storage.kubernetes.io/volumesnapshotcontent-bound-protection"]},
    "spec": {"driver": "quorumfs", "deletionPolicy": "Delete", "source": {"volumeHandle": "pvc-db"}, "volumeSnapshotRef": {"uid": "u"}}}'
until_ok 60 state '.content.content.status | .readyToUse and .snapshotHandle == "pvc-db/content" and .restoreSize == 1048576'
as_claim db kv put file later
q volume set /kubernetes/pvc-db --exclusive --no-scheduled-snapshots
create '{"kind": "VolumeSnapshot", "metadata": {"name": "night", "namespace": "shop", "uid": "u"},
    "status": {"boundVolumeSnapshotContentName": "content"}}'
add_claim copy ReadWriteMany '{"kind": "PersistentVolumeClaim", "name": "db"}'
await_claim early
await_claim copy
expect 0 '^saved$' as_claim early kv get file
expect 0 '^later$' as_claim copy kv get file
refute sh -c "'$QFS' volume list | grep 'pvc-copy.*\(exclusive\|no scheduled\)'"

say "a VolumeSnapshot is ready while the cluster is unreachable, but not once its snapshot is gone"
create '{"kind": "VolumeSnapshotContent", "metadata": {"name": "lost"},
    "spec": {"driver": "quorumfs", "source": {"volumeHandle": "pvc-copy"}, "volumeSnapshotRef": {"uid": "l"}}}'
until_ok 60 state .content.lost.status.readyToUse
create '{"kind": "VolumeSnapshot", "metadata": {"name": "lost", "namespace": "shop", "uid": "l"}, "status": {"readyToUse": true}}'
kill -STOP "$member"
until_ok 60 sh -c "! pgrep -P $controller"
kill -CONT "$member"
state '.content.lost.status.readyToUse and .snapshot.lost.status.readyToUse'
q snapshot delete lost --volume /kubernetes/pvc-copy
until_ok 60 state '.snapshot.lost.status | .readyToUse == false and (.error.message | test("does not exist"))'
until_ok 60 state 'any(.event[]; .involvedObject.kind == "VolumeSnapshot" and .metadata.namespace == "shop" and .type == "Warning")'

say "the snapshot outlives its claim and that claim's files"
expect 1 'pvc-db stays' q pod purge pvc-db
expect 4 'no volume pvc-typo' q pod purge pvc-typo
q snapshot schedule --volume /kubernetes/pvc-db --hourly 1
q snapshot create own --volume /kubernetes/pvc-db
q snapshot create whole
kubectl delete pvc db
remedy=$(q pod purge pvc-db 2>&1)
for text in 'the VolumeSnapshot of the content content$' 'snapshots of the cluster keep'; do grep "$text" <<<"$remedy"; done
follow 'snapshot delete own'
q snapshot delete whole
refute is_removed db
add_claim late ReadWriteOnce "$SNAPSHOT"
await_claim late
expect 0 '^saved$' as_claim late kv get file

say "a deleted clone expires by itself, and the emptied volume goes with its last snapshot"
kubectl delete pvc late
change '.content.content.metadata += {deletionTimestamp: "now",
    annotations: {"snapshot.storage.kubernetes.io/volumesnapshot-being-deleted": "yes"}}'
until_ok 60 state '.content.content.metadata.finalizers == []'
until_ok 60 lacks_volume pvc-db
until_ok 120 lacks_volume pvc-late
expect 0 '^saved$' as_claim early kv get file
stop_pod
