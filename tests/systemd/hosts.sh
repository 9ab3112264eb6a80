# shellcheck shell=bash
# hosts.sh - up to five containers that boot systemd from overlays of one Debian root, on a bridge in the test's own network
# namespace. It needs TOP, CACHE (see prepare) and WORK. ROOT selects another root directory in CACHE.

# shellcheck source=tests/systemd/checks.sh
. "$TOP/tests/systemd/checks.sh"

# shellcheck disable=SC2034 # The parts use it.
VERSION=$(sed -n "s/^  version: '\(.*\)',/\1/p" "$TOP/meson.build")

# The hierarchies in which systemd tracks processes, each with the group that holds the containers.
cgroups=()
while read -r point type options; do
    case $type,$options in
    cgroup2,*) own=$(sed -n 's/^0:://p' /proc/self/cgroup) ;;
    cgroup,*name=systemd*) own=$(sed -n 's/^[0-9]*:name=systemd://p' /proc/self/cgroup) ;;
    *) continue ;;
    esac
    cgroups+=("$point${own%/}/quorumfs-test.$$")
done < <(findmnt -rn -t cgroup,cgroup2 -o TARGET,FSTYPE,OPTIONS)

nspawn=()
init_of() { pgrep -P "$(<"$WORK/nspawn$1")" -x systemd; }
# on N SCRIPT
on() {
    timeout $((300 * ${QFS_DEADLINE_FACTOR:-1})) nsenter -t "$(init_of "$1")" --all env -i N="$1" HOME=~root PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin \
        bash -ec "cd /srv; $2"
}

layers=()
# create N [ORIGINAL] gives host N a fresh copy of the root directory, or a copy of the disk of another host.
create() {
    local root=$WORK/host$1 layer
    if mountpoint -q "$root"; then umount -R "$root"; fi
    layer=$(mktemp -d "$WORK/layer.XXXXXX")
    mkdir -p "$root" "$layer/upper" "$layer/work"
    [ -z "${2:-}" ] || cp -a "${layers[$2]}/upper" "$layer"
    layers[$1]=$layer
    mount -t overlay overlay -o "lowerdir=$CACHE/${ROOT:-root},upperdir=$layer/upper,workdir=$layer/work" "$root"
    echo "host$1" >"$root/etc/hostname"
    tr -d - </proc/sys/kernel/random/uuid >"$root/etc/machine-id"
    { echo 127.0.0.1 localhost; printf '10.78.0.%d host%d\n' 1 1 2 2 3 3 4 4 5 5; } >"$root/etc/hosts"
    printf '[Match]\nName=host0\n[Network]\nAddress=10.78.0.%d/24\nLinkLocalAddressing=no\n' "$1" \
        >"$root/etc/systemd/network/10-host0.network"
    systemctl --quiet --root "$root" enable systemd-networkd.service
    find "$CACHE" -maxdepth 1 -name '*.deb' -exec cp -t "$root/srv" {} +
}

start_container() {
    local bridge=br0
    [ -z "${UNPLUGGED:-}" ] || { bridge=alone$1; ip link add "$bridge" up type bridge 2>/dev/null || true; }
    for group in "${cgroups[@]}"; do
        mkdir -p "$group/host$1.$BASHPID"
        echo $BASHPID >"$group/host$1.$BASHPID/cgroup.procs"
    done
    exec systemd-nspawn -b --register=no --keep-unit --network-bridge="$bridge" --bind=/dev/fuse --resolv-conf=off \
        --console=read-only -M "host$1" -D "$WORK/host$1"
}

# boot N... gives each host a network of its own if UNPLUGGED is set.
boot() {
    local n
    for n; do
        start_container "$n" >>"$WORK/console$n" 2>&1 </dev/null &
        nspawn[n]=$!
        echo $! >"$WORK/nspawn$n"
    done
    for n; do eventually on "$n" "systemctl is-active multi-user.target"; done
}

# power_off N...
power_off() {
    local n
    for n; do kill -RTMIN+4 "$(init_of "$n")"; done
    for n; do
        wait "${nspawn[n]}"
        unset "nspawn[n]"
    done
}

# cut_power N... kills every process of these hosts at once. Their disks keep what the kernel has cached.
cut_power() {
    local n pids=()
    for n; do pids+=("$(init_of "$n")"); done
    kill -9 "${pids[@]}"
    for n; do
        wait "${nspawn[n]}" || true
        unset "nspawn[n]"
        ip link delete "vb-host$n" 2>/dev/null || true
    done
}

cleanup() {
    local code=$? n
    set +e
    for n in "${!nspawn[@]}"; do
        [ $code = 0 ] || { echo "## the journal of host$n"; on "$n" "journalctl --no-pager -n 40"; }
        kill -9 "$(init_of "$n")"
        wait "${nspawn[n]}"
    done
    [ $code = 0 ] || tail -n 15 "$WORK"/console? 2>/dev/null
    find "${cgroups[@]}" -depth -type d -delete 2>/dev/null
    umount -qlR "$WORK"/host?
    rm -rf --one-file-system "$WORK"
    if [ $code = 0 ]; then echo "1 passed, 0 failed, 0 skipped"; else echo "0 passed, 1 failed, 0 skipped"; fi
    exit $code
}
trap cleanup EXIT
trap 'exit 143' TERM # Otherwise, a run that is killed would report the status of its last command.

mount -t tmpfs tmpfs /run
ip link add br0 up type bridge
