#!/usr/bin/env bash
# limit: 300
# tier: gate
# Only a whole archive of the volume itself replaces its files, and the directories that it has keep their inodes.
# A backup says when it is not whole.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
up --nodes 1 >/dev/null
cd "$WORK"
export QUORUMFS_CLUSTER=$C
q snapshot schedule --off
quorumfs() { q "$@"; }
replace() { q restore -q --replace --to /db "$@"; }
piped() { replace - "${@:2}" < <(cat "$1"); }
files() { (cd "$M$1" && grep -r . | sort | xargs); }
is_unfinished() { q volume list "$1" --json | grep '"unfinished": true' >/dev/null; }
snapshots() { q snapshot list --volume /db --json | jq '.snapshots | length'; }
# refuses PATTERN COMMAND... requires that nothing has changed.
refuses() {
    local before
    before=$(listing "$M/db"; snapshots)
    expect 1 "$@"
    [ "$(listing "$M/db"; snapshots)" = "$before" ] || die "'${*:2}' has changed the volume"
    refute is_unfinished /db
}
# gives FILES COMMAND... requires that /db gets exactly these files.
gives() {
    echo surplus >"$M/db/surplus"
    expect 0 '' "${@:2}"
    [ "$(files /db)" = "$1" ] || die "'${*:2}' has given: $(files /db)"
}
mkdir old
tar -xf "$TOP/tests/fixtures/backup-0.14.0.tar.zst" -C old

say "an archive of another path needs --force"
for volume in db other first; do
    q volume create /$volume
    mkdir "$M/$volume/dir"
    echo $volume >"$M/$volume/dir/file"
    q backup -q --path /$volume $volume.tar
done
q backup -q --path /db/dir dir.tar
q snapshot create all
for how in replace piped; do
    refuses "a backup of '/other', not of '/db'; add --force" $how other.tar
    refuses "a backup of '/db/dir'" $how dir.tar
    gives dir/file:other $how other.tar --force
    gives dir/file:db $how db.tar
done
for path in db "$M/db/" "$M/.snapshots/all/db"; do
    q backup -q --path "$path" spelled.tar
    gives dir/file:db replace spelled.tar
done

say "a volume stays the same when it is renamed, or is created again"
mv "$M/db" "$M/aside"
q restore -q --replace --to /aside db.tar
q backup -q --path /aside --snapshot all aside.tar
mv "$M/first" "$M/db"
gives dir/file:first replace first.tar
gives dir/file:db replace db.tar
refuses "a backup of '/aside'" replace aside.tar
refuses 'this volume under another path.*--force' q volume rollback /db all
gives dir/file:db q volume rollback /db all --force
q volume rollback /aside all
gives tables/orders:later replace old/db.tar old/later.tar

say "a tar archive must not have the volume's own name in front"
mkdir -p srv/db/dir srv/dbx
echo tar | tee srv/db/dir/file >srv/dbx/db
tar -C srv -cf leading.tar db
tar -cf deep.tar srv/db/dir/file
for how in replace piped; do refuses "into '/db/db'.*--force" $how leading.tar; done
refuses "into '/db/srv/db'" replace deep.tar
gives db/dir/file:tar replace leading.tar --force
gives db/dir/file:tar replace leading.tar
gives dir/file:tar replace <(tar -C srv/db -c .)
gives dir/file:tar replace <(tar -C srv/db -c dir)
gives db:tar replace <(tar -C srv/dbx -c db)
gives dbx/db:tar replace <(tar -C srv -c dbx)

say "an increment or a later part of GNU tar is not whole"
mkdir -p tree/sub
for format in gnu oldgnu posix; do
    rm -f state tree/sub/new
    echo N >tree/sub/Name
    touch -d yesterday tree/sub/Name
    sleep 0.05 # GNU tar compares the ctime with its start, and the clock of files is coarse.
    tar -C tree -H $format -g state -cf full.tar .
    echo new >tree/sub/new
    tar -C tree -H $format -g state -czf increment.tgz .
    for how in replace piped; do gives sub/Name:N $how full.tar; done
    for option in -q --force --no-undo; do refuses 'an increment of GNU tar' replace increment.tgz $option; done
    expect 1 'an increment of GNU tar' piped increment.tgz
    eval "$(sed -n 's/.*to undo it: //p' <<<"$said")"
    [ "$(files /db)" = sub/Name:N ] || die "the pipe has lost a file"
    q restore -q --to /changes-$format increment.tgz
    head -c 25k /dev/zero >large
    for label in '' --label=night; do
        tar -H $format $label -M -L 20 -f one.tar -f two.tar -c large -C tree . </dev/null
        refuses '' replace one.tar
        for how in replace piped; do refuses 'a later part' $how two.tar; done
        expect 1 'a later part' q restore --to /part two.tar
    done
    tar -H $format -M -L 1000 -f single.tar -c -C tree . </dev/null
    gives 'sub/Name:N sub/new:new' replace single.tar
