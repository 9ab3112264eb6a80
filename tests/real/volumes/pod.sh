#!/usr/bin/env bash
# limit: 300
# The chart's programs, with a script in place of kubectl and curl in place of the kubelet. A cluster forms and keeps its CA,
# the agent's mounts survive the end of its control group of version 2 and are upgraded by the next agent, and the controller
# deletes a pod only when the store has lost its Node too.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
# shellcheck source=tests/real/lib/admin.sh
. "$TOP/tests/real/lib/admin.sh"
# shellcheck source=tests/real/lib/sandbox.sh
. "$TOP/tests/real/lib/sandbox.sh"
# shellcheck source=tests/real/lib/remedy.sh
. "$TOP/tests/real/lib/remedy.sh"
needs curl jq faketime
sandbox
mount --make-rshared /
mkdir -p "$D/log" bin groups agent /run/kubelet/{plugins_registry,pods/{a,b,c,d}}
mount --bind agent agent
mount -t cgroup2 none groups
GROUP=$(mktemp -d "$WORK/groups/quorumfs-test-XXXXXX")
teardown() {
    echo 1 >"$GROUP/cgroup.kill"
    for _ in $(seq 100); do find "$GROUP" -depth -type d -exec rmdir {} + 2>/dev/null && break; sleep 0.1; done
}
[ -e "$GROUP/cgroup.kill" ] || skip "this case needs Linux 5.14"
mount --bind "$GROUP" /sys/fs/cgroup

install /dev/stdin bin/kubectl <<'K'
#!/bin/sh -e
cd "$WORK"
case "$1 $2" in
"get nodes") jq -n --arg id "$(cat label)" '{items: [{kind: "Node", metadata: {name: "n1", labels: {"kubernetes.io/os": "linux",
    "quorumfs/member": $id}}, status: {conditions: [{type: "Ready", status: "True"}],
    addresses: [{type: "InternalIP", address: "127.0.0.1"}]}}]}' ;;
"get pv") cat volumes 2>/dev/null || echo '{"items": []}' ;;
"get secret") cat secret 2>/dev/null || true ;;
"get nodes,pv") echo >>passes; jq '{items: .[:2]}' lost ;;
"get pods") jq '{items: .[2:]}' lost ;;
"get ds,pods,secrets") echo '{"items": []}' ;;
"delete --raw") { echo "$3"; cat; } >deleted ;;
"delete secrets") : >identities ;;
"create "*) cat >created; if grep -q quorumfs-ca created; then mv created secret; else mv created issued; fi ;;
"label node") echo "${4#*=}" >label ;;
"annotate secret") "$TOP/tests/real/volumes/annotate-secret" secret "$4" ;;
*) exit 1 ;;
esac
K
: >label
PATH=$WORK/bin:$PATH
ldd "$QFS" >libraries
refute grep -e curl -e nghttp2 -e protobuf libraries # A host without Kubernetes needs none of them.
expect 2 'only in a pod' env -u KUBERNETES_SERVICE_HOST "$QFS" pod setup --namespace own
export KUBERNETES_SERVICE_HOST=127.0.0.1
prepare() { q pod prepare --namespace own --node n1 --state "$WORK/${1:-member}"; }

say "the CA is created once, and returns from a member's disk"
expect 1 "no Node 'n2'" q pod setup --namespace own --members n1,n2
q pod setup --namespace own
prepare
ca=$(jq .data secret)
rm secret
q pod setup --namespace own
expect 1 'missing until a member with a copy starts' prepare emptied
expect 1 'has no data, although the cluster has been started before' prepare
[ "$(jq -S .data secret)" = "$(jq -S <<<"$ca")" ]

say "the volumes of an earlier installation need its namespace"
cat >volumes <<'J'
{"items": [{"kind": "PersistentVolume", "metadata": {"annotations": {"pv.kubernetes.io/provisioned-by": "quorumfs"}},
 "spec": {"csi": {"driver": "quorumfs", "volumeHandle": "db", "nodePublishSecretRef": {"namespace": "own", "name": "db"}}}}]}
J
expect 1 'install it with --namespace own' q pod setup --namespace other
echo issued >identities
q pod setup --namespace own
test -s identities

say "a new CA needs new identities, and a disk of another cluster is not touched"
rm secret
: >label
q pod setup --namespace own
refute test -s identities
expect 1 'belongs to another cluster.*delete the directory' prepare
rm -r member
prepare

