#!/usr/bin/env bash
# Writes tests/fixtures/sites-0.14.0.tar.xz: the cluster `home` and its standby `vault`, each of one machine.
# usage: QFS=PROGRAM_OF_0.14.0 WORK=EMPTY_DIRECTORY TOP=$PWD $PWD/tests/real/old/make-sites-0.14.0.sh
#
#     db        has a schedule of its own, and the standby has taken three snapshots of it.
#     gone      had one too. It has been deleted, and only the standby has its snapshots.
#     web       has a service of two machines that should run. The machine that ran it was killed.
#     mail      has a stopped service.
#     closed    lost a file that had been closed since the snapshot `whole`.
#     plain     has the draft of a killed `undelete` of its `tree`, from the snapshot `whole`.
#     drafted   does not exist, but the draft of a killed clone of `many` does.
#     half      is unfinished, because its `restore --replace` from record/half.tar was killed.
# shellcheck source=tests/real/lib/pairs.sh
. "$TOP/tests/real/lib/pairs.sh"
# shellcheck source=tests/real/old/contender.sh
. "$TOP/tests/real/old/contender.sh"
export LC_ALL=C
use_fixture_sites
HOME_SITE=$SITES/home M=$SITES/home/mnt

# kill_when CONDITION ARGUMENT... runs quorumfs, and kills it as soon as the condition holds.
kill_when() {
    "$QFS" "${@:2}" --dir "$HOME_SITE" &
    until eval "$1" >/dev/null 2>&1; do kill -0 $!; done
    kill -9 $!
    exits_with 137 $!
}

site home init
site vault init --standby "$(token home)"
on home snapshot schedule --off
mkdir -p record tree/{1..30} "$M"/{plain,closed}
for n in {1..1500}; do echo "$n" >"tree/$((n % 30 + 1))/$n"; done
tar -C tree -cf tree.tar .

for volume in db gone; do
    on home volume create /$volume --no-scheduled-snapshots
    on home snapshot schedule --volume /$volume --every 1s --keep 100
done
for state in first second third; do
    echo $state | tee "$M/db/state" >"$M/gone/state"
    sleep 2
    copy home vault
done
on home volume delete --recursive --yes /gone

for volume in half many; do on home volume create /$volume; done
for path in half/tree many/tree plain/tree; do on home restore -q tree.tar --to /$path; done
echo secret >"$M/closed/file"
on home snapshot create whole
chmod 600 "$M/closed/file"
rm "$M/closed/file"
on home backup --path /half record/half.tar

contenders=()
for volume in web mail; do
    on home volume create /$volume --exclusive
    echo $volume >"$M/$volume/data"
    for host in first second; do
        contend "$HOME_SITE" $volume $host
        contenders+=($!)
        until_ok 60 service_shows "$HOME_SITE" $volume $host
    done
    until_ok 60 service_shows "$HOME_SITE" $volume running
done
on home service stop mail
copy home vault

mv "$M/half/tree" "$M/half/newer"
kill_when "test -e $M/half/tree/1" restore --replace --to /half record/half.tar
kill_when "ls -d $M/.*drafted*/tree/1" volume clone /many /drafted
rm -r "$M/plain/tree"
kill_when "ls -d $M/plain/.unfinished*/1" undelete --from whole /plain/tree

(cd tree && find . -type f | sort | xargs sha256sum) >record/tree
for snapshot in "$SITES"/vault/mnt/latest/db/.snapshots/*; do echo "${snapshot##*/} $(cat "$snapshot/state")"; done >record/db
on vault snapshot list --json >record/vault-snapshots.json
on home service list --json >record/services.json
kill -9 "${contenders[@]}"
for mount in runtime-*/mount.pid; do [ ! -s "$mount" ] || kill_for_good "$(<"$mount")" || true; done
date +%s >written
halt home
halt vault
find home/n1 vault/n1 -type f -exec fallocate --dig-holes {} \;
tar -cSJf "$TOP/tests/fixtures/sites-0.14.0.tar.xz" --exclude '*/log/*' --exclude '*.pid' --exclude lock --exclude '*.sock' \
    record written home vault
