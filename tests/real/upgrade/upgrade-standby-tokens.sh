#!/usr/bin/env bash
# limit: 600
# tier: long
# release: 0.6.0
# Release 0.6.0 added a row for each token of a standby. Nothing distinguishes an abandoned row from a dead standby of
# the same name, so both warn until they are removed.
# shellcheck source=tests/real/lib/pairs.sh
. "$TOP/tests/real/lib/pairs.sh"
new=$QFS
QFS=$("$TOP/tests/real/old/build.sh" 0.6.0)
twin() { as_host vault "$@" --dir "$SITES/twin"; }
has_rows() { [ "$(on home status | grep -c "^standby vault")" = "$1" ]; }
valid_identities() { on home cert list --machines | awk '/ valid .* vault$/ { print $1 }'; }

site home init
twin init --standby "$(token home)" --address 127.0.0.9:7100
copy home twin
twin down
twin_id=$(valid_identities)
site vault init --standby "$(token home)"
for _ in 1 2; do
    copy home vault
    on vault standby follow "$(token home)"
done
copy home vault
has_rows 4
for name in vault home; do on $name down; done

QFS=$new
shift_clock 7200
for name in home vault; do on $name up; done
until_ok 60 on home standby release # This needs the new format level.
echo new >home/mnt/file
copy home vault
has_rows 4 || die "a silent standby is no longer listed"
C=$WORK/home
advises standby-behind "standby remove"

say "the removal of the abandoned rows leaves the warning about the namesake"
expect 1 "several standbys" on home standby remove vault
mapfile -t lagging < <(awk '/ behind$/ && !/ (s|[0-9] min) behind$/ { print $1 }' <<<"$said")
for id in "${lagging[@]}"; do [ "$id" = "$twin_id" ] || on home standby remove "$id"; done
has_rows 2
advises standby-behind "standby remove"

say "the namesake returns"
twin up
copy home twin
grep -qx new twin/mnt/latest/file
resolved standby-behind
never_compared
expect 1 "several standbys" on home standby remove vault
grep -Eq "$twin_id  vault  [0-9]+ (s|min) behind$" <<<"$said"
on home standby remove "$twin_id"
copy home vault

say "the removal of the name ends all its access"
on home standby remove vault
[ -z "$(valid_identities)" ] || die "an identity is still valid"
refute shows "^(former )?standby " on home status