C=127.0.0.1:7100
export QUORUMFS_IDENTITY=/run/quorumfs/tls/admin.pem
echo '127.0.0.1 n1.quorumfs' >>/etc/hosts
expect 1 'does not reply' q pod ready
"$QFS" node --config /run/quorumfs/node.conf 2>"$D/log/member" &
until_ok 30 q pod ready
expect 0 'name n1, role node' q cert show /run/quorumfs/tls/node.pem
for volume in db other; do
    q volume create -C $C /kubernetes/$volume --size 10M
    q cert issue --ca /run/quorumfs/tls --name $volume --role read-write --volume /kubernetes/$volume --out $volume.pem
done

say "a container restarts with the settings of the first start"
kill $!
wait $!
echo 2 >label
expect 1 'kubectl label --overwrite node n1 quorumfs/member=1' prepare
echo 1 >label
"$QFS" node --config /run/quorumfs/node.conf 2>>"$D/log/member" &
until_ok 30 q pod ready
expect 0 /kubernetes/db q volume list -C $C

say "a member renews its pod's identities without a restart"
for role in node admin; do
    faketime -f -17h "$QFS" cert issue --ca /run/quorumfs/tls --name n1 --role $role --days 1 --out $role.pem
    cp $role.pem /run/quorumfs/aged
    mv /run/quorumfs/aged /run/quorumfs/tls/$role.pem
done
kill -HUP $! # Otherwise it looks once a minute.
for role in node admin; do until_ok 60 grep "renewed /run/quorumfs/tls/$role.pem" "$D/log/member"; done
until_ok 30 q pod ready

