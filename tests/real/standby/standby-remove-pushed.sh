#!/usr/bin/env bash
# limit: 600
# tier: long
# The removal of a pushed standby ends the access of the machine that pushed.
# shellcheck source=tests/real/lib/pairs.sh
. "$TOP/tests/real/lib/pairs.sh"
push() {
    on home standby push "$(on vault standby demote --force)"
    echo "$1" >home/mnt/file
    copy home home
    grep -qx "$1" vault/mnt/latest/file
    cp home/tls/standby/tls/mount.pem pusher.pem
}
for name in home vault; do site $name init; done
push one
expect 0 removed on home standby remove 127.0.0.2
refute grep warning <<<"$said"
rejected 127.0.0.2:7100 pusher.pem

say "the standby is off"
push two
on vault down
expect 0 "warning: .*cert revoke" on home standby remove 127.0.0.2
on vault up
on vault cert revoke --machine "$(grep -oP -- '--machine \K\w+' <<<"$said")"
rejected 127.0.0.2:7100 pusher.pem

say "the command runs elsewhere"
push three
q standby remove 127.0.0.2 -C 127.0.0.1:7100 --identity home/tls/admin.pem
on home snapshot create
rejected 127.0.0.2:7100 pusher.pem

say "a refused push leaves no access either"
site other init
expect 1 "never shared" on other standby push "$(on vault standby demote)"
expect 0 " revoked .* other$" on vault cert list --machines
