# shellcheck shell=sh disable=SC2034 # The other scripts use the variables.
# common.sh - what the scripts of the archive, the package and `meson install` share.

# Some settings of sudo omit this directory.
PATH=$PATH:/usr/local/bin
conf=/etc/quorumfs/node.conf
# These restart in an upgrade. Stopping quorumfs-mounts.service would unmount the filesystems.
services="quorumfs.service quorumfs-kv.service quorumfs-notify.timer quorumfs-provisioner.service quorumfs-volume-plugin.service"
# These are the instances of quorumfs-volume@.service that start at boot, and those that wait for their volume.
enabled_volumes() { find /etc/systemd/system -path '*.wants/quorumfs-volume@?*.service' -printf '%f\n'; }
waiting_volumes() {
    for directory in /run/quorumfs-volume/*; do
        [ ! -d "$directory" ] || [ -e "$directory/held" ] || printf 'quorumfs-volume@%s.service\n' "${directory##*/}"
    done
}

warn() { printf 'quorumfs: %s\n' "$*" >&2; }
fail() { warn "$@"; exit 1; }
has_systemd() { [ -d /run/systemd/system ]; }

# recorded FIELD prints what `init` or `join` has recorded about this machine.
recorded() { sed -n "s/^$1 //p" /etc/quorumfs/machine 2>/dev/null; }
is_set_up() { [ "$(recorded stage)" = "done" ]; }
is_member() { is_set_up && [ "$(recorded id)" != 0 ]; }

# These print one mount point in each line, with the escapes of findmnt. Bind mounts of one filesystem count once.
root_filesystems() {
    findmnt --raw --noheadings --types fuse.quorumfs --options user_id=0 --output MAJ:MIN,TARGET | awk '!seen[$1]++ { print $2 }'
}
fstab_entries() { findmnt --fstab --raw --noheadings --types quorumfs,fuse.quorumfs --output "$1" || true; }
# These entries of /etc/fstab bind a directory of a mount, or lie in one. Mounting them needs the cluster.
dependent_mounts() {
    {
        findmnt --raw --noheadings --types fuse.quorumfs --output TARGET,FSROOT || true
        findmnt --fstab --raw --noheadings --output TARGET | sed 's|/*$||'
    } | awk 'NF == 2 { root[$1] = $2; next }
        { for (point in root) if (index($1, point "/") == 1 || ($1 == point && root[point] != "/")) { print; next } }'
}
# All of these need a cluster.
fstab_mounts() { fstab_entries TARGET; dependent_mounts; }
unescape() { env printf %b "$1"; }
quoted() { env printf %q "$1"; }

# mounts_where TEST copies the mount points for which `TEST POINT` succeeds. All are tested at once.
mounts_where() {
    while read -r escaped; do
        if "$1" "$(unescape "$escaped")"; then printf '%s\n' "$escaped"; fi &
    done
    wait
}

# hangs SECONDS COMMAND... also succeeds if a soft mount has given up earlier.
hangs() { { LC_ALL=C timeout "$@" >/dev/null || [ $? != 124 ] || echo timed out; } 2>&1 | grep -q 'timed out$'; }
# lacks_cluster POINT [SECONDS]
# The root of a mount may answer without the cluster, but the list of snapshots does not.
lacks_cluster() { hangs "${2:-3}" ls "$1/.snapshots/"; }

# report_old_processes PROGRAM ADVICE
report_old_processes() {
    for link in $(find /proc/[0-9]*/exe -maxdepth 0 -lname "$(readlink -f "$1")* (deleted)" 2>/dev/null || true); do
        process=${link%/exe}
        [ "$(cat "$process/comm" 2>/dev/null)" != qfs-guard ] || continue
        # Further arguments may include a token.
        words=$(tr '\0' '\n' 2>/dev/null <"$process/cmdline" | sed -n 2p)
        [ -z "$words" ] || echo "Process ${process#/proc/} (quorumfs $words) still runs the previous program."
    done | grep . || return 0
    echo "$2"
}
