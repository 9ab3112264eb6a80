#!/usr/bin/env bash
# A volume without scheduled snapshots is in manual snapshots and backups, and no rollback empties it. A relative path selects
# the cluster.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
# shellcheck source=tests/real/lib/admin.sh
. "$TOP/tests/real/lib/admin.sh"
# shellcheck source=tests/real/lib/quotas.sh
. "$TOP/tests/real/lib/quotas.sh"
isolate
up --nodes 1 >/dev/null
cd "$WORK"
mkdir bin view
ln -s "$QFS" bin/quorumfs
R=$(realpath --relative-to . "$M")
list() { q volume list "$1" --json | jq -c '.volumes[] | [.snapshots, .scheduled_snapshots]'; }
# scheduled KIND takes the first snapshot of that kind, and prints its name.
scheduled() {
    q snapshot schedule -C "$D" "--$1" 9 >/dev/null
    until_ok 30 sh -c "ls -d $M/.snapshots/$1-*"
    basename "$M/.snapshots/$1"-*
}
# warnings SNAPSHOT [DIRECTORY]
warnings() {
    q mount -o "snapshot=$1" "$D${2:+:$2}" view 2>&1
    umount view
}

say "options, from a relative path"
q volume create "$R/db" --no-scheduled-snapshots
q volume create "$R/cache" --no-snapshots
q volume create "$R/app"
expect 0 '^\[true,false\]$' list "$R/db"
expect 0 'db  \(no scheduled snapshots\)' q volume list "$R"
expect 2 'cannot be combined' q volume create "$R/both" --no-snapshots --no-scheduled-snapshots
expect 1 'cannot be changed' q volume set "$R/cache" --scheduled-snapshots
echo first >"$M/db/table"
echo first >"$M/app/page"
q snapshot create -C "$D" manual
daily=$(scheduled daily)
expect 0 '^first$' cat "$M/.snapshots/manual/db/table"
refute test -e "$M/.snapshots/$daily/db/table"

say "the mount of a snapshot names what it lacks"
[ -z "$(warnings manual)" ] || die "an empty volume is no loss"
echo scratch >"$M/cache/scratch"
expect 0 '/cache has files.*--no-snapshots' warnings manual
refute grep /db <<<"$said"
[ -z "$(warnings "$daily" /app)" ] || die "that mount reaches neither volume"

say "an omitted volume cannot be listed, so no copy takes it for empty"
q mount -o "snapshot=$daily" "$D" view 2>/dev/null
for old in "$M/.snapshots/$daily" view; do
    expect 2 'No data available' ls "$old/db"
    expect 2 'No data available' tar -cf night.tar -C "$old" .
    expect 23 'No data available' rsync -a --delete "$old/db/" "$M/db/"
    expect 23 'No data available' rsync -a --delete --exclude /cache "$old/" "$M/"
    expect 23 'No data available' rsync -a --delete-missing-args "$old/db/table" "$M/db/"
    expect 0 '^first$' cat "$M/db/table"
    tar -cf night.tar -C "$old" --exclude ./db .
    expect 0 '^$' ls "$old/cache"
done
umount view
expect 1 'omits a volume' q kv get "$M/.snapshots/$daily/db/table"
expect 4 'no such key' q kv get "$M/.snapshots/$daily/app/missing"
for prefix in "$daily/db/" manual manual/app/; do expect 1 'is in a snapshot' q kv list "$M/.snapshots/$prefix"; done
expect 0 app/page find "$M/.snapshots/manual/app/"
install "$QFS" program
chmod a+rx "$WORK" "$WORK/.."
install -d -o 2001 "$M/ann"
expect 7 "leaves out the volume" env -u QUORUMFS_CLUSTER setpriv --reuid 2001 --regid 2001 --clear-groups \
    ./program undelete --from "$daily" --to "$M/ann/db" "$M/db"
rm -r "$M/ann"

say "a rollback to a scheduled snapshot leaves the volume alone, and undelete prefers a manual one"
echo second | tee "$M/db/table" "$M/app/page"
expect 7 "/db' stays as it is, because it is a volume that this snapshot omits" q undelete --replace --from "$daily" "$M"
expect 0 '^second first$' xargs < <(cat "$M/db/table" "$M/app/page")
expect 1 'name a manual snapshot' q undelete --replace --from "$daily" "$M/db"
weekly=$(scheduled weekly)
rm "$M/db/table"
q undelete "$M/db"
expect 0 '^second$' cat "$M/db/table"
q undelete --replace --from manual "$M/db"
expect 0 '^first$' cat "$M/db/table"

say "so does a user without an identity, and no empty copy passes for a complete one"
chown -R $ANN "$M/db"
chmod 777 "$M"
q snapshot create -C "$D" owned
head -c 8M /dev/urandom >"$M/old"
q snapshot schedule -C "$D" --every 1d --keep 9 >/dev/null
until_ok 30 sh -c "ls -d $M/.snapshots/every-*"
every=$(basename "$M/.snapshots"/every-*)
chmod a+rx "$WORK" "$WORK/.." "$D"
own_undelete() { ann /proc/self/fd/9 undelete "$@" 9<"$QFS"; }
rm "$M/db/table"
expect 0 "from the snapshot 'owned'" own_undelete "$M/db"
expect 0 '^first$' cat "$M/db/table"
rm "$M/db/table"
expect 0 "from the snapshot 'owned'" own_undelete "$M/db/table"
expect 7 "copy' is empty, because" own_undelete --from "$every" --to "$M/copy" "$M/db"
touch "$M/copy/newer"
expect 7 "copy' stays as it is, because" own_undelete --from "$every" --to "$M/copy" "$M/db"
expect 0 "second' is empty, because snapshots" q undelete --from owned --to "$M/second" "$M/cache"
refute grep -e --replace <<<"$said"

say "df in the volume omits the space that scheduled snapshots would give up"
rm "$M/old"
available() { stat -f -c '%a * %S' "$1"; }
omits_space() { (($(available "$M/app") - $(available "$M/db") > 6000000)); }
until_ok 60 omits_space

say "a backup and its increments have the files and the option"
q snapshot create -C "$D" later
expect 7 "db' is empty in this backup, because scheduled" q backup --path "$R" --snapshot "$weekly" full.tar
q backup --path "$R" --snapshot later --since "$weekly" increment.tar
expect 0 '^restored' q restore --to "$R/chain" full.tar increment.tar
refute grep "is empty" <<<"$said"
q backup --path "$R/db" db.tar
q restore --to "$R/single" db.tar
for restored in chain/db single; do
    expect 0 '^first$' cat "$M/$restored/table"
    expect 0 '^\[true,false\]$' list "$R/$restored"
done
expect 0 'db/table' q snapshot diff "$weekly" later --path "$R"

say "a rollback that revives the volume restores the option"
q snapshot create -C "$D" revived
rm "$M/single/table"
q volume delete "$R/single"
q undelete --replace --from revived "$M/single"
expect 0 '^\[true,false\]$' list "$R/single"

say "a change of the option affects only later snapshots"
q volume set "$R/db" --scheduled-snapshots
q volume set "$R/app" --no-scheduled-snapshots
hourly=$(scheduled hourly)
expect 0 '^first first$' xargs < <(cat "$M/.snapshots/$hourly/db/table" "$M/.snapshots/$daily/app/page")
refute test -e "$M/.snapshots/$hourly/app/page"
refute test -e "$M/.snapshots/$daily/db/table"
