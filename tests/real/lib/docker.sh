# shellcheck shell=bash
# docker.sh - runs Debian's Docker engine and the volume plugin for one case. Source it after admin.sh, in a case that has
# its own /run and network.
PATH=$PATH:/usr/sbin
needs dockerd containerd ctr docker
unset DOCKER_CONTEXT
export DOCKER_HOST=unix:///run/engine.sock DOCKER_CONFIG=$WORK/docker-client
P=$WORK/m2

# The engine sees only a control group of this case, which it takes for the root.
prepare_for_containers() {
    local groups
    needs busybox runc
    groups=$(findmnt -fnro TARGET -t cgroup2) || skip "no control groups of version 2 are mounted"
    shadow /etc /opt
    mount --bind -o ro /proc/sys /proc/sys
    mkdir "$WORK/groups"
    mount --bind "$groups" "$WORK/groups"
    group=$(mktemp -d "$WORK/groups/quorumfs-case-XXXXXX")
    mount --bind "$group" /sys/fs/cgroup
    # shellcheck disable=SC2317 # lib.sh calls it.
    teardown() {
        echo 1 >"$group/cgroup.kill"
        until_ok 30 grep -q 'populated 0' "$group/cgroup.events"
        umount /sys/fs/cgroup
        find "$group" -depth -type d -exec rmdir {} +
    }
}

start_plugin() {
    "$QFS" volume-plugin "$P/volumes" --state "$WORK/plugin-state" "$@" 2>>"$WORK/plugin.log" &
    plugin=$!
    until_ok 60 test -S /run/docker/plugins/quorumfs.sock
}

# The engine answers only after it has restarted its containers, so the caller waits for it. containerd is started
# separately, because dockerd allows its own only a few seconds. The logs are in $D/log, which a failed case prints.
# Any arguments are a command that runs the engine.
# shellcheck disable=SC2120
launch_engine() {
    : >"$WORK/containerd.toml"
    containerd --config "$WORK/containerd.toml" --address /run/runtime.sock --root "$WORK/runtime" --state /run/runtime \
        >>"$D/log/containerd" 2>&1 &
    runtime=$!
    until_ok 200 ctr --address /run/runtime.sock version
    echo "{\"deprecated-key-path\": \"$WORK/key.json\"}" >"$WORK/daemon.json"
    dockerd --help | grep -q -- --validate && echo '{}' >"$WORK/daemon.json" # Docker 23 has dropped the key.
    "$@" dockerd --config-file "$WORK/daemon.json" --host "$DOCKER_HOST" --data-root "$WORK/docker" --exec-root /run/engine \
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

# pack_image prints the archive of an image that has BusyBox.
pack_image() {
    mkdir -p "$WORK/image/bin"
    cp "$(command -v busybox)" "$WORK/image/bin"
    for program in sh sleep cat cp ls tar; do ln -sf busybox "$WORK/image/bin/$program"; done
    tar -C "$WORK/image" -c .
}

# in_work PATH must precede every use of a path from an engine, which may be empty. "$path/" would be the root directory.
in_work() { [[ $1 == "${WORK:?}"/?* ]] || die "'$1' is not in the directory of this case"; }

# refuses PATH requires that root can put nothing there, nor take it for an empty volume.
refuses() {
    in_work "$1"
    expect 1 . sh -c "mkdir -p '$1' && touch '$1/file' || exit 1"
    expect '[1-9]*' . rsync -a "$WORK/image/" "$1/"
    expect 2 . ls "$1/"
}

driver_of() { docker volume inspect --format '{{.Driver}}' "$1"; }
