#!/usr/bin/env bash
# limit: 400
# No command deletes or replaces the files of a service that should run, although it is down and its volume is free.
# shellcheck source=tests/real/lib/managers.sh
. "$TOP/tests/real/lib/managers.sh"
power_on_with_package
form_cluster >/dev/null 2>&1
C=/etc/quorumfs
q() { on 3 "cd $WORK; quorumfs $(printf '%q ' "$@")"; }
install_units "$TOP/packaging"
printf '%s\n' '[Service]' 'ExecStart=sleep infinity' >units/shop.service
on 1 "mkdir /var/lib/shop; echo orders >/var/lib/shop/table"
start_manager 1
q volume create /apps/before
within_machine 1 "quorumfs service add shop shop --mountpoint /var/lib/shop --volume /apps/shop"
q volume create /apps/after
on 3 "touch /mnt/quorumfs/apps/{before,after}/file"
q snapshot create good
q backup -q --path /apps/shop shop.tar
within_machine 1 "echo invoices >>/var/lib/shop/table"
# The machine leaves as it does for a reboot.
within_machine 1 "systemctl stop quorumfs-volume@shop"
until_ok 30 on 3 "quorumfs volume list /apps/shop --json | grep '\"holder\": null'"

say "each command refuses"
for words in 'volume delete /apps/shop' 'volume delete --recursive --yes --force --no-undo /apps/shop' \
    'restore --replace --force --to /apps/shop shop.tar' 'volume rollback --force /apps/shop good' \
    'undelete --replace --from good /apps' 'undelete --replace --from good /apps/shop/table'; do
    read -ra words <<<"$words"
    expect 1 'has not been stopped; first run .quorumfs service stop /apps/shop' q "${words[@]}"
done
on 3 "grep -x invoices /mnt/quorumfs/apps/shop/table"

say "what leaves its files alone still works"
q snapshot create own --volume /apps/shop
q snapshot delete own --volume /apps/shop
q volume rollback --dry-run /apps/shop good
q volume clone /apps/shop /apps/clone
q restore -q --to /copy shop.tar
for volume in /apps/before /apps/after; do
    q volume rollback $volume good
    q restore -q --replace --force --to $volume shop.tar
    q volume delete --recursive --yes $volume
done

say "a stop frees the volume, and so does the removal of the last machine"
q service stop /apps/shop
q volume rollback /apps/shop good
q restore -q --replace --to /apps/shop shop.tar
within_machine 1 "systemctl start quorumfs-volume@shop"
until_ok 30 q service start shop
within_machine 1 "quorumfs service remove shop"
q volume delete --recursive --yes /apps/shop
