#!/usr/bin/env bash
# limit: 600
# tier: long
# release: 0.6.0
# A source that pushes is upgraded before its standby, which keeps one row through new tokens.
# shellcheck source=tests/real/lib/pairs.sh
. "$TOP/tests/real/lib/pairs.sh"
old=$("$TOP/tests/real/old/build.sh" 0.6.0)
declare -A program=([home]=$old [vault]=$old)
new=$QFS
on() { QFS=${program[$1]} as_host "$@" --dir "$SITES/$1"; }
push() { on home standby push "$(on vault standby demote --force)"; }
arrives() {
    [ "$(on home status | grep -c "^standby ")" = 1 ] || die "the source does not list its standby once"
    head -c 300K /dev/urandom >home/mnt/file
    copy home home
    cmp home/mnt/file vault/mnt/latest/file
}

for name in home vault; do site $name init; done
push
# A new standby ends its sessions, and a mount of 0.6.0 learns that only when a call fails.
copy home home
on vault down
on vault up
arrives
for name in home vault; do
    on $name down
    program[$name]=$new
    on $name up
    arrives
    push
    arrives
done