# start_agent PROGRAM gives it a control group and namespaces of its own, as a container has.
start_agent() {
    mkdir -p "$GROUP/container"
    rm -f /run/kubelet/plugins_registry/*
    (
        echo 0 >"$GROUP/container/cgroup.procs"
        exec unshare --cgroup --mount --propagation unchanged "$1" pod agent --node n1 --state "$WORK/agent" --kubelet /run/kubelet
    ) &>>"$D/log/agent" &
    until_ok 30 test -S /run/kubelet/plugins_registry/quorumfs.sock -a -s agent/etc/cluster
}
kill_agent() {
    echo 1 >"$GROUP/container/cgroup.kill"
    until_ok 10 rmdir "$GROUP/container"
}
# csi METHOD POD [ACCESS_MODE IDENTITY [MOUNT_OPTION]] prints the reply's status and explanation.
csi() {
    python3 "$TOP/tests/real/volumes/csi_request.py" "${VOLUME:-db}" "/run/kubelet/pods/$2/mount" "${@:3}" |
        curl -sS --http2-prior-knowledge --unix-socket /run/kubelet/plugins_registry/quorumfs.sock --data-binary @- -D - -o /dev/null \
            -H 'content-type: application/grpc' "http://localhost/csi.v1.Node/Node$1" | tr -d '\r' | grep ^grpc- | tr '\n' ' '
}
ok() { expect 0 '^grpc-status: 0 $' csi "$@"; }
holder() { q volume list -C $C --json | jq -r '.. | objects | .holder // empty'; }
is_free() { [ -z "$(holder)" ]; }
mount_pid() { head -1 agent/run/db.exclusive.pid; }
A=/run/kubelet/pods/a/mount B=/run/kubelet/pods/b/mount ONE_WRITER=7 READERS=3 WRITERS=5 ONE_POD=6

say "pods of one node share the exclusive mount"
start_agent "$QFS"
expect 0 'grpc-status: 9' csi PublishVolume a $ONE_WRITER other.pem
q cert issue --ca /run/quorumfs/tls --name none --role read-write --volume /kubernetes/none --out none.pem
VOLUME=none expect 0 'grpc-status: 5' csi PublishVolume a $ONE_WRITER none.pem
refute test -e $A
mount -o remount,bind,noexec agent
expect 0 'grpc-status: 9.*noexec.*stateDirectory' csi PublishVolume a $ONE_WRITER db.pem
mount -o remount,bind,exec agent
ok PublishVolume a $ONE_WRITER db.pem
ok PublishVolume a $ONE_WRITER db.pem
ok PublishVolume b $ONE_WRITER db.pem
[ "$(findmnt -n $A | wc -l)" = 1 ]
expect 0 db.exclusive holder
exec 5>>$A/file
echo one >&5
ok GetVolumeStats a
expect 0 'grpc-status: 5' csi GetVolumeStats c
ok PublishVolume c $READERS db.pem
expect 1 Read-only touch /run/kubelet/pods/c/mount/file
ok UnpublishVolume c

say "a request that contradicts an earlier one changes nothing"
expect 0 'grpc-status: 6' csi PublishVolume a $READERS db.pem
VOLUME=other expect 0 'grpc-status: 6' csi PublishVolume a $ONE_WRITER other.pem
for method in UnpublishVolume GetVolumeStats; do VOLUME=other expect 0 'grpc-status: 5' csi $method a; done
expect 0 'grpc-status: 9.*ReadWriteOncePod' csi PublishVolume c $ONE_POD db.pem
expect 0 'grpc-status: 9.*without the mount option writeback' csi PublishVolume c $ONE_WRITER db.pem writeback
expect 0 '^one$' cat $A/file

say "an exclusive volume gets no ordinary mount that can write, and a class can choose write-back"
VOLUME=other
ok PublishVolume d $WRITERS other.pem
q volume set -C $C /kubernetes/other --exclusive
expect 0 'grpc-status: 9.*volume is exclusive' csi PublishVolume c $WRITERS other.pem
remedy=$(csi PublishVolume c $WRITERS other.pem)
ok UnpublishVolume d
ok PublishVolume c $ONE_POD other.pem writeback
q stats --json /run/kubelet/pods/c/mount | jq -e .writeback
ok UnpublishVolume c
QUORUMFS_CLUSTER=$C follow 'volume set'
ok PublishVolume c $WRITERS other.pem
ok UnpublishVolume c
unset VOLUME

say "the mount survives the container, and the next one upgrades it"
kill_agent
echo two >&5
objcopy --add-section .new=label "$QFS" bin/new
start_agent "$WORK/bin/new" 5>&-
until_ok 60 grep 'db.exclusive: the mount now runs' "$D/log/agent"
cmp bin/new "/proc/$(mount_pid)/exe"
echo three >&5
exec 5>&-
[ "$(xargs <$B/file)" = "one two three" ]
until_ok 10 grep '^db: ' "$D/log/agent"

say "a dead mount is replaced when the kubelet asks for its use, but not for running programs"
ok PublishVolume c $READERS db.pem
exec 5<$A
subpath=/run/kubelet/pods/a/volume-subpaths/db/container/0
mkdir -p ${subpath%/*}
touch $subpath
mount --bind $A/file $subpath
kill_for_good "$(mount_pid)"
kill_for_good "$(head -1 agent/run/db.shared.pid)"
until_ok 10 sh -c "! cat $A/file && ! cat /run/kubelet/pods/c/mount/file"
for pod in a b c; do ok GetVolumeStats $pod; done
stat $subpath >/dev/null # The kubelet binds a subPath again only if this works.
refute findmnt $subpath
echo four >>$A/file
for pod in b c; do grep -q four /run/kubelet/pods/$pod/mount/file; done
expect 0 db.exclusive holder
expect 1 Read-only touch /run/kubelet/pods/c/mount/file
expect 1 'not connected' touch /proc/$$/fd/5/late
exec 5<&-
ok UnpublishVolume c
expect 0 'grpc-status: 5' csi GetVolumeStats c

say "a dead mount is replaced for the next pod"
kill_for_good "$(mount_pid)"
until_ok 10 sh -c "! cat $A/file"
ok PublishVolume c $ONE_WRITER db.pem
ok UnpublishVolume a
ok UnpublishVolume b
grep -q three /run/kubelet/pods/c/mount/file

say "a reader shares the mount of its node's writer in any order, and never keeps the volume"
ok UnpublishVolume c
mkdir elsewhere
is_shared() { [ "$(stat -c %d $A)" = "$(stat -c %d $B)" ]; }
ok PublishVolume b $ONE_WRITER db.pem ro
exec 5<$B/file
is_free
for _ in 1 2; do
    ok PublishVolume a $ONE_WRITER db.pem
    is_shared
    expect 0 db.exclusive holder
    expect 1 Read-only touch $B/file
    kill -KILL "$(mount_pid)" # Its successor keeps the lock, and can release it.
    echo here >>$A/file
    expect 0 db.exclusive holder
    ok UnpublishVolume a
    is_free
    q mount -o exclusive --pidfile "$WORK/elsewhere.pid" $C:/kubernetes/db "$WORK/elsewhere"
    echo there >>elsewhere/file
    [ "$(tail -2 /proc/$$/fd/5 | xargs)" = "here there" ]
    umount elsewhere
done
exec 5<&-
ok UnpublishVolume b
ok PublishVolume a $ONE_WRITER db.pem
ok PublishVolume b $ONE_WRITER db.pem ro
is_shared
ok UnpublishVolume b
expect 0 db.exclusive holder

say "no pod starts on half a restore, which a command can undo"
ok UnpublishVolume a
mkdir tables
head -c 2M /dev/urandom | split -b 256K - tables/
tar -cf tables.tar tables
q kv put -C $C kubernetes/other/kept kept
VOLUME=other ok PublishVolume d $WRITERS other.pem
remedy=$(head -c 1M tables.tar | q restore -C $C - --to /kubernetes/other/part 2>&1) || true
for mode in $WRITERS $READERS; do
    VOLUME=other expect 0 'grpc-status: 9.*is unfinished: a restore into /kubernetes/other/part' csi PublishVolume c "$mode" other.pem
done
refute test -e /run/kubelet/pods/c/mount
for path in / /kubernetes/other /kubernetes/db; do expect 1 'nothing was deleted' q pod purge $path; done
follow 'pod purge'
q restore -C $C tables.tar --to /kubernetes/other/part
VOLUME=other ok PublishVolume c $WRITERS other.pem
diff -r tables /run/kubelet/pods/c/mount/part/tables
expect 0 kept cat /run/kubelet/pods/c/mount/kept
for pod in c d; do VOLUME=other ok UnpublishVolume $pod; done

say "the last pod gives the volume up, and another node keeps it"
ok UnpublishVolume c
until_ok 5 is_free
q mount -o exclusive --pidfile "$WORK/elsewhere.pid" $C:/kubernetes/db "$WORK/elsewhere"
ok PublishVolume b $ONE_WRITER db.pem ro
expect 0 'grpc-status: 9.*elsewhere. has its volume' csi PublishVolume a $ONE_WRITER db.pem
refute test -e $A
grep -q there $B/file
ok UnpublishVolume b

say "the pod of a lost Node stays while its mount is heard"
cat >lost <<'J'
[{"kind": "Node", "metadata": {"name": "n2"}, "status": {"conditions": [{"type": "Ready", "status": "Unknown"}]}},
 {"kind": "PersistentVolume", "status": {"phase": "Bound"}, "spec": {"accessModes": ["ReadWriteOnce"],
  "claimRef": {"namespace": "apps", "name": "data"},
  "csi": {"driver": "quorumfs", "volumeHandle": "db", "nodePublishSecretRef": {"namespace": "own", "name": "db"}}}},
 {"kind": "Pod", "metadata": {"namespace": "apps", "name": "db-0", "uid": "u1", "ownerReferences": [{"controller": true}]},
  "spec": {"nodeName": "n2", "volumes": [{"persistentVolumeClaim": {"claimName": "data"}}]}}]
J
"$QFS" pod control --namespace own --compression on --daily 30 2>"$D/log/controller" &
until_ok 60 sh -c "wc -l <passes | grep -x 3"
refute test -e deleted
expect 0 '"enabled": true' q compression -C $C --json
expect 0 'schedule: --hourly 24 --daily 30 --weekly 4' q snapshot schedule -C $C
jq -r .stringData.identity issued >issued.pem
expect 0 'role read-write, volume /kubernetes/db,' q cert show issued.pem
kill -STOP "$(head -1 elsewhere.pid)"
until_ok 60 grep -z '/api/v1/namespaces/apps/pods/db-0.*"uid": "u1".*"gracePeriodSeconds": 0' deleted

say "once the cluster has led, neither a container nor a pod forms it again"
refute grep -e --new /run/quorumfs/node.conf
expect 1 'has no data, although the cluster has been started before' prepare absent
refute test -e absent

say "a member's data returns after a new CA has been created by mistake"
rm secret
: >label
q pod setup --namespace own
expect 1 'belongs to another cluster.*delete that Secret' prepare
rm secret
prepare
q pod ready
