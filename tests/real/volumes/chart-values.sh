#!/usr/bin/env bash
# tier: long
# The image and the chart are reproducible, `helm template` refuses invalid values with their cause, and the program accepts
# the arguments that valid ones give. `scripts/test --kubernetes` installs the programs.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
# shellcheck source=tests/real/lib/admin.sh
. "$TOP/tests/real/lib/admin.sh"
# shellcheck source=tests/real/lib/sandbox.sh
. "$TOP/tests/real/lib/sandbox.sh"
command -v helm >/dev/null || skip "this case runs with scripts/test --kubernetes"
sandbox
render() { helm template quorumfs chart.tgz --namespace own --kube-version 1.34.0 "$@"; }
refused() { expect 1 "$2" render --set "$1"; }

for copy in "" 2; do
    "$TOP/packaging/image/build" "$QFS" localhost/quorumfs:1.2.3 image$copy.tar
    "$TOP/packaging/image/build-chart" 1.2.3 chart$copy.tgz
    render >default$copy.yaml
    umask 077
done
cmp image.tar image2.tar
grep -q '^fuse3=[0-9]' image.tar.sources
cmp chart.tgz chart2.tgz
cmp default.yaml default2.yaml
refute grep -rE '\b(lookup|rand[A-Z]\w*|uuidv4|now|gen[A-Z]\w*)\b' "$TOP/packaging/chart/templates"
grep -q 'image: "localhost/quorumfs:1.2.3"' default.yaml
refute grep -e --copies -e --compression -e PodMonitor -e helm.sh/hook -e VolumeSnapshotClass -e writeback default.yaml
for text in --keep-free=15.5% --keep-for-pods=30 --http=127.0.0.1:7180; do grep -qF -- $text default.yaml; done
[ "$(grep -c 'privileged: true' default.yaml)" = 1 ]

refused copys=2 copys
refused copies=0 copies
refused copies=4 'only 3 members'
refused 'members={a,a}' members
refused 'members={A_}' members
refused compression=maybe compression
refused allowPause=maybe allowPause
refused 'dataDisks={relative}' dataDisks
refused 'dataDisks={/mnt/../etc}' dataDisks
refused 'dataDisks={/mnt/a,/mnt/a/b}' '/mnt/a/b is within /mnt/a'
refused stateDirectory=/var/lib/kubelet/own 'is within /var/lib/kubelet'
refused cachePerVolume=64Mi cachePerVolume
refused keepDeleted=30 keepDeleted
refused keepFree=100% keepFree
refused keepForPods=5G keepForPods
refused snapshots.monthly=1 monthly
refused snapshots.daily=-1 daily
refused httpPort=7100 'choose another port'
refused httpPort=0,prometheus.enabled=true 'set httpPort'
refused resources.member.limit.cpu=1 limit
refused storageClass.reclaimPolicy=Recycle reclaimPolicy

render --set 'members={a,b},copies=2,compression=false,keepDeleted=30d,dataDisks={/mnt/a},prometheus.enabled=true' \
    --set resources.member.limits.memory=1Gi,storageClass.default=true,storageClass.databaseWriteback=true,snapshots.hourly=0 \
    --api-versions snapshot.storage.k8s.io/v1/VolumeSnapshotClass >full.yaml
for text in '--http=*:7180' 'mountOptions: [writeback]' velero.io/csi-volumesnapshot-class; do grep -qF -- "$text" full.yaml; done
for text in --members=a,b --store=/mnt/a '"memory":"1Gi"' is-default-class 'scheduled-snapshots: "false"'; do grep -qF -- "$text" full.yaml; done
[ "$(grep -c 'alert: ' full.yaml)" = "$(grep -c 'alert: ' "$TOP/packaging/alerts.yml")" ]
mapfile -t arguments < <(sed -n '/- control$/,/resources:/ s/^ *- //p' full.yaml)
[ "${arguments[*]}" = "control --namespace=own --copies=2 --compression=off --hourly=0 --keep-deleted=30d" ]
expect 2 'only in a pod' env -u KUBERNETES_SERVICE_HOST "$QFS" pod "${arguments[@]}"

say "a Job cannot change, so other values give it another name"
[ "$(grep 'name: quorumfs-setup-' default.yaml)" != "$(grep 'name: quorumfs-setup-' full.yaml)" ]

say "it works as a subchart with a condition"
mkdir -p parent/charts
cp chart.tgz parent/charts
echo '{apiVersion: v2, name: parent, version: 1.0.0, dependencies: [{name: quorumfs, version: 1.2.3, condition: quorumfs.enabled}]}' \
    >parent/Chart.yaml
expect 0 quorumfs-member helm template all parent --kube-version 1.34.0 --set quorumfs.enabled=true
