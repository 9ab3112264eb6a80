# shellcheck shell=bash
# sandbox.sh - runs other projects' servers with their usual paths. Source it after admin.sh.
EXAMPLES=$TOP/packaging/examples
SITE=/mnt/quorumfs

# sandbox restarts the case without a route out, with read-only kernel settings, and with its own /etc, /mnt and server
# state. All of its processes end with it.
sandbox() {
    local point
    isolate --net --uts --ipc --cgroup --pid --kill-child --mount-proc
    for point in $(findmnt -rno TARGET -t fuse.quorumfs | tac); do umount -lc "$point" || true; done
    mount --bind /proc/sys /proc/sys
    for point in /proc/sys $(findmnt -Rrno TARGET /sys); do mount -o remount,bind,ro "$point"; done
    shadow /etc /mnt /var/lib /var/cache /var/log
    hostname sandbox
    rm -f /etc/hosts /etc/resolv.conf
    echo '127.0.0.1 localhost sandbox' >/etc/hosts
    echo 'nameserver 127.0.0.1' >/etc/resolv.conf
    export HOME=$WORK
    unset KUBECONFIG {http,https,all}_proxy {HTTP,HTTPS,ALL}_PROXY
}

# mount_site [OPTION...] mounts the cluster where the examples expect it.
mount_site() {
    mkdir -p $SITE
    mount_at "$@" --log "$D/log/site.log" "$D" $SITE
}

# prepare_samba gives the current mount namespace an empty Samba installation with the example configuration.
prepare_samba() {
    local directory
    for directory in /etc/samba /run/samba /var/{lib,cache,log}/samba; do
        mkdir -p "$directory"
        mount -t tmpfs -o mode=755 none "$directory"
    done
    mkdir /var/lib/samba/private
    cp "$EXAMPLES/smb.conf" /etc/samba
}
