#!/usr/bin/env bash
# tier: gate
# A volume that a scheduled snapshot omits is never taken for saved or for deleted: not by a backup, not by the restore of
# a chain of increments, and not by the reports.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
# shellcheck source=tests/real/lib/admin.sh
. "$TOP/tests/real/lib/admin.sh"
up --nodes 1 >/dev/null
cd "$WORK"
export QUORUMFS_CLUSTER=$D
# scheduled prints the name of a scheduled snapshot of the present state.
scheduled() {
    echo $RANDOM$RANDOM >"$M/stamp"
    q snapshot schedule --every 1s --keep 99 >/dev/null
    until_ok 30 sh -c "grep -qsxf $M/stamp $M/.snapshots/every-*/stamp"
    q snapshot schedule --off >/dev/null
    basename "$(dirname "$(grep -slxf "$M/stamp" "$M"/.snapshots/every-*/stamp | head -1)")"
}
files() { (cd "$M/$1" && grep -r . | sort | xargs); }

q volume create /t/db --no-scheduled-snapshots
mkdir -p "$M/t/db/sub/deep"
echo 1 | tee "$M"/t/{letter,db/{table,sub/deep/old}}
q snapshot create full
q backup --path /t --snapshot full full.tar
q backup --path /t/db --snapshot full db-full.tar
echo 2 | tee "$M"/t/{letter,db/{table,new}}
rm -r "$M/t/db/sub"
night=$(scheduled)

say "a backup that lacks the volume names it, and lists none of its files as removed"
expect 7 "volume 'db' is empty" q backup -q --path /t --snapshot "$night" --since full night.tar
expect 0 '^fletter$' xargs -0 < <(tar -xOf night.tar .quorumfs-removed)
expect 7 "volume 'db' is empty" q backup -q --verify night.tar
expect 7 "volume 'db' is empty" q backup -q --path /t --snapshot "$night" alone.tar
expect 7 "'/alone/db' is empty" q restore -q --to /alone - < <(cat alone.tar)
expect 7 "volume '.' is empty" q backup -q --path /t/db --snapshot "$night" --since full db-night.tar

say "a restore keeps the files of the earlier archive"
expect 7 "'/kept/db' has the files of an earlier archive" q restore -q --to /kept full.tar night.tar
expect 0 '^db/sub/deep/old:1 db/table:1 letter:2$' files kept
expect 7 "'/top' has the files" q restore -q --to /top db-full.tar db-night.tar
expect 0 '^sub/deep/old:1 table:1$' files top

second=$(scheduled)
expect 7 "volume 'db' is empty" q backup -q --path /t --snapshot "$second" --since "$night" second.tar
expect 7 "'/twice/db' has the files" q restore -q --to /twice full.tar night.tar second.tar
expect 0 '^db/sub/deep/old:1 db/table:1 letter:2$' files twice

say "also if the increments are from 0.12.0, which listed them as removed"
mkdir old
tar -xf "$TOP/tests/fixtures/backup-0.12.0-omitted.tar.zst" -C old
expect 0 'fdb/table' xargs -0 < <(tar -xOf old/night.tar .quorumfs-removed)
expect 7 "'/old/db' has the files" q restore -q --to /old old/{full,night}.tar
expect 0 '^db/sub/deep/old:1 db/table:1 letter:2$' files old
q restore -q --to /old-whole old/{full,night,later}.tar
expect 0 '^db/new:2 db/table:2 letter:2$' files old-whole

say "the reports"
expect 0 "^$night .* omits .*/t/db" q snapshot list
refute grep '^full .*omits' <<<"$said"
expect 0 '^\["/t/db"\]$' jq -c ".snapshots[] | select(.name == \"$night\") | [.omitted_volumes[].path | select(. == \"/t/db\")]" \
    < <(q snapshot list --json)
for path in /t /t/db /t/db/sub /t/db/table; do
    expect 0 "omit the files of the volume /t/db" q snapshot diff full "$night" --path $path
    refute grep '^D' <<<"$said"
done
expect 0 "omit the files of the volume /t/db" q undelete --list /t/db
expect 0 '^SNAPSHOT full$' xargs < <(q undelete --list /t/db 2>/dev/null | awk '{print $NF}')

say "undelete and a rollback fail if they pass over the volume, whatever it still has"
rm "$M/t/letter"
expect 7 "'/t/db' stays as it is" q undelete --from "$night" /t
expect 7 "'/copy/db' is empty" q undelete --from "$night" --to /copy /t
mkdir "$M/t/padding"
touch "$M"/t/padding/{1..20} # Only a larger tree is compared by its history.
q snapshot create manual
padded=$(scheduled)
rm "$M"/t/{letter,db/table}
expect 7 "'/t/db' stays as it is" q undelete --from "$padded" /t
expect 7 "'/t/db' stays as it is" q undelete --replace --from "$padded" /t
rm "$M"/t/{letter,db/*}
expect 7 "'/t/db' is empty.*name a manual snapshot" q undelete --from "$padded" /t
expect 7 "'/t/db' is empty" q undelete --replace --from "$padded" /t
expect 0 ' manual$' q undelete --list /t/db
q undelete --from manual /t
expect 0 '^db/new:2 db/table:2 letter:2$' files t
rm -r "$M/t/padding"

say "a later archive that has the volume replaces those files"
q snapshot create later
q backup -q --path /t --snapshot later --since "$night" later.tar
q restore -q --to /whole full.tar night.tar later.tar
diff -r "$M/t" "$M/whole"
q backup -q --path /t/db --snapshot later --since "$night" db-later.tar
q restore -q --to /whole-top db-full.tar db-night.tar db-later.tar
diff -r "$M/t/db" "$M/whole-top"

say "the files of a volume that has been renamed are set aside"
mv "$M"/t/{db,moved}
moved=$(scheduled)
expect 7 "volume 'moved' is empty" q backup -q --path /t --snapshot "$moved" --since later moved.tar
expect 7 "its earlier files are in 'kept-volume-" q restore -q --to /aside full.tar night.tar later.tar moved.tar
diff -r "$M/t/moved" "$M"/aside/kept-volume-*
expect 0 '^D db/$' q snapshot diff later "$moved" --path /t
refute grep '^D db/.' <<<"$said"

say "those of a volume that has been deleted are removed"
rm "$M"/t/moved/*
q volume delete /t/moved
q volume create /t/db --no-scheduled-snapshots
deleted=$(scheduled)
expect 7 "volume 'db' is empty" q backup -q --path /t --snapshot "$deleted" --since "$night" deleted.tar
expect 7 "'/deleted/db' is empty" q restore -q --to /deleted full.tar night.tar deleted.tar
expect 0 '^letter:2$' files deleted

say "an increment that has to scan both trees, because a hard link has moved, lists no omitted file either"
mkdir "$M/t/dir"
ln "$M/t/letter" "$M/t/dir/link"
echo 3 >"$M/t/db/table"
q snapshot create linked
mv "$M"/t/{dir,renamed}
expect 7 "volume 'db' is empty" q backup -q --path /t --snapshot "$(scheduled)" --since linked scanned.tar
expect 0 '^fletter fdir/link ddir$' xargs -0 < <(tar -xOf scanned.tar .quorumfs-removed)
