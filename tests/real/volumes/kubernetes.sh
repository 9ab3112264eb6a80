#!/usr/bin/env bash
# tier: long
# limit: 1500
# A real API server, kubelet and pods use the provisioner and the shipped manifests. Two pods keep writing while the leader
# dies and the mount is upgraded. `scripts/test --kubernetes` installs the programs.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
# shellcheck source=tests/real/lib/admin.sh
. "$TOP/tests/real/lib/admin.sh"
# shellcheck source=tests/real/lib/sandbox.sh
. "$TOP/tests/real/lib/sandbox.sh"
# shellcheck source=tests/real/lib/kubernetes.sh
. "$TOP/tests/real/lib/kubernetes.sh"
command -v kube-apiserver >/dev/null || skip "this case runs with scripts/test --kubernetes"
PATH=$(dirname "$(command -v kube-apiserver)"):$PATH # for the kubectl of the same release
needs kubelet kubectl etcd containerd runc busybox curl
sandbox
expect 0 '^$' ip route show default
mkdir -p "$D/log" $SITE
install -D "$QFS" bin/quorumfs
QFS=$WORK/bin/quorumfs
start_kubernetes
up >/dev/null

# manual PATTERN prints the block of the manual that contains the pattern.
manual() { awk -v RS='```[a-z]*\n' -v pattern="$1" 'NR % 2 == 0 && $0 ~ pattern' "$TOP/docs/guides/provisioner.md"; }
# follow PATTERN [VOLUME] runs that block, and compares its output.
follow() {
    # shellcheck disable=SC2016 # These are the fences of Markdown.
    printf '## Block\n```console\n%s\n```\n' "$(manual "$1")" |
        sed "s|/usr/share/quorumfs|$TOP/packaging|; s|pvc-UID|${2:-}|g; s/10Gi/8Mi/" >block.md
    HOME=$WORK KUBECONFIG=$K3S_CONFIG QUORUMFS_CLUSTER=$D PATH=$(dirname "$QFS"):$PATH python3 "$TOP/tests/real/lib/guide.py" block.md
}
on() { bash -ec "$2"; }
export -f on
claim() { manual 'kind: PersistentVolumeClaim' | sed "s/name: data/name: $1/; s/10Gi/8Mi/; ${2:-}" | k create -f -; }
# choose_node CLAIM does what the scheduler does for the claim's first pod.
choose_node() { k annotate pvc "$1" "volume.kubernetes.io/selected-node=$(k get nodes -o 'jsonpath={.items[0].metadata.name}')"; }
await() { k wait --timeout 300s --for "jsonpath={.status.$1}=$2" "${@:3}"; }
volume_of() { k get pvc "$1" -o 'jsonpath={.spec.volumeName}'; }
has_event() { sleep 1 && k get events --field-selector "involvedObject.name=$1" | grep "$2"; }
read -ra service < <(sed -n 's/^ExecStart=[^ ]* //p' "$TOP/packaging/systemd/quorumfs-provisioner.service.in")

say "with only the shipped rights, a claim gets an event until the cluster is mounted"
follow provisioner-rbac
expect 1 '^no' kubectl --kubeconfig provisioner.yaml auth can-i list secrets
"$QFS" "${service[@]}" --kubeconfig provisioner.yaml 2>"$D/log/provisioner" &
claim data
until_ok 300 choose_node data
until_ok 200 has_event data 'ProvisioningFailed.*not mounted'
mount_site --pidfile "$WORK/site.pid"
await phase Bound pvc/data
follow 'get pvc'
name=$(volume_of data)
data=$M/kubernetes/$name

say "pods wait while the cluster is not mounted"
until_ok 60 umount $SITE
install -m 666 /dev/null "$data/both"
for user in 1001 1002; do
    # shellcheck disable=SC2016
    pod writer$user data $user 'me=$(id -u); exec 3>$me; until [ -e stop ]; do echo $((n += 1)) >&3; echo $me >>both; sleep 0.1; done'
done
until_ok 300 has_event writer1001 'FailedMount.*does not exist'
expect 0 '^$' ls -A $SITE
mount_site --pidfile "$WORK/site.pid"

say "two pods write through the leader's death and an upgrade of the mount"
exceeds() { [ "$(wc -l <"$1")" -gt "$2" ]; }
both_advance() {
    for user in 1001 1002; do
        until_ok 300 test -s "$data/$user"
        until_ok 100 exceeds "$data/$user" $(($(wc -l <"$data/$user") + 10))
    done
}
both_advance
expect 0 '^1001:2000$' stat -c %u:%g "$data/1001"
kill_node "$(leader)"
both_advance
cp "$QFS" upgraded
mv upgraded "$QFS"
q mount --upgrade $SITE
test "/proc/$(cat site.pid)/exe" -ef "$QFS"
both_advance

