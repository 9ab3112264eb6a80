#!/usr/bin/env bash
# limit: 300
# The guide to replacing the CA works as written: a writer sees no error, and only the new CA's identities work afterwards.
# shellcheck source=tests/real/lib/guides.sh
. "$TOP/tests/real/lib/guides.sh"
# on_other_members HEADING repeats that section on host2 and host3.
on_other_members() {
    local n
    for n in 2 3; do
        sed "s/^host1#/host$n#/" "$TOP/docs/guides/replace-the-ca.md" >page
        python3 "$TOP/tests/real/lib/guide.py" page "$1"
    done
}
for n in 1 2 3 4; do on $n "overlay /root"; done
form_cluster
on 4 "quorumfs join $(on 1 "quorumfs token create --role read-write")"
on 1 "quorumfs cert issue --ca /etc/quorumfs/tls --name thief --role admin --out /srv/thief.pem"
in_background 4 writer "n=0; until [ -e /srv/stop ]; do echo \$((++n)); sleep 0.05; done >/mnt/quorumfs/count; echo \$n >/srv/last"
writer=$!

guide replace-the-ca "Create the new CA"
guide replace-the-ca "Let each member trust it"
on_other_members "Let each member trust it"
guide replace-the-ca "Let each other machine trust it"
guide replace-the-ca "Give each member new identities"
on_other_members "Give each member new identities"
guide replace-the-ca "Give each other machine a new identity"
on 1 "cat /etc/quorumfs/tls/ca.crt >>/srv/thief.pem; quorumfs kv put stolen yes --identity /srv/thief.pem"
guide replace-the-ca "Stop trusting the old CA"
on_other_members "Stop trusting the old CA"
guide replace-the-ca "Check the result"

on 4 "touch /srv/stop"
wait $writer
on 2 "seq $(on 4 "cat /srv/last") | cmp - /mnt/quorumfs/count"
refute on 1 "quorumfs kv put stolen again --identity /srv/thief.pem --timeout 3s"
expect 0 '^yes$' on 3 "cat /mnt/quorumfs/stolen"

say "the new CA renews identities and admits machines, and a machine can still be revoked"
on 2 "quorumfs cert renew /etc/quorumfs/tls/mount.pem"
on 5 "quorumfs join $(on 3 "quorumfs token create --role read-write"); cat /mnt/quorumfs/stolen"
on 1 "quorumfs cert revoke --name host4"
expect 3 revoked is_healthy 4