done

say "a snapshot lacks the files of a volume with --no-snapshots"
q volume create /cache --no-snapshots
q backup -q --path /cache nothing.tar
echo cached >"$M/cache/file"
q snapshot create cached
expect 1 "no snapshot has the files of the volume '/cache'" q backup --snapshot cached --path /cache none.tar
refute test -e none.tar
expect 0 "'cache' is empty" q backup --snapshot cached cluster.tar
q backup -q --path /cache cache.tar
for option in -q --force; do expect 1 'lacks the files' q restore --replace --no-undo --to /cache old/empty.tar $option; done
refuses 'lacks the files' piped old/empty.tar
for row in old/live.tar=file:first cache.tar=file:cached nothing.tar=; do
    q restore -q --replace --no-undo --to /cache "${row%=*}"
    [ "$(files /cache)" = "${row#*=}" ] || die "${row%=*} has given: $(files /cache)"
done

say "a backup of an unfinished volume says so, and replaces nothing"
for n in 1 2 3 4; do head -c 200k /dev/urandom >"$M/db/sub/$n"; done
q backup -q --path /db good.tar
q snapshot create good
listing "$M/db" >good
is_half_restored() { [ ! -e "$M/db/sub/4" ] && [ -e "$M/db/sub/1" ]; }
break_off() { expect 1 incomplete replace - < <(head -c 600k good.tar; until_ok 20 is_half_restored); }
break_off
q snapshot create half
for source in '' '--snapshot half'; do
    for path in / /db/sub /db; do
        # shellcheck disable=SC2086 # The source has two words.
        expect 7 "volume 'db[/sub]*' is unfinished" q backup -q $source --path $path half.tar
        expect 7 'is unfinished' q backup -q --verify half.tar
    done
done
for words in '--path /other' '--path /other/dir' '--snapshot good' '--snapshot good --path /db' '--snapshot good --path /db/sub'; do
    # shellcheck disable=SC2086
    q backup -q $words whole.tar
    q backup -q --verify whole.tar
done

say "its undo takes no snapshot, unless somebody has written since"
count=$(snapshots)
break_off
eval "$(sed -n 's/.*to undo it: //p' <<<"$said")"
listing "$M/db" | diff good -
[ "$(snapshots)" = "$count" ] || die "a snapshot keeps the files of the failed restore"
for change in 'echo mine >sub/mine' 'echo x | dd of=sub/1 conv=notrunc' 'cp -p ../other/dir/file sub' 'chmod 600 sub/1'; do
    break_off
    (cd "$M/db" && eval "$change")
    listing "$M/db" >changed
    eval "$(sed -n 's/.*to undo it: //p' <<<"$said")" >undone
    listing "$M/db/.snapshots/$(sed -n "s/^saved .* '\(.*\)'$/\1/p" undone | grep .)" | diff changed -
done
listing "$M/db" | diff good -
for archive in half.tar old/half.tar; do
    for how in replace piped; do refuses 'while the volume was unfinished' $how $archive --force; done
done
refuses 'was unfinished in that snapshot' q volume rollback /db half
expect 7 'is unfinished' q restore --to /copy half.tar
is_unfinished /copy
q restore -q --replace --force --to /copy good.tar
q backup -q whole.tar

say "a backup leaves out drafts, and keeps what only resembles one"
draft=$M/top/.unfinished-undelete.0123456789abcdef.1f
mkdir -p "$draft/empty" "$M"/top/.unfinished-{clone.plain,undelete.notes-on-what-went-wrong}
echo 1 | tee "$draft/part" "$M"/top/.unfinished-{clone.plain,undelete.notes-on-what-went-wrong}/kept
ln "$draft/part" "$M/top/linked"
expect 7 '' q restore -q --to /top/.unfinished-clone.new half.tar
q snapshot create drafts
q backup -q --path /top --snapshot drafts drafts.tar
refute grep -e 0123456789abcdef -e clone.new <(tar -tf drafts.tar)
rm -r "$draft"
q volume delete --recursive --yes /top/.unfinished-clone.new
q snapshot create tidy
q backup -q --path /top --snapshot tidy --since drafts tidy.tar
q restore -q --to /top2 drafts.tar tidy.tar
diff <(listing "$M/top") <(listing "$M/top2")

