#!/usr/bin/env bash
# limit: 600
# tier: long
# A standby without a copy lags by the age of the files that it lacks.
# shellcheck source=tests/real/lib/pairs.sh
. "$TOP/tests/real/lib/pairs.sh"
month=$((30 * 86400))
lag_is() { { on "$1" status --json || true; } | jq -e ".standbys | length > 0 and all(.lag_seconds | $2)"; }
all_lag() {
    for name in home vault office; do
        lag_is $name ". >= $month and . < $month + 3600" || die "$name has a wrong lag: $(on $name status)"
    done
}
site home init
head -c 8M /dev/urandom >home/mnt/file
on home down
shift_clock $month
on home up
on home snapshot create

site vault init --standby "$(token home)" --rate 16K
site office init
on home standby push "$(on office standby demote --force)" --rate 16K
all_lag
on vault down
on vault up
until_ok 60 shows " left" on office status
all_lag

for name in vault home; do on $name standby set --rate 100M; done
copy home home
for name in home vault office; do until_ok 60 lag_is $name ". < 3600"; done
