#!/usr/bin/env bash
# limit: 300
# `status`, the mail and the page give the same remedy for a machine's own problems, and it works as printed.
# shellcheck source=tests/real/lib/addresses.sh
. "$TOP/tests/real/lib/addresses.sh"
# shellcheck source=tests/real/lib/remedy.sh
. "$TOP/tests/real/lib/remedy.sh"
command -v curl >/dev/null || skip "curl is not installed"
C=$WORK/m1
q init --dir m1 --address 10.1.0.1 --http 127.0.0.1:7180 --mount-options norestart >/dev/null
echo text >m1/mnt/file
echo NOTIFY=cat >node.conf

mail_agrees() {
    q notify -C "$C" --config node.conf --state state --test >mail
    grep -Fx -- "$remedy" mail
    refute grep -E "recover|Start the" mail
}
page_has_remedy() { curl -s --noproxy '*' -m 20 http://127.0.0.1:7180/status.json | grep -F -- "${remedy#*): }"; }
all_agree() {
    mail_agrees
    until_ok 30 page_has_remedy
}
paste_remedy() { PATH=$(dirname "$QFS"):$PATH sh -c "$(cut -d'`' -f2 <<<"$remedy")"; }

say "a frozen mount is not dead, and blocks no check"
healthy
kill -STOP "$(cat m1/mnt.pid)"
healthy

say "the machine's mount dies"
kill -KILL "$(cat m1/mnt.pid)"
advises mount-dead "quorumfs up"
expect 1 "m1/mnt has stopped" q status --check -C "$C"
all_agree
follow up
resolved mount-dead
expect 0 text cat m1/mnt/file

say "the machine's mount is gone, so its directory takes writes"
umount m1/mnt
advises mount-missing "quorumfs up"
healthy
all_agree
follow up
resolved mount-missing

say "only the mount's identity is revoked, twice"
for state in running stopped; do
    q cert revoke m1/tls/mount.pem -C "$C"
    if [ $state = stopped ]; then
        halt m1
        expect 1 "so it was not mounted" q up --dir m1
    fi
    advises mount-revoked "cert issue"
    all_agree
    paste_remedy
    if [ $state = stopped ]; then q up --dir m1; else kill -HUP "$(cat m1/mnt.pid)"; fi
    resolved mount-revoked
    touch "m1/mnt/$state"
done

say "another mount dies, and comes back read-only"
mkdir "it's here"
q mount -o ro,norestart --pidfile "$WORK/other.pid" "$C" "it's here"
kill -KILL "$(cat other.pid)"
advises manual-mount-dead "quorumfs mount"
healthy
follow mount
resolved manual-mount-dead
expect 1 Read-only touch "it's here/file"
expect 1 "unmount it first" q mount "$C" "it's here"
eval "${said##*first: }"

say "a mount from fstab dies"
export LIBMOUNT_FSTAB=$WORK/fstab
overlay /usr/sbin
ln -sf "$QFS" /usr/sbin/mount.quorumfs
mkdir "in fstab"
printf '%s\n' "$C $WORK/in\\040fstab quorumfs ro,norestart 0 0" >fstab
q mount -o norestart --pidfile "$WORK/other.pid" "$C" "in fstab"
kill -KILL "$(cat other.pid)"
advises mount-dead "umount -l"
paste_remedy
resolved mount-dead
expect 0 text cat "in fstab/file"
expect 1 Read-only touch "in fstab/file"
umount "in fstab"
advises mount-missing "in fstab"
paste_remedy
resolved mount-missing
umount "in fstab"
sed -i s/norestart/noauto/ fstab
resolved mount-missing

say "a running node loses its address"
ip address del 10.1.0.1/32 dev lo
advises address-lost NEW_ADDRESS
all_agree
remedy=${remedy/NEW_ADDRESS/10.1.0.2}
follow address
resolved address-lost

say "a machine is revoked"
as_host reader join "$(q token create -C m1 --role read-only)" --dir reader
q cert revoke --name reader -C m1
C=$WORK/reader
advises identity-revoked "quorumfs leave"
mail_agrees
expect 0 "token create --role read-only$" follow leave
q join "$(q token create -C m1 --role read-only)" --dir reader
resolved identity-revoked
