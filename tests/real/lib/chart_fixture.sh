# shellcheck shell=bash
# chart_fixture.sh - what the fixture of the Helm chart and its test share. A script stands in for kubectl on the Node n1.
# It keeps the Secrets in `secrets`, the Node's label in `label`, and the other objects in `kubernetes.json`.
# shellcheck source=tests/real/lib/pairs.sh
. "$TOP/tests/real/lib/pairs.sh"
install -D /dev/stdin bin/kubectl <<'END'
#!/bin/sh -e
cd "$WORK"
fake() { /usr/bin/python3 -S "$TOP/tests/real/volumes/fake_kubectl.py" "$@"; }
node() {
    jq -n --arg id "$(cat label)" '{items: [{kind: "Node", metadata: {name: "n1", labels: {"kubernetes.io/os": "linux",
        "quorumfs/member": $id}}, status: {conditions: [{type: "Ready", status: "True"}],
        addresses: [{type: "InternalIP", address: "127.0.0.1"}]}}]}'
}
case "$1 $2" in
"get nodes") node ;;
"get nodes,pv") { node; fake get pv -A; } | jq -s '{items: map(.items[])}' ;;
"get volumesnapshotcontents."*) fake get content,snapshot -A ;;
"patch volumesnapshotcontents."*) shift 2; fake patch content "$@" ;;
"patch volumesnapshots."*) shift 2; fake patch snapshot "$@" ;;
"get pv") if [ "$3" = -o ]; then fake get pv -A; else fake "$@"; fi ;;
"get secret") [ ! -e "secrets/$3" ] || cat "secrets/$3" ;;
"get ds,pods,secrets") find secrets -name 'pvc-*' -exec cat {} + | jq -s '{items: .}' ;;
"delete secrets") rm -f secrets/pvc-* ;;
"label node") echo "${4#*=}" >label ;;
"annotate secret") annotate-secret "secrets/$3" "$4" ;;
"create "*)
    object=$(jq -c 'if .stringData then .data = (.stringData | map_values(@base64)) | del(.stringData) else . end')
    name=$(printf %s "$object" | jq -r 'select(.kind == "Secret") | .metadata.name')
    printf '%s\n' "$object" | if [ -n "$name" ]; then cat >"secret.$$" && mv "secret.$$" "secrets/$name"; else fake "$@"; fi
    ;;
*) fake "$@" ;;
esac
END
install "$TOP/tests/real/volumes/annotate-secret" bin
PATH=$WORK/bin:$PATH
C=127.0.0.1:7100
export KUBERNETES_SERVICE_HOST=127.0.0.1
echo '127.0.0.1 n1.quorumfs' >>/etc/hosts

# start_pod [OPTION_OF_PREPARE...] does what the chart does when it is installed or upgraded.
start_pod() {
    q pod setup --namespace own
    q pod prepare --namespace own --node n1 --state /run/member "$@"
    export QUORUMFS_IDENTITY=/run/quorumfs/tls/admin.pem
    "$QFS" node --config /run/quorumfs/node.conf 2>>"$D/log/member" &
    member=$!
    until_ok 30 q pod ready
    "$QFS" pod control --namespace own 2>>"$D/log/controller" &
    controller=$!
}
stop_pod() {
    kill "$controller"
    wait "$controller" || true
    kill "$member"
    wait "$member"
}

# add_claim NAME ACCESS_MODE [DATA_SOURCE [UID]]
add_claim() {
    kubectl create -f - <<END
{"kind": "PersistentVolumeClaim",
 "metadata": {"name": "$1", "uid": "${4:-$1}", "namespace": "shop",
              "annotations": {"volume.kubernetes.io/storage-provisioner": "quorumfs"}},
 "spec": {"accessModes": ["$2"], "storageClassName": "quorumfs", "dataSource": ${3:-null},
          "resources": {"requests": {"storage": "1Mi"}}}}
END
}
# as_claim NAME ARGUMENT... runs quorumfs with the identity that the kubelet would get for the claim's volume.
as_claim() {
    jq -r '.data.identity | @base64d' "secrets/pvc-$1" >"$1.pem"
    QUORUMFS_IDENTITY=$WORK/$1.pem q "${@:2}"
}
is_removed() { q kv -C "$C" list kubernetes/.removed/ | grep "pvc-$1\..*/file"; }
