#!/usr/bin/env bash
# writeback: yes
# A watch whose command changes a watched key names that key and pauses, but still reacts to other writers.
# shellcheck source=tests/real/lib/lib.sh disable=SC2016
. "$TOP/tests/real/lib/lib.sh"
up --nodes 1
cd "$WORK"
# watch NAME SCRIPT runs the script in the directory NAME, which it watches.
declare -A watcher
watch() {
    mkdir -p "$M/$1"
    touch "$M/$1/stamp" "$1.runs"
    "$QFS" kv -C "$D" watch "$1/" -- sh -c 'echo >>"$0.runs"; cd "$1"; '"$2" "$1" "$M/$1" 2>"$1.said" &
    watcher[$1]=$!
}
runs() { wc -l <"$1.runs"; }
has_runs() { [ "$(runs "$1")" -ge "$2" ]; }

say "each kind of change is noticed and named"
watch touched 'touch stamp'
watch written 'echo x >>stamp'
watch replaced 'echo x >stamp.$$; mv stamp.$$ stamp'
watch directory 'mkdir stamp.d; rmdir stamp.d'
watch linked 'ln -sf $$ stamp'
for name in touched written replaced directory linked; do
    until_ok 60 grep "warning: sh seems to trigger itself, because '$name/" "$name.said"
    [ "$name" = touched ] || kill "${watcher[$name]}"
    [ "$(runs $name)" -le 20 ] || die "$name: the command ran $(runs $name) times"
done
grep "'touched/stamp'" touched.said
grep "'written/stamp'" written.said

say "a change by someone else ends the pause"
# Ten runs would take more than two minutes if each had to wait.
for _ in {1..10}; do
    sleep 0.3
    before=$(runs touched)
    kv put touched/port "$before"
    until_ok 10 has_runs touched $((before + 1))
done
[ "$(wc -l <touched.said)" = 1 ] || die "the watch said: $(cat touched.said)"
kill "${watcher[touched]}"

say "a command that settles, and a busy writer, cause no warning"
watch settles '[ "$(wc -l <stamp)" -ge 3 ] || echo >>stamp'
watch busy 'cat stamp >"$WORK/seen"; sleep 0.3' # cp complains if a put replaces the file just before it opens it.
for i in {1..60}; do kv put busy/stamp "$i" && sleep 0.05; done
until_ok 30 grep -x 60 seen
until_ok 30 has_runs settles 4
sleep 2
refute grep . settles.said busy.said
kill "${watcher[settles]}" "${watcher[busy]}"
