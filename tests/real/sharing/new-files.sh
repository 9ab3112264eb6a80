#!/usr/bin/env bash
# limit: 400
# release: 0.9.0
# Write-back mounts fill one directory together, beside a mount of 0.9.0 and through upgrades. Only the creations are
# synchronous, every mount sees each finished file, and a killed mount leaves a prefix of its last one.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
OLD=$("$TOP/tests/real/old/build.sh" 0.9.0)
up --nodes 1
ln -s "$OLD" quorumfs
mkdir old new "$M/out"
for mount in old new; do QFS=$WORK/quorumfs mount_at -o writeback --pidfile $mount.pid --log $mount.log "$D" $mount; done
ln -sf "$QFS" quorumfs
seq 20 >expected

write_lines() { for line in {1..20}; do echo "$line"; done; }
# write_files PREFIX COUNT ends early when the file "stop" exists.
write_files() {
    local i
    for ((i = 0; i < $2; i++)); do
        [ ! -e stop ] || break
        write_lines >"$1.$i"
    done
}
synchronous() { q stats --json new | jq '.. | .synchronous_changes? | numbers'; }

write_files old/out/old 1000000 &
rival=$!
for round in 1 2; do
    write_files new/out/upgrade$round 100 &
    until_ok 30 test -e old/out/upgrade$round.1
    q mount --upgrade new
    wait $!
done
[ "/proc/$(<new.pid)/exe" -ef "$QFS" ] || die "the old program is still running"

say "four processes write 200 files"
before=$(synchronous)
writers=()
for job in a b c d; do
    write_files new/out/$job 50 &
    writers+=($!)
done
for writer in "${writers[@]}"; do wait "$writer"; done
changes=$(($(synchronous) - before))
((changes > 0 && changes <= 300)) || die "$changes changes were synchronous"

say "the old mount reads and renames each file at once"
for n in {1..20}; do
    write_lines >new/out/prompt
    ((n % 2)) || cmp expected old/out/prompt
    mv old/out/prompt "old/out/moved.$n"
    refute test -e new/out/prompt
done

say "the mount is killed"
victim=$(<new.pid)
write_lines >new/out/.last
kill -KILL "$victim"
cmp --bytes "$(stat -c %s old/out/.last)" expected old/out/.last
touch stop
wait $rival
until_ok 30 grep -qvx "$victim" new.pid
for mount in old new "$M"; do
    [ "$(md5sum expected "$mount"/out/* | cut -c -32 | uniq | wc -l)" = 1 ] || die "$mount shows a wrong file"
done
