# shellcheck shell=bash
# managers.sh - runs systemd as a user manager on the machines of debian-hosts.sh, which it sources. A manager knows the
# units in $WORK/units, and those in its machine's /etc/systemd/system and /run/systemd/system, which start empty.
# shellcheck disable=SC2016 # The scripts for `on` are expanded on the machines.
# shellcheck source=tests/real/lib/debian-hosts.sh
. "$TOP/tests/real/lib/debian-hosts.sh"
installed /lib/systemd/systemd

# The hierarchies in which systemd tracks processes, each with a new group for this case.
groups=()
while read -r point type options; do
    case $type,$options in
    cgroup2,*) own=$(sed -n 's/^0:://p' /proc/self/cgroup) ;;
    cgroup,*name=systemd*) own=$(sed -n 's/^[0-9]*:name=systemd://p' /proc/self/cgroup) ;;
    *) continue ;;
    esac
    groups+=("$point${own%/}/quorumfs-test.$$")
done < <(findmnt -rn -t cgroup,cgroup2 -o TARGET,FSTYPE,OPTIONS)
mkdir "${groups[@]}" || skip "this case needs control groups"
teardown() {
    processes_of "$WORK"/host?.pid | xargs -r kill -9
    for _ in $(seq 50); do find "${groups[@]}" -depth -type d -delete 2>/dev/null && break; sleep 0.1; done
}

# install_units PACKAGING takes the units and the generator of quorumfs-volume@ from that directory.
install_units() {
    local name paths="s|@libexecdir@/quorumfs|$1|; s|@bindir@|/usr/bin|"
    mkdir -p units generators
    for name in service target; do
        sed "$paths; s/ OPTIONS=/&${MOUNT_OPTIONS:-}/" "$1/systemd/quorumfs-volume@.$name.in" >"units/quorumfs-volume@.$name"
    done
    sed "$paths" "$1/systemd/quorumfs-generator.in" | install /dev/stdin generators/quorumfs-generator
    echo '[Unit]' >units/basic.target
    for name in default multi-user; do printf '[Unit]\nRequires=basic.target\nAllowIsolate=yes\n' >units/$name.target; done
    mkdir -p units/service.d
    printf '[Service]\nEnvironment=PATH=%s\nStandardOutput=append:%s/log/%%H-units\n' "$WORK/bin:/usr/sbin:/usr/bin" "$D" >units/service.d/log.conf
}

# within_machine N SCRIPT also enters the machine's process ids and shared memory. Its systemctl reaches the manager,
# whereas that of `on` remains the stand-in for the node's unit.
within_machine() {
    nsenter -t "$(pgrep --parent "$(cat "manager$1")")" --net --mount --uts --pid --ipc env XDG_RUNTIME_DIR=/run \
        XDG_CONFIG_HOME=/etc PATH="$WORK/bin:/usr/sbin:$PATH" timeout "$(deadline 120)" bash -ec "cd /; $2"
}

# start_manager N
start_manager() {
    printf '#!/bin/sh\nexec /usr/bin/systemctl --user "$@"\n' | install -D /dev/stdin bin/systemctl
    on "$1" "mount -t ${SRV_TYPE:-tmpfs} -o mode=755 none /srv; mount -t tmpfs -o mode=755 tmpfs /etc/systemd; mkdir /etc/systemd/system
        ln -s system /etc/systemd/user"
    in_background "$1" "systemd$1" "for group in ${groups[*]}; do mkdir \$group/$1; echo \$\$ >\$group/$1/cgroup.procs; done
        echo \$\$ >$WORK/manager$1
        export XDG_RUNTIME_DIR=/run XDG_CONFIG_HOME=/etc XDG_DATA_HOME=/var/lib SYSTEMD_LOG_TARGET=console PATH=$WORK/bin:\$PATH
        export SYSTEMD_UNIT_PATH=/etc/systemd/user:/run/systemd/system:/run/systemd/generator:$WORK/units
        export SYSTEMD_GENERATOR_PATH=$WORK/generators SYSTEMD_ENVIRONMENT_GENERATOR_PATH=/none QUORUMFS_NODE_CONF=/none
        exec unshare --pid --ipc --fork --kill-child --mount-proc sh -c '/lib/systemd/systemd --user & wait'"
    until_ok 30 within_machine "$1" "systemctl is-active default.target"
    on "$1" "chmod a+x /run/systemd; chmod a+w /run/systemd/notify" # as for the system's manager
}

is_stopped() { ! within_machine "$1" "systemctl is-active ${*:2}" | grep -Ev '^(inactive|failed)$'; }
