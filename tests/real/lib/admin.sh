# shellcheck shell=bash
# admin.sh - helpers for the cases on mounting, monitoring and installation. Source it after lib.sh.

# isolate UNSHARE_OPTIONS... restarts the case in a mount namespace with an empty /run, and in any other namespaces given.
isolate() {
    [ -n "${ISOLATED:-}" ] || ISOLATED=1 exec unshare --mount "$@" "$0"
    mount -t tmpfs -o mode=755 none /run
    # shellcheck disable=SC2034 # lib.sh uses it.
    case " $* " in *" --net "*) ip link set lo up; has_own_network=true ;; esac
}

# shadow DIR... keeps all later changes to these directories in memory, visible only to this case.
shadow() {
    [ -n "${ISOLATED:-}" ] || die "shadow needs isolate"
    local dir
    for dir in "$@"; do
        mkdir -p "/run/shadow$dir/upper" "/run/shadow$dir/work"
        mount -t overlay -o "lowerdir=$dir,upperdir=/run/shadow$dir/upper,workdir=/run/shadow$dir/work" none "$dir" ||
            skip "overlay mounts are not available"
    done
}

needs() {
    local program
    for program in "$@"; do command -v "$program" >/dev/null || skip "$program is not installed"; done
}

unlocked() { flock --shared --nonblock "$1" true; }
