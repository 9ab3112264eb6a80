# shellcheck shell=bash disable=SC2016
# machines.sh - a missing disk, a clone and new addresses. cluster.sh sources it on a healthy cluster of host1 to host3.

say "the node does not start without the filesystem of its data"
on 2 "systemctl stop quorumfs data.mount; mkdir /run/systemd/system/data.mount.d
    printf '[Unit]\nAssertPathExists=/missing\n' >/run/systemd/system/data.mount.d/fail.conf; systemctl daemon-reload"
expect 1 "dependency" on 2 "systemctl start quorumfs"
on 2 'test -z "$(ls -A /data)"; rm -r /run/systemd/system/data.mount.d; systemctl daemon-reload
    systemctl start quorumfs; findmnt /data'
healthy 2

say "a clone does not start its node, and leaves without removing the original"
create 4 3
boot 4
eventually on 4 "journalctl -u quorumfs | grep 'set up under another machine id'"
expect 0 "copy of node 3, which stays a member" on 4 "quorumfs leave"
expect 0 "^3$" on 3 "quorumfs member list | grep -c ' voter '"
healthy 3

say "the clone joins with its own data, and leaves again"
on 4 "quorumfs join $(on 1 "quorumfs token create"); grep -x shared /mnt/quorumfs/file"
expect 0 "^/var/lib/quorumfs.old1/meta /var/lib/quorumfs/meta $" on 4 "find /var/lib/quorumfs* -name meta | sort | tr '\n' ' '"
on 4 "quorumfs leave"
power_off 4

# renumber NETWORK gives the three hosts addresses in that /24, and tells quorumfs.
renumber() {
    local n
    for n in 1 2 3; do
        on $n "sed -i 's|^Address=.*|Address=$1.$n/24|' /etc/systemd/network/10-host0.network; networkctl reload"
        eventually on $n "test \"\$(ip -4 -brief address show host0 | awk '{ print \$3 \$4 }')\" = $1.$n/24"
    done
    expect 3 "no longer has the address of node 1" on 1 "quorumfs status"
    expect 0 "quorumfs address NEW_ADDRESS --peer $1.1:7100" on 1 "quorumfs address $1.1"
    for n in 2 3; do expect 0 "is now at $1.$n:7100" on $n "quorumfs address $1.$n --peer $1.1"; done
    for n in 1 2 3; do on $n "echo $1 >>/mnt/quorumfs/networks"; done
    healthy 1
}

say "all addresses change under running mounts, and change back after a reboot"
renumber 10.78.1
power_off 1 2 3
boot 3 2 1
healthy 2
renumber 10.78.0
expect 0 "^6$" on 1 "wc -l </mnt/quorumfs/networks"