say "a volume that a backup omits stays unfinished"
q volume create /t/base --no-scheduled-snapshots
echo 1 | tee "$M/t/base/table" >"$M/t/letter"
q snapshot create manual
q snapshot schedule --daily 1
until_ok 20 sh -c "ls $M/.snapshots | grep daily"
night=$(basename "$M"/.snapshots/daily*)
q backup -q --snapshot manual --path /t manual.tar
q backup -q --snapshot manual --path /t/base base.tar
expect 7 '' q backup -q --snapshot "$night" --path /t night.tar
expect 7 '' q backup -q --snapshot "$night" --path /t/base night-base.tar
expect 7 '' q backup -q --snapshot "$night" --since manual --path /t since.tar
expect 7 'is empty' q restore --to /u night.tar
expect 7 'is empty' q restore --to /v night-base.tar
expect 7 'an earlier archive' q restore --to /w manual.tar since.tar
[ "$(files /u)" = letter:1 ] || die "the rest of the tree is missing"
for volume in /u/base /v; do expect 1 'omits its files; restore one that has them with --replace' q volume release $volume; done
refute is_unfinished /w/base
q restore -q --replace --force --to /u/base base.tar
refute is_unfinished /u/base

say "so does an exclusive one with --no-snapshots, but not a cache"
q volume create /x/held --no-snapshots --exclusive
q volume create /x/idle --no-snapshots --exclusive
q volume create /x/cache --no-snapshots
touch "$M"/x/{held,cache}/file
q snapshot create caches
q backup -q --snapshot caches --path /x caches.tar
q backup -q --verify caches.tar
q backup -q --path /x live.tar
expect 7 "'held' is unfinished" q restore --to /y caches.tar
q restore -q --to /z live.tar
is_unfinished /y/held
for volume in /y/idle /y/cache /z; do refute is_unfinished $volume; done

say "directories keep their inodes, and get the attributes of the archive"
q volume create /site
mkdir -p "$M"/site/{www/deep,empty,early/sub} bound www
echo good | tee "$M"/site/{www/index,www/deep/page,early/sub/file} >"$M/site/plain"
q snapshot create one --volume /site
q backup -q --path /site --snapshot one one.tar
rm -r "$M/site/early"
mkdir "$M/site/late"
q snapshot create two --volume /site
q backup -q --path /site --snapshot two --since one two.tar
q backup -q --path /site site.tar
tar -C "$M/site" -H posix -cf foreign.tar .
(cd "$M/site" && find . -depth | tar -H posix --no-recursion -cf "$WORK/depth.tar" -T -)
listing "$M/site" >site
inodes() { stat -c %i "$M"/site/{www,www/deep,empty,late}; }
inodes >numbers
mount --bind "$M/site/www" bound
mount_at --pidfile "$WORK/www.pid" "$C:/site/www" www
for archives in site.tar '- <site.tar' '- < <(cat '{site,foreign,depth}'.tar)' depth.tar 'one.tar two.tar'; do
    rm "$M/site/plain"
    mkdir -p "$M"/site/{plain/in/the/way,www/surplus/below,early/other}
    echo broken | tee "$M"/site/{www/index,www/surplus/file,plain/in/file}
    chmod 700 "$M/site/www/deep"
    setfattr -n user.stale "$M/site/empty"
    chattr +i "$M"/site/www/{deep/page,deep,surplus}
    eval "q restore -q --replace --to /site $archives"
    listing "$M/site" | diff site -
    inodes | diff numbers -
    [ "$(cat bound/index www/index | xargs)" = "good good" ] || die "a mount has lost its directory"
    refute grep . <(getfattr -m - "$M/site/empty")
    touch -r "$M/site/www/deep"{,}
done
umount bound www

say "a directory that the archive only implies keeps none of its later rights"
(cd "$M/site" && find . -type f | tar -cf "$WORK/files.tar" -T -)
for archives in files.tar '- < <(cat files.tar)'; do
    chown 4321:4321 "$M"/site/www{,/deep}
    chmod 2777 "$M"/site/www{,/deep}
    setfacl -m u:4322:rwx,d:u:4322:rwx "$M"/site/www{,/deep}
    eval "q restore -q --replace --to /site $archives"
    [ "$(stat -c %i "$M"/site/www{,/deep})" = "$(head -2 numbers)" ] || die "a directory has a new inode"
    expect 0 '^0:0:755 0:0:755$' xargs -a <(stat -c %u:%g:%a "$M"/site/www{,/deep})
    refute grep 4322 <(getfacl -Rnp "$M/site")
    [ "$(files /site)" = "plain:good www/deep/page:good www/index:good" ] || die "the volume has: $(files /site)"
done

say "a directory with the name of the volume wraps nothing if it has neighbors"
q volume create /app
mkdir -p app/{app,config}
echo 1 | tee app/{app,config}/file >app/gemfile
tar -C app -cf app.tar app config gemfile
q restore -q --replace --to /app app.tar
diff -r app "$M/app"

say "surplus directories do not count toward the limit"
rm -r "$M"/site/*
mkdir "$M"/site/{1..7}
q volume set /site --files 8
q restore -q --replace --to /site site.tar
listing "$M/site" | diff site -
