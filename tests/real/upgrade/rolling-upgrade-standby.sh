#!/usr/bin/env bash
# limit: 600
# release: 0.13.0
# A source and its standby are upgraded from the previous release in either order, whether the standby follows or the
# source pushes. Copies arrive at each step, without a new token or a comparison.
# shellcheck source=tests/real/lib/pairs.sh
. "$TOP/tests/real/lib/pairs.sh"
old=$("$TOP/tests/real/old/build.sh" 0.13.0) new=$QFS
declare -A program=([home]=$old [early]=$old [late]=$old [pushed]=$old)
on() { QFS=${program[$1]} as_host "$@" --dir "$SITES/$1"; }
all_arrive() {
    local name
    head -c 300K /dev/urandom >home/mnt/file
    on home snapshot create
    on home standby sync --timeout 2m
    for name in early late pushed; do until_ok 30 cmp home/mnt/file $name/mnt/latest/file; done
}
has_switched() { on "$1" status --json | grep '"format_level": "0.14.0"'; }

for name in home pushed; do site $name init; done
for name in early late; do site $name init --standby "$(token home)"; done
on home standby push "$(on pushed standby demote --force)"
all_arrive
for name in early home late pushed; do
    say "$name is upgraded"
    on $name down
    program[$name]=$new
    on $name up
    until_ok 30 has_switched $name
    all_arrive
done
never_compared
