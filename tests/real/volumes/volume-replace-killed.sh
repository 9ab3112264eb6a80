#!/usr/bin/env bash
# limit: 600
# An ordinary user's `restore --replace` and `volume delete --recursive` are killed before each message that they send.
# The volume is then whole or unfinished, and the user can repeat or undo the command.
. "$TOP/tests/real/lib/lib.sh"
command -v strace >/dev/null || skip "needs strace"
cd "$WORK"
chmod a+rx "$WORK" "$WORK/.."
install -d -o 2001 home
install "$QFS" quorumfs
C=$WORK/home/cluster
export QUORUMFS_CLUSTER=$C
user=(setpriv --reuid 2001 --regid 2001 --clear-groups env "HOME=$WORK/home" "$WORK/quorumfs")
u() { "${user[@]}" "$@"; }
teardown() { u down --dir "$C"; }
u up --dir "$C" --nodes 1 --no-mount >/dev/null
state() { u backup -q --path "$volume" - | tar -xO | sort | xargs; }
is() { [ "$(state)" = "$1" ] || die "$volume has '$(state)' instead of '$1'"; }
is_unfinished() { u volume list "$volume" --json | grep '"unfinished": true' >/dev/null; }
exists() { u volume list | grep " $volume\b" >/dev/null; }
first_snapshot() { u snapshot list --volume "$volume" --json | jq -r '.snapshots[0].name // empty'; }
for age in old new; do
    mkdir -p $age/dir
    echo $age-1 >$age/dir/file
    echo $age-2 >$age/$age
    tar -cf $age.tar -C $age .
done

# kill_everywhere NAME ARGUMENT... runs the command with the volume /NAME-N as its last argument, and kills it at step N.
# Each step has its own volume, so that the holds of the dead commands expire together. It sets $steps.
kill_everywhere() {
    local code=137
    for ((steps = 0; code == 137; steps++)); do
        volume=/$1-$((steps + 1)) code=0
        u volume create "$volume"
        u restore -q --to "$volume" new.tar
        [ "$1" = replaced ] || u snapshot create kept --volume "$volume" >/dev/null
        ASAN_OPTIONS=${ASAN_OPTIONS:-}:detect_leaks=0 strace -o /dev/null \
            -e "inject=write,writev,sendmsg,sendto:signal=KILL:when=$((steps + 1))" \
            "${user[@]}" "${@:2}" "$volume" >said 2>&1 || code=$?
    done 2>/dev/null
    [ $code = 0 ] || die "$volume: exit code $code: $(cat said)"
}

kill_everywhere replaced restore -q --replace old.tar --to
unfinished=0
for ((step = 1; step <= steps; step++)); do
    volume=/replaced-$step
    if is_unfinished; then
        if ((++unfinished % 2)); then
            u restore -q --replace --to "$volume" old.tar
            is "old-1 old-2"
            refute is_unfinished
        fi
    else
        [ "$(state)" = "new-1 new-2" ] || is "old-1 old-2"
    fi
    [ -z "$(first_snapshot)" ] || u volume rollback "$volume" "$(first_snapshot)"
    is "new-1 new-2"
    refute is_unfinished
done
say "the restore had $steps steps, and $unfinished kills left it unfinished"
((unfinished > 3)) || die "too few kills have met the restore"

kill_everywhere deleted volume delete --recursive --yes --no-undo
unfinished=0
for ((step = 1; step <= steps; step++)); do
    volume=/deleted-$step
    exists || continue
    if is_unfinished; then unfinished=$((unfinished + 1)); else is "new-1 new-2"; fi
    if ((step % 2)) && [ -n "$(first_snapshot)" ]; then
        u volume rollback "$volume" kept
        is "new-1 new-2"
        refute is_unfinished
    fi
    u volume delete "$volume" --recursive --yes --no-undo
    refute exists
done
say "the deletion had $steps steps, and $unfinished kills left it unfinished"
((unfinished > 3)) || die "too few kills have met the deletion"
