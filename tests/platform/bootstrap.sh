# shellcheck shell=bash
# bootstrap.sh - creates Debian root directories from the mirror that this machine's apt uses, and enters them.

debian_mirror() {
    local mirror=${QFS_MIRROR:-}
    # shellcheck disable=SC2016 # apt expands the field.
    [ -n "$mirror" ] || mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Label: Debian' | sed -n 1p)
    if [ -z "$mirror" ]; then
        echo "test: apt knows no Debian mirror; run 'apt-get update', or set QFS_MIRROR to the URL of one" >&2
        return 1
    fi
    echo "$mirror"
}

# bootstrap SUITE DIR MMDEBSTRAP_OPTION... also passes on apt's settings for that mirror, such as a proxy.
bootstrap() {
    local mirror settings
    mirror=$(debian_mirror) || return
    mapfile -t settings < <(apt-config dump | sed -En 's/^Acquire::(https?::|Check-|Retries)/--aptopt=&/p')
    echo "installing Debian $1 in $2"
    mmdebstrap --quiet "${settings[@]}" "${@:3}" "$1" "$2" "$mirror"
}

# Unlike chroot, pivot_root lets the tests create namespaces of their own.
enter() {
    mount --bind -o suid,exec "$1" "$1"
    cd "$1" || exit
    mount -t proc proc proc
    mount --rbind /sys sys
    mount -t tmpfs -o mode=755 none dev
    cp -a /dev/{null,zero,full,random,urandom,tty,fuse,fd,stdin,stdout,stderr,loop*} dev
    chmod 666 dev/fuse
    mkdir -m 1777 dev/{shm,pts}
    mount -t devpts -o ptmxmode=666 none dev/pts
    ln -s pts/ptmx dev/ptmx
    ln -sf ../proc/self/mounts etc/mtab # A boot would create it, and fusermount3 cannot unmount without it.
    pivot_root . mnt
    hash -r
    umount -l /mnt
}
