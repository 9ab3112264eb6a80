# shellcheck shell=bash
# vm.sh - one emulated machine on the bridge of hosts.sh, for tests that need a kernel of their own.
# shellcheck source=tests/platform/kernel.sh
. "$TOP/tests/platform/kernel.sh"
VM=$WORK/vm

# vm_create ROOT KERNEL_ROOT MODULE... makes a disk of the root directory, and an empty second one.
vm_create() {
    rm -rf "$VM"
    extract_kernel "$CACHE/$2" "$VM/boot" virtio_{pci,blk,net,console,rng} crc32c_generic ext4 fuse "${@:3}"
    mv "$VM/boot/vmlinuz" "$VM"
    cp "$CACHE/$2/bin/busybox" "$VM/boot"
    cp "$TOP/tests/portable/vm-init" "$VM/boot/init"
    (cd "$VM/boot" && find . | busybox cpio -o -H newc 2>/dev/null) >"$VM/initramfs"
    cp -al "$CACHE/$1" "$VM/root"
    rm -rf "$VM"/root/{boot,lib/modules,var/cache/apt,etc/hostname}
    cp -rT "$WORK/srv" "$VM/root/srv"
    mkdir -p "$VM/root/etc/systemd/system"
    printf '[Service]\nExecStart=/srv/vm-agent\n' >"$VM/root/etc/systemd/system/agent.service"
    mke2fs -qt ext4 -d "$VM/root" "$VM/vda" 4G >/dev/null
    truncate -s 4G "$VM/vdb"
    mkfifo "$VM"/agent.{in,out}
    exec 7<>"$VM/agent.in" 8<>"$VM/agent.out"
}

vm_reply() {
    local code output
    read -rd '' -u 8 -t $((300 * ${QFS_DEADLINE_FACTOR:-1})) code || die "the virtual machine does not reply"
    IFS= read -rd '' -u 8 output
    [ -z "$output" ] || echo "$output"
    return "$code"
}
# in_vm SCRIPT
in_vm() { printf '%s\0' "$1" >&7; vm_reply; }

# vm_boot N KERNEL_ARGUMENTS QEMU... starts the machine with the address of host N. It ends with this shell.
vm_boot() {
    setpriv --pdeathsig KILL "${@:3}" -accel tcg -m 1G -nodefaults -display none -no-reboot -serial "file:$WORK/console$1" \
        -kernel "$VM/vmlinuz" -initrd "$VM/initramfs" -append "quiet panic=-1 mitigations=off address=10.78.0.$1 $2" \
        -drive "file=$VM/vda,if=virtio,format=raw,cache=unsafe" -drive "file=$VM/vdb,if=virtio,format=raw,cache=unsafe" \
        -netdev tap,id=net,ifname=tap0,script=no,downscript=no -device virtio-net-pci,netdev=net,romfile= -device virtio-rng-pci \
        -device virtio-serial-pci -chardev "pipe,id=agent,path=$VM/agent" -device virtserialport,chardev=agent </dev/null &
    qemu=$!
    vm_reply
}
vm_kill() { kill "$qemu"; wait "$qemu"; }
vm_power_off() { printf 'systemctl poweroff; sleep infinity\0' >&7; eventually test ! -e "/proc/$qemu"; }

ip tuntap add tap0 mode tap
ip link set tap0 master br0 up
