#!/usr/bin/env bash
# limit: 400
# Runs the README's three commands on three simulated machines that have the package's files, with a stand-in for
# systemctl. Then it checks a closed port, a staggered boot, the reload of an identity, and `leave`.
# shellcheck disable=SC2016 # The scripts for `on` are expanded on the machines.
# shellcheck source=tests/real/lib/debian-hosts.sh
. "$TOP/tests/real/lib/debian-hosts.sh"
power_on_with_package
# command_for HOST prints the README's command for that machine.
command_for() { sed -n "s/^ *\(sudo quorumfs [^#]*\)# on $1\b.*/\1/p" "$TOP/README.md" | grep .; }
boot() { on "$1" "test -e /etc/quorumfs.enabled; systemctl start quorumfs.service; mount -a"; }
shut_down() { on "$1" "umount -c /mnt/quorumfs; systemctl stop quorumfs.service"; }

say "init does not take over a node that was set up by hand"
on 1 "echo ID=7 >>/etc/quorumfs/node.conf"
expect 1 "already configures node 7" on 1 "quorumfs init"
on 1 "sed -i /^ID=/d /etc/quorumfs/node.conf"

say "the recipe, with the third machine's port closed at first"
first=$(command_for host1) second=$(command_for host2) third=$(command_for host3)
expect 0 "^mode: default" on 1 "$first"
mapfile -t tokens < <(grep -o 'qfs1.*' <<<"$said")
grep -qx ' *quorumfs join' <<<"$said" || die "another command is printed: $said"
expect 0 "^mode: default" on 2 "echo ${tokens[0]} | $second"
on 3 'nft "add table ip f; add chain ip f input { type filter hook input priority 0; }"
    nft add rule ip f input iifname eth0 tcp dport 7100 reject with tcp reset'
expect 3 "cannot connect to this machine at 10.77.0.3:7100" on 3 "echo ${tokens[1]} | $third"
# This machine chooses write-back.
expect 0 "^mode: write-back" on 3 "nft flush ruleset; quorumfs join ${tokens[1]} --writeback"
expect 0 "join --writeback" on 3 "script -qec 'quorumfs token create' /dev/null"
expect 0 "^3$" on 2 "quorumfs member list | grep -c ' voter '"
until_ok 30 on 3 "quorumfs status --check"
expect 0 "^3$" on 1 "quorumfs status | grep -c 'certificate expires'"
on 1 "echo shared >/mnt/quorumfs/file"
expect 0 "^shared$" on 3 "quorumfs kv get file"
expect 0 "^shared$" on 3 "quorumfs kv -C 10.77.0.2:7100 get file"
expect 1 "use sudo" on 3 "cd /; setpriv --reuid nobody /usr/bin/quorumfs status"
refute on 1 "grep -e --new /etc/quorumfs/node.conf"

say "the mount exists at once after a boot, and finds the cluster without the first machine"
for n in 1 2 3; do shut_down $n; done
expect 1 'not permitted' on 1 "touch /mnt/quorumfs/local"
on 1 "mount -a; findmnt -t fuse.quorumfs /mnt/quorumfs"
on 1 "echo early >/mnt/quorumfs/early" &
writer=$!
boot 2
kill -0 $writer
boot 3
wait $writer
expect 0 "^early$" on 2 "cat /mnt/quorumfs/early"
boot 1
until_ok 60 on 1 "quorumfs status --check"

say "a reload fails if the node cannot read its new identity"
on 1 "quorumfs cert issue --ca /etc/quorumfs/tls --name host1 --role node --out node.pem; install -m 600 node.pem /etc/quorumfs/tls"
expect 1 "Permission denied" on 1 "systemctl reload quorumfs"
on 1 "install -o quorumfs -m 600 node.pem /etc/quorumfs/tls; systemctl reload quorumfs"
logged node1 "reloaded the identity"

say "suspend loses kept pages only with --force, also after umount"
on 3 '. "$TOP/tests/real/lib/mapped.sh"; quorumfs volume create /mnt/quorumfs/v --size 4K; store_mapped /mnt/quorumfs/v/saved'
expect 1 "/mnt/quorumfs keeps 64" on 3 "quorumfs service suspend"
expect 1 "process [0-9]+ keeps refused data" on 3 "umount /mnt/quorumfs; quorumfs service suspend"
on 1 '. "$TOP/tests/real/lib/mapped.sh"; quorumfs volume set /mnt/quorumfs/v --size 68K; has_stores /mnt/quorumfs/v/saved'
on 3 "quorumfs service suspend; quorumfs service resume"
on 3 '. "$TOP/tests/real/lib/mapped.sh"; store_mapped /mnt/quorumfs/v/lost'
expect 1 "With --force" on 3 "quorumfs service suspend"
on 3 "quorumfs service suspend --force; quorumfs service resume; cat /mnt/quorumfs/v/lost >/dev/null"
until_ok 60 on 1 "quorumfs status --check"

say "leave restores the configuration and keeps the data"
expect 1 "stop the programs that use it" on 3 "cd /mnt/quorumfs; quorumfs leave"
on 3 'quorumfs leave; cmp "$TOP/packaging/node.conf" /etc/quorumfs/node.conf; test "$(cat /etc/fstab)" = "# a comment"
    test ! -e /etc/quorumfs.enabled; chattr -i /mnt/quorumfs; rmdir /mnt/quorumfs; cksum </var/lib/quorumfs/meta >meta.sum'
on 3 "mount -t tmpfs none /srv"
on 3 "quorumfs join $(on 2 "quorumfs token create") --mount '/mnt/my data' --store '/srv/disk 1' --store /srv/d2; cksum </var/lib/quorumfs.old1/meta | cmp - meta.sum"
expect 0 "^shared$" on 3 "cat '/mnt/my data/file'"

say "the service passes the stores and the role of a witness to the node"
until_ok 30 on 1 "quorumfs status | grep -Ec '^  node 4 +ok .* /srv/(disk 1|d2)$' | grep -x 2"
expect 0 "STORES='/srv/disk 1:/srv/d2'" on 3 "cat /etc/quorumfs/node.conf"
on 3 "quorumfs leave; quorumfs join $(on 2 "quorumfs token create") --witness --no-mount"
expect 0 "^5 +witness " on 1 "quorumfs member list"

say "without a mount, fstab is unchanged and the service's user keeps the list of members"
refute on 3 "grep quorumfs /etc/fstab"
until_ok 30 on 3 "grep '^5 ' /etc/quorumfs/tls/cluster"
on 3 "quorumfs service suspend; quorumfs service resume; test ! -e /mnt/quorumfs"

say "a node.conf with CRLF and a byte order mark starts the node, and keeps a single block"
on 3 "sed -i '1s/^/\xef\xbb\xbf/; s/$/\r/' /etc/quorumfs/node.conf; systemctl restart quorumfs.service"
until_ok 60 on 1 "quorumfs status --check"
expect 0 "^shared$" on 3 "quorumfs join --mount /mnt/again; cat /mnt/again/file"
expect 0 "^1$" on 3 "grep -c ^ID= /etc/quorumfs/node.conf"
on 3 "quorumfs join --no-mount; chattr -i /mnt/again; rmdir /mnt/again"
refute on 3 "grep quorumfs /etc/fstab"
