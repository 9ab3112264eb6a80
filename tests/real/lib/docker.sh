# shellcheck shell=bash
# docker.sh - runs Debian's Docker engine and the volume plugin for one case. Source it after admin.sh, in a case that has
# its own /run and network.
PATH=$PATH:/usr/sbin
needs dockerd containerd ctr docker
unset DOCKER_CONTEXT
export DOCKER_HOST=unix:///run/engine.sock DOCKER_CONFIG=$WORK/docker-client
P=$WORK/m2

start_plugin() {
    "$QFS" volume-plugin "$P/volumes" --state "$WORK/plugin-state" "$@" 2>>"$WORK/plugin.log" &
    plugin=$!
    until_ok 60 test -S /run/docker/plugins/quorumfs.sock
}

# The engine answers only after it has restarted its containers, so the caller waits for it. containerd is started
# separately, because dockerd allows its own only a few seconds. The logs are in $D/log, which a failed case prints.
launch_engine() {
    : >"$WORK/containerd.toml"
    containerd --config "$WORK/containerd.toml" --address /run/runtime.sock --root "$WORK/runtime" --state /run/runtime \
        >>"$D/log/containerd" 2>&1 &
    runtime=$!
    until_ok 200 ctr --address /run/runtime.sock version
    echo "{\"deprecated-key-path\": \"$WORK/key.json\"}" >"$WORK/daemon.json"
    dockerd --help | grep -q -- --validate && echo '{}' >"$WORK/daemon.json" # Docker 23 has dropped the key.
    dockerd --config-file "$WORK/daemon.json" --host "$DOCKER_HOST" --data-root "$WORK/docker" --exec-root /run/engine \
        --pidfile /run/engine.pid --storage-driver vfs --bridge none --iptables=false --ip-forward=false \
        --ip-masq=false --containerd /run/runtime.sock >>"$D/log/docker" 2>&1 &
    engine=$!
}

stop_engine_and_plugin() {
    kill "$engine"
    wait "$engine"
    kill "$plugin" "$runtime"
    wait "$plugin"
    wait "$runtime"
}

driver_of() { docker volume inspect --format '{{.Driver}}' "$1"; }
