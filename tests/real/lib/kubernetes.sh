# shellcheck shell=bash
# kubernetes.sh - starts a Kubernetes cluster of one node. Call its functions only after `sandbox`.
K=/run/kubernetes
NODE_ADDRESS=192.0.2.1
K3S_CONFIG=/etc/rancher/k3s/k3s.yaml
IMAGE=localhost/busybox:1

k() { kubectl --kubeconfig $K3S_CONFIG "$@"; }
launch() { "$@" >"$D/log/$1" 2>&1 & }

# kubeconfig TOKEN prints a configuration.
kubeconfig() {
    cat <<Y
apiVersion: v1
kind: Config
current-context: default
contexts: [{name: default, context: {cluster: default, user: default}}]
clusters: [{name: default, cluster: {server: "https://$NODE_ADDRESS:6443", certificate-authority: $K/apiserver.crt}}]
users: [{name: default, user: {token: "$1"}}]
Y
}

start_control_plane() {
    mkdir -p $K "$(dirname $K3S_CONFIG)"
    ip link add node0 up type veth peer name node1
    ip link set node1 up
    ip address add $NODE_ADDRESS/24 dev node0
    openssl genrsa -out $K/accounts.key 2048
    echo test-token,admin,1,system:masters >$K/tokens
    kubeconfig test-token >$K3S_CONFIG
    launch etcd --data-dir $K/etcd
    launch kube-apiserver --etcd-servers http://127.0.0.1:2379 --cert-dir $K --advertise-address $NODE_ADDRESS \
        --token-auth-file $K/tokens --authorization-mode RBAC --service-cluster-ip-range 198.51.100.0/24 \
        --service-account-key-file $K/accounts.key --service-account-signing-key-file $K/accounts.key \
        --service-account-issuer https://localhost
    until_ok 300 curl --fail --cacert $K/apiserver.crt https://$NODE_ADDRESS:6443/readyz
    local common=(--kubeconfig "$K3S_CONFIG" --leader-elect=false --secure-port 0)
    launch kube-controller-manager "${common[@]}" --service-account-private-key-file $K/accounts.key \
        --flex-volume-plugin-dir $K/flex
    launch kube-scheduler "${common[@]}"
}

import_image() {
    local digest
    mkdir -p $K/image/bin
    cp "$(command -v busybox)" $K/image/bin
    $K/image/bin/busybox --install $K/image/bin
    tar -cf $K/layer.tar -C $K/image .
    read -r digest _ < <(sha256sum $K/layer.tar)
    cat >$K/image.json <<J
{"architecture": "$(dpkg --print-architecture)", "os": "linux", "config": {"Cmd": ["/bin/sleep", "9999"]},
 "rootfs": {"type": "layers", "diff_ids": ["sha256:$digest"]}}
J
    printf '[{"Config": "image.json", "RepoTags": ["%s"], "Layers": ["layer.tar"]}]' $IMAGE >$K/manifest.json
    tar -c -C $K image.json manifest.json layer.tar | ctr --connect-timeout 100s -n k8s.io images import -
}

# The machine's control groups are read-only, so containers get none of their own.
start_containerd() {
    printf '#!/bin/sh\nexec runc --rootless=true "$@"\n' | install /dev/stdin $K/runc
    mkdir $K/cni
    echo '{"cniVersion": "0.3.1", "name": "lo", "type": "loopback"}' >$K/cni/lo.conf
    cat >$K/containerd.toml <<T
version = 2
root = "$K/containerd"
disabled_plugins = ["io.containerd.snapshotter.v1.aufs", "io.containerd.internal.v1.opt"]
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "$IMAGE"
disable_cgroup = true
disable_apparmor = true
restrict_oom_score_adj = true
containerd.runtimes.runc = { runtime_type = "io.containerd.runc.v2", options = { BinaryName = "$K/runc" } }
cni.conf_dir = "$K/cni"
T
    launch containerd --config $K/containerd.toml
    import_image
}

# The kubelet requires these kernel settings, so it sees plain files in their place.
start_kubelet() {
    local setting file
    for setting in vm/overcommit_memory=1 vm/panic_on_oom=0 kernel/panic=10 kernel/panic_on_oops=1 \
        kernel/keys/root_maxkeys=1000000 kernel/keys/root_maxbytes=25000000; do
        file=$(mktemp -p $K)
        echo "${setting#*=}" >"$file"
        mount --bind "$file" "/proc/sys/${setting%=*}"
    done
    cat >$K/kubelet.yaml <<Y
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
cgroupsPerQOS: false
enforceNodeAllocatable: []
evictionHard: {}
failSwapOn: false
localStorageCapacityIsolation: false
makeIPTablesUtilChains: false
oomScoreAdj: 0
protectKernelDefaults: true
volumePluginDir: $K/flex
Y
    launch kubelet --config $K/kubelet.yaml --kubeconfig $K3S_CONFIG --node-ip $NODE_ADDRESS --root-dir $K/kubelet
}

start_kubernetes() {
    mount --make-rshared /
    start_control_plane
    start_containerd
    start_kubelet
    k wait --for=create serviceaccount/default --timeout 300s
}

# pod NAME CLAIM UID SCRIPT runs a line of shell once, in the claim's volume and with the fsGroup 2000.
pod() {
    k create --validate=false -f - <<Y
apiVersion: v1
kind: Pod
metadata: {name: $1}
spec:
  hostNetwork: true
  automountServiceAccountToken: false
  restartPolicy: Never
  securityContext: {runAsUser: $3, runAsGroup: $3, fsGroup: 2000, fsGroupChangePolicy: OnRootMismatch}
  tolerations: [{operator: Exists}]
  volumes: [{name: data, persistentVolumeClaim: {claimName: $2}}]
  containers:
    - name: main
      image: $IMAGE
      imagePullPolicy: Never
      volumeMounts: [{name: data, mountPath: /data}]
      command: [/bin/sh, -ec, 'cd /data; $4']
Y
}
