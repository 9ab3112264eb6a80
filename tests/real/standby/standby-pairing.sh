#!/usr/bin/env bash
# limit: 900
# tier: long
# A pairing outlives its token, its certificate and its machine, and both sides know when the other cannot take over.
# shellcheck source=tests/real/lib/pairs.sh
. "$TOP/tests/real/lib/pairs.sh"
site home init
echo one >home/mnt/file
site vault init --standby "$(token home)" --rate 2M --via 127.0.0.1:7100
copy home vault
settings=$(on vault standby set)

say "a new token ends the old identity, and each attempt is audited"
cp vault/tls/standby/tls/mount.pem first.pem
q cert issue --ca vault/tls --name laptop --role read-write --out laptop.pem
expect 1 "role admin" on vault standby follow "$(token home)" --identity laptop.pem
grep -qi "audit: laptop.*denied: standby_follow" vault/log/*
on vault standby follow "$(token home)"
[ "$(cat vault/log/* | grep -ci "audit: vault.*requested: standby_follow")" = 2 ] || die "follow is not audited"
rejected 127.0.0.1:7100 first.pem
has_one_row home vault

say "a schedule that starves the standby gets a warning"
expect 0 "every 300s" on home snapshot schedule --daily 30
expect 0 "warning: the standby vault" on home snapshot schedule --every 2h --keep 2
expect 0 "warning: the standby vault" on home snapshot schedule --off

say "the source notices a standby that is off"
on vault down
expect 0 "warning: no standby can take over.*promote --force" on home standby demote
expect 3 "vault does not respond" on home standby sync
on home standby promote --force

say "the certificate expires meanwhile"
on home down
shift_clock $((740 * 86400))
on home up
on vault up
expect 1 "standby follow" copy home vault
until_ok 60 shows "stopped: .*standby follow" on vault status
token home | on vault standby follow
copy home vault
has_one_row home vault

say "the machine that dials is replaced"
site bigger join "$(on vault token create --replace vault)"
on vault leave
C=$WORK/bigger
advises standby-stopped "standby follow"
on bigger standby follow "$(token home)"
copy home bigger
resolved standby-stopped
has_one_row home bigger
refute shows "standby vault" on home status
[ "$(on bigger standby set)" = "$settings" ] || die "the settings are lost"

say "that machine is reinstalled"
on bigger down
mv bigger/n2 disk
rm -r bigger
site bigger init --adopt --data disk --standby "$(token home)"
copy home bigger
has_one_row home bigger

say "a final copy is current only until another standby takes over"
site office init --standby "$(token home)"
copy home office
on bigger standby set --max-lag 15s
expect 0 "copy on standby office is [0-9]+ s old" on home standby demote
refute grep warning <<<"$said"
sleep 17
healthy
expect 0 "[0-9]+ s old" on office standby promote
advises standby-behind "standby follow"
expect 1 "office has already taken over" on bigger standby promote
C=$WORK/home
advises standby-stopped "standby follow"
for name in home bigger; do on $name standby follow "$(token office)" --max-lag 1h && copy office $name; done
resolved standby-stopped
expect 0 "former standby bigger" on home status
on home standby remove bigger
refute shows " valid .* bigger" on home cert list --machines
never_compared

say "the adopted machine can be replaced, which revokes its new identities"
cp bigger/tls/admin.pem adopted.pem
site last join "$(on bigger token create --replace 2)"
on bigger leave
rejected "127.0.0.$site_count:7100" adopted.pem
