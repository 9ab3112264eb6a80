# shellcheck shell=bash disable=SC2016
# replace.sh - a dead machine is replaced. cluster.sh sources it on a healthy cluster of host1 to host3.

say "a machine is reinstalled under its old name and address, and replaces itself with one token"
power_off 3
cp "$WORK/host3/etc/quorumfs/tls/admin.pem" "$WORK/host1/srv/dead.pem"
create 3
boot 3
on 3 "dpkg -i new.deb >/dev/null"
expect 0 "replaced, and its machine host3 is revoked" on 3 "quorumfs join $(on 1 "quorumfs token create --replace host3")"
healthy 3
expect 0 "^3$" on 3 "quorumfs member list | grep -c ' voter '"
eventually on 1 "quorumfs kv --identity dead.pem get file 2>&1 | grep 'has been revoked'"
expect 1 "ambiguous" on 1 "quorumfs cert revoke --name host3"
on 3 "grep -x shared /mnt/quorumfs/file"
