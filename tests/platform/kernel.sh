# shellcheck shell=bash
# kernel.sh - prepares a Debian kernel for QEMU.

# extract_kernel ROOT OUT MODULE... copies the kernel that is unpacked in ROOT to OUT/vmlinuz. The modules and their
# dependencies go to OUT/modules, numbered in the order of loading.
extract_kernel() {
    local images=("$1"/boot/vmlinuz-*) order module
    local release=${images[0]##*/vmlinuz-}
    [ -e "$1/lib" ] || ln -s usr/lib "$1/lib"
    [ -e "$1/lib/modules/$release/modules.dep" ] || depmod -b "$1" "$release"
    rm -rf "$2"
    mkdir -p "$2/modules"
    modprobe -d "$1" -S "$release" --show-depends -a "${@:3}" |
        awk '$1 == "insmod" && !seen[$2]++ { print 100 + NR, $2 }' |
        while read -r order module; do xz -dcf "$module" >"$2/modules/$order.ko"; done
    cp "${images[0]}" "$2/vmlinuz"
}
