#!/usr/bin/env bash
# limit: 300
# writeback: yes
# A quota charges the user who has caused the use, root's copies keep their owners, and no report reveals a private name.
# shellcheck disable=SC2016 # The users' shells expand them.
# shellcheck source=tests/real/lib/cluster.sh
. "$TOP/tests/real/lib/cluster.sh"
# shellcheck source=tests/real/lib/quotas.sh
. "$TOP/tests/real/lib/quotas.sh"
for program in rsync setfacl; do command -v $program >/dev/null || skip "this case needs $program"; done
make_cluster node
install "$QFS" quorumfs
chmod a+rx "$WORK" "$WORK/.."
q snapshot schedule -C "$C" --off
make_homes
cd "$M"
install -d -m 1777 shared
quota set --default --size 10M --files 40

say "links count for the owner of their directory, and a shared one takes no more than the user's own"
ann sh -ec 'umask 0; mkdir shared/project; cd shared/project; touch $(seq 10)'
for day in 1 2 3; do bob cp -al shared/project bob/day$day; done
expect 1 'quota exceeded' bob cp -al shared/project bob/day4
expect 0 '^12 40$' echo "$(listed user $ANN files) $(listed user $BOB files)"
bob rm -r bob/day[234]
expect 1 'quota exceeded' bob bash -ec 'for i in {1..100}; do ln bob/day1/1 shared/link$i; done'
ann ln shared/project/2 shared/anns
matches_walk
rm -r shared/* bob/*

say "the name lost+found grants nothing"
bob mkdir bob/lost+found
expect 1 'quota exceeded' fill bob bob/lost+found/large 11
expect 1 'quota exceeded' bob touch bob/lost+found/{1..50}
expect 1 'quota exceeded' q kv -C "$C" put bob/lost+found/key value
rm -r bob/*

say "root's copies keep owners, attributes and links beyond the limit"
describe() (
    cd "$1"
    find . -printf '%p %m %U %G %n\n' | sort
    find . -print0 | sort -z | xargs -0 getfattr -h -d -m -
)
ann mkdir ann/data
for n in 1 2 3; do fill ann ann/data/$n 3; done
ann sh -ec "cd ann/data; ln 1 twin; setfacl -m u:$BOB:r 2; setfattr -n user.note -v x 3; touch \$(seq 10 30)"
describe ann/data >"$WORK/wanted"
rsync -aHAX ann/data/ ann/rsync
mkdir ann/tar
tar --acls --xattrs -C ann/data -c . | tar --acls --xattrs -C ann/tar -x
manual_example VOLUMES "A quota for an existing directory" | sed "s|/mnt/quorumfs|$M/ann|g; s|^quorumfs|q|" >"$WORK/recipe"
# shellcheck source=/dev/null
. "$WORK/recipe"
for copy in rsync tar data; do describe ann/$copy | diff "$WORK/wanted" -; done
expect 1 'quota exceeded' ann touch ann/more
matches_walk
ann rm -r ann/{rsync,tar} ann/data/*

say "also in set-group-ID directories of a group that is at its limit"
install -d -m 2775 -o $ANN -g $LAB shared/lab shared/lab/{data,data/sub}
ann sh -ec 'umask 002; cd shared/lab/data; seq 9999 | tee file >sub/file; ln -s file symlink'
quota set --group $LAB --size 1K --files 1
(
    cd shared/lab
    cp -a data cp
    rsync -a data/ rsync
    mkdir tar
    tar -C data -c . | tar -C tar -x
    for copy in cp rsync tar; do
        diff <(describe data) <(describe $copy)
        diff -r data $copy
    done
    install -m 664 /dev/null roots
    expect 1 'quota exceeded' fill ann roots 1
    expect 1 'quota exceeded' ann touch more
)
quota unset --group $LAB
rm -r shared/lab

say "no report shows Bob a name in Ann's home"
q volume create "$M/shared/v"
install -d -m 755 -o $ANN shared/v/sub
chown $ANN shared/v
ann sh -ec 'echo text >shared/v/file'
q snapshot create -C "$C" before
expect 0 'volume /shared/v$' bob "$WORK/quorumfs" quota shared/v/sub
exec 7<shared/v/sub 8<shared/v/file
ann sh -ec 'mkdir ann/secret; mv shared/v ann/secret; mv ann/secret/v/file ann/secret/v/secret-file'
q snapshot create -C "$C" after
ann flock ann/secret/v/secret-file sh -c 'touch ann/locked; while [ -e ann/locked ]; do sleep 0.1; done' &
locker=$!
until_ok 30 test -e ann/locked
bob sh -c 'touch bob/reading; while [ -e bob/reading ]; do stat -L /proc/self/fd/8 >/dev/null; python3 -Bc "import os; os.pread(8, 1, 0)"; done' &
reader=$!
until_ok 30 test -e bob/reading
hides() {
    bob "$@" >"$WORK/said" 2>&1 || true
    [ -s "$WORK/said" ] || die "no output from $*"
    refute grep -a secret "$WORK/said"
}
for path in "$M" "$M/ann" "$M"/.snapshots/{before/shared/v,after/ann}; do
    for command in quota du "undelete --list"; do
        # shellcheck disable=SC2086 # The command may have an option.
        hides "$WORK/quorumfs" $command "$path"
    done
    hides getfattr --only-values -n system.quorumfs.quota "$path"
done
hides "$WORK/quorumfs" quota /proc/self/fd/7
hides "$WORK/quorumfs" locks -C "$C"
expect 0 secret-file q locks -C "$C"
is_seen() { bob getfattr --only-values -n system.quorumfs.activity . | grep -q "\"inode\":$(stat -c %i ann/secret/v/secret-file)"; }
until_ok 30 is_seen
hides "$WORK/quorumfs" top --once "$M"
rm ann/locked bob/reading
wait $locker $reader

say "a user who may list the way to a volume, or has typed it, gets its name"
expect 0 'volume /ann/secret/v$' ann "$WORK/quorumfs" quota ann/secret/v/sub
setfacl -m u:$BOB:x ann
hides getfattr --only-values -n system.quorumfs.quota /proc/self/fd/7
expect 0 'volume /ann/secret/v$' bob "$WORK/quorumfs" quota ann/secret/v/sub
setfacl -m u:$BOB:rx ann
expect 0 secret grep -ao secret <(bob getfattr --only-values -n system.quorumfs.quota /proc/self/fd/7)
exec 7<&- 8<&-
