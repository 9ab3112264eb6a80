#!/usr/bin/env bash
# limit: 600
# release: 0.14.0
# writeback: yes
# Two mounts of 0.14.0 write to one mapped database while they and the nodes are upgraded one at a time. One mount comes
# before the nodes and one after them, so both mixtures of releases occur.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
/usr/bin/python3 -c 'import bsddb3, tdb' || skip "python3-bsddb3 or python3-tdb is not installed"
OLD=$("$TOP/tests/real/old/build.sh" 0.14.0)
C=$(for n in 1 2 3; do echo "$n=$(addr $n)"; done | paste -sd,)
cd "$WORK" || exit

# database LIBRARY MOUNT ARGUMENT...
database() { /usr/bin/python3 "$TOP/tests/real/locks/mapped_libraries.py" "$1" "$2/$1" "${@:3}"; }
has_lines() { (($(wc -l <"$1") >= $2)); }
all_progress() { for file in *.done; do until_ok 60 has_lines "$file" $(($(wc -l <"$file") + 10)); done; }
has_level() { [ "$(field "$1" format_level)" = "$2" ]; }
upgrade_mount() {
    say "the mount $1 is upgraded"
    q mount --upgrade "$1"
    [ "/proc/$(<"$1.pid")/exe" -ef "$QFS" ] || die "the old program is still running"
    all_progress
}

for n in 1 2 3; do QFS=$OLD node $n --cluster "$C" --new; done
ln -s "$OLD" quorumfs
mkdir a b later
for mount in a b; do QFS=$WORK/quorumfs mount_at --pidfile $mount.pid --log $mount.log "$C" $mount; done
mkdir a/tdb a/berkeley
programs=()
for mount in a b; do
    for library in tdb berkeley; do
        touch $library-$mount.done
        database $library $mount add $mount stop >>$library-$mount.done &
        programs+=($!)
    done
    all_progress
done

ln -sf "$QFS" quorumfs
upgrade_mount a
for n in 1 2 3; do
    say "node $n is upgraded"
    has_level $n 0.14.0
    q member ok-to-stop -C "$C" $n --wait "$(deadline 60)s"
    pid=$(pid_of $n)
    kill "$pid"
    wait "$pid"
    node $n --cluster "$C"
    all_progress
done
for n in 1 2 3; do until_ok 30 has_level $n 0.15.0; done
all_progress
upgrade_mount b
touch stop
for pid in "${programs[@]}"; do wait "$pid"; done
refute grep 'that programs stored' a.log b.log

say "a new mount has every key"
umount a b
mount_at --pidfile later.pid --log later.log "$C" later
for library in tdb berkeley; do database $library later list | sort | diff - <(sort $library-?.done); done
