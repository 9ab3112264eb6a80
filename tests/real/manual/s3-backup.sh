#!/usr/bin/env bash
# limit: 400
# The nightly script of docs/guides/backups.md puts an encrypted snapshot into a bucket, also after a failed or killed night. Its
# recipe for restoring gives a new cluster that tree.
# shellcheck source=tests/real/lib/s3.sh
. "$TOP/tests/real/lib/s3.sh"
installed restic
HOSTS=4
power_on_with_package
form_cluster --writeback
mkdir -p provider/backups
example() { manual_example guides/backups "$1" | sed "s|/root/|$WORK/|; s|https://s3.example.com|$ENDPOINT|"; }
example "Backing up to a bucket" >restic.env
example "Every night" | install /dev/stdin nightly
export -f listing
tree() { on "$1" 'listing /mnt/quorumfs; cd /mnt/quorumfs; find . -mindepth 1 -printf "%p %U:%G\n" | sort; getfattr -d -m "^(user|system)" ann/*'; }
with_restic() { on 1 ". $WORK/restic.env; $1"; }
is_clean() {
    refute on 1 "findmnt /mnt/nightly"
    refute on 1 "test -e /mnt/quorumfs/.snapshots/restic"
}

on 2 'cd /mnt/quorumfs; quorumfs volume create /ann --size 1G; quorumfs volume create /cache --no-snapshots
    cd ann; head -c 3M /dev/urandom >photo; ln photo link; ln -s photo symlink; echo confidential-words >private-name; echo old >deleted
    setfacl -m u:1234:r photo; setfattr -n user.origin -v camera photo; chown -R 54321:54321 .'
serve_s3 1 "$WORK/provider"
with_restic "restic init"
back_up_laptop() { with_restic "echo notes | restic backup --quiet --stdin --host laptop $*"; }
for hour in 10 11; do back_up_laptop "--time '2020-01-01 $hour:00:00'"; done

say "the first night prints nothing, and the provider sees neither names nor contents"
expect 0 '' on 1 "$WORK/nightly"
[ -z "$said" ] || die "cron would mail: $said"
is_clean
(($(du -sk provider | cut -f1) > 3000)) || die "the bucket lacks the data"
refute grep -rq -e confidential-words -e private-name provider

say "the backups of another computer in that repository are kept"
expect 0 '^2 snapshots' with_restic "restic snapshots --host laptop"

say "a night without the bucket fails, and leaves no snapshot"
mv provider/backups away
sleep 1 # The server caches its directories for that long.
expect 1 'config file' on 1 "$WORK/nightly"
is_clean
mv away provider/backups
sleep 1

say "a second run leaves a running one alone, and a killed one does not block the next"
mkdir slow
printf '#!/bin/sh\ntouch %s/started; exec sleep 1000\n' "$WORK" | install /dev/stdin slow/restic
in_background 1 killed "echo \$\$ >$WORK/killed; PATH=$WORK/slow:\$PATH exec setsid $WORK/nightly"
until_ok 60 test -e started
expect 1 'still running' on 1 "$WORK/nightly"
on 1 "test -e /mnt/nightly/ann/photo"
kill -9 -- "-$(<killed)"
until_ok 30 on 1 "flock --nonblock /run/quorumfs-restic.lock true"
on 1 "findmnt /mnt/nightly; test -e /mnt/quorumfs/.snapshots/restic"

say "that night reads only the changed file and the settings, and not what is written after its snapshot"
on 2 'cd /mnt/quorumfs/ann; echo more >>private-name; rm deleted'
tree 2 >expected
on 2 'echo scratch >/mnt/quorumfs/cache/scratch'
cat >slow/restic <<S
#!/bin/sh
[ "\$1" = backup ] || exec $(command -v restic) "\$@"
echo late >/mnt/quorumfs/late
exec $(command -v restic) "\$@" --quiet=false
S
expect 0 'Files: +0 new, +2 changed, +2 unmodified' on 1 "PATH=$WORK/slow:\$PATH $WORK/nightly"
is_clean
with_restic "restic check --read-data"

say "all three machines are lost, and a new cluster gets the files, and not the later backup of the laptop"
back_up_laptop
for n in 1 2 3; do lose_machine $n; done
on 4 "quorumfs init --writeback"
serve_s3 4 "$WORK/provider"
on 4 "$(example "Restoring into a new cluster")"
tree 4 >restored
# The scratch file has changed the time of its directory.
diff -I '^d ./cache ' expected restored
expect 0 ' 1.0G ' on 4 "df -h /mnt/quorumfs/ann"