say "the size is a quota, and it grows while the pods run"
expect 0 "^ *$((8 << 20))\$" df -B1 --output=size "$data"
follow 'patch pvc'
await capacity.storage 20Gi pvc/data
head -c 12M /dev/zero >"$data/large"
both_advance
touch "$data/stop"
await phase Succeeded pod/writer1001 pod/writer1002
for user in 1001 1002; do seq "$(grep -c $user "$data/both")" | cmp - "$data/$user"; done

say "a deleted claim's data can be recovered with the static manifest"
k delete --wait=false "pv/$name"
k delete pod/writer1001 pod/writer1002 pvc/data
k wait --timeout 200s --for delete "pv/$name"
follow k3s-volume
echo earlier >"$M/k3s/shared/both"
follow 'cp -a' "$name"
expect 0 earlier cat "$M/k3s/shared/both.~1~"
expect 0 '^700 755 $' stat --printf '%a ' "$M/k3s" "$M/k3s/shared"
pod reader shared 1003 'cp both copy'
await phase Succeeded pod/reader
cmp "$M/k3s/shared/copy" "$M/kubernetes/.removed/$name".*/both
follow '1 -delete' "$name"
is_gone() { sleep 1 && ! q volume list -C "$D" | grep "$1"; }
until_ok 100 is_gone "$name"

say "an old chart's claim is tied to the node of its pod, and its empty volume disappears with it"
claim old '/storageClassName/d; s/Many/Once/; s|name: old|&, annotations: {volume.beta.kubernetes.io/storage-class: quorumfs}|'
pod tied old 1001 true
await phase Succeeded pod/tied
name=$(volume_of old)
expect 0 '"key":"kubernetes.io/hostname"' k get pv "$name" -o 'jsonpath={.spec.nodeAffinity}'
k delete --timeout 200s pod/tied pvc/old "pv/$name"
until_ok 100 is_gone "$name"

say "ReadWriteOncePod admits one pod at a time, and the second pod leaves the files unchanged"
claim single s/Many/OncePod/
choose_node single
await phase Bound pvc/single
data=$M/kubernetes/$(volume_of single)
pod first single 1001 'echo rows >file; until [ -e stop ]; do sleep 0.2; done'
until_ok 300 test -s "$data/file"
changed=$(stat -c %z "$data/file")
pod second single 1001 'cat file'
until_ok 100 has_event second 'FailedScheduling.*ReadWriteOncePod'
touch "$data/stop"
await phase Succeeded pod/first pod/second
test "$(stat -c %z "$data/file")" = "$changed"
refute grep -i forbidden "$D/log/provisioner"

say "a deleted pod overlaps its successor under Recreate, but not with either setting that the manual gives a database"
# database NAME SED prints the manual's example, changed by SED. Its pod writes its start and end, and takes 15 s to stop.
database() {
    local script='trap "sleep 15; echo end >>log; exit" TERM; echo start >>log; while :; do sleep 1; done'
    manual 'kind: StatefulSet' | sed "s/\bdb\b/$1/g; s/10Gi/8Mi/; ${2:-}" | sed "
        s|image: IMAGE|image: $IMAGE, imagePullPolicy: Never, workingDir: /data, command: [/bin/sh, -c, '$script']|
        s|^      securityContext|      hostNetwork: true\n      automountServiceAccountToken: false\n      tolerations: [{operator: Exists}]\n&|"
}
# deployment NAME MODE
deployment() {
    claim "data-$1-0" "s/ReadWriteMany/$2/"
    database "$1" "s/StatefulSet/Deployment/; s/serviceName.*/strategy: {type: Recreate}/
        /volumeClaimTemplates/,\$c\\      volumes: [{name: data, persistentVolumeClaim: {claimName: data-$1-0}}]" | k create -f -
}
database both | k create -f -
database stateful s/OncePod/Once/ | k create -f -
deployment exclusive ReadWriteOncePod
deployment recreated ReadWriteOnce
log_of() { echo "$M/kubernetes/$(volume_of "data-$1-0")/log"; }
has_events() { sleep 1 && exceeds "$(log_of "$1")" $(($2 - 1)); }
for name in both stateful exclusive recreated; do
    until_ok 300 has_events $name 1
    k delete pod --wait=false --selector app=$name
done
for name in both stateful exclusive recreated; do until_ok 300 has_events $name 3; done
for name in both stateful exclusive; do expect 0 '^start end start$' paste -sd ' ' "$(log_of $name)"; done
expect 0 '^start start end$' paste -sd ' ' "$(log_of recreated)"

say "a second provisioner finds the configuration of k3s, and both honor Retain"
q "${service[@]}" --once
"$QFS" "${service[@]}" 2>"$D/log/provisioner2" &
manual 'kind: StorageClass' | k create -f -
claim kept 's/ClassName: quorumfs/&-keep/'
choose_node kept
await phase Bound pvc/kept
name=$(volume_of kept)
echo precious >"$M/kubernetes/$name/file"
k delete pvc/kept
await phase Released "pv/$name"
q "${service[@]}" --once
expect 0 precious cat "$M/kubernetes/$name/file"
