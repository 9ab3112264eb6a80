#!/usr/bin/env bash
# limit: 300
# Quotas reach a standby, refuse none of its imports, apply after a promotion, and return with a failback.
# shellcheck source=tests/real/lib/sites.sh
. "$TOP/tests/real/lib/sites.sh"
# shellcheck source=tests/real/lib/quotas.sh
. "$TOP/tests/real/lib/quotas.sh"
make_cluster node
connect_sites 1
same_quotas() { diff <(quota list --json | preserved) <(vault quota list --json | preserved); }
make_homes
quota set --default --size 1M
quota set --group $LAB --files 7
q volume create -C "$C" /guests --no-user-quotas --retained 1G
make_standby
setfattr -n trusted.quorumfs.claim -v "bound shop/orders" "$M/guests"
copy_now
same_quotas
diff <(q volume export -C "$C") <(vault volume export)
expect 1 'accepts changes' vault quota set $ANN --size 1G

quota set $ANN --size 3M
quota unset --group $LAB
cd "$M"
fill ann ann/file 3
cp -p ann/file guests/
setfattr -n user.note -v text bob
token=$(q standby demote -C "$C")
vault standby promote
same_quotas
cd "$V/mnt"
expect 1 'quota exceeded' fill ann ann/more 1

vault quota unset $ANN
vault standby push "$token" --via $GATEWAY
vault snapshot create
vault standby sync
same_quotas
expect 0 '^1048576$' listed user $ANN max_bytes
