#!/usr/bin/env bash
# limit: 600
# Each command that changes the protection of files is killed before each of its messages, and its repetition finishes it.
# shellcheck source=tests/real/lib/copies.sh
. "$TOP/tests/real/lib/copies.sh"
up --nodes 1 >/dev/null
C=$D
export QUORUMFS_CLUSTER=$C
cd "$WORK"
seq 9999 >film
films=0 marked=0

# kill_at_each_step VERB RESULT OPTION... requires that `volume list` then shows RESULT.
kill_at_each_step() {
    local step status=137
    for ((step = 1; status == 137; step++)); do
        local path=/films$((++films))
        mkdir "$M$path"
        cp film "$M$path"
        [ "$1" = create ] || q volume create "$path" >/dev/null
        status=0
        strace -o /dev/null -e "inject=write,writev,sendto,sendmsg:signal=KILL:when=$step" \
            "$QFS" volume "$1" "$path" "${@:3}" &>said || status=$?
        ((status == 0 || status == 137)) || die "$(cat said)"
        q volume "$1" "$path" "${@:3}" &>said || grep -q 'volume already' said || die "$(cat said)"
        expect 0 "$2" q volume list "$path"
        cmp film "$M$path/film"
    done
    ((step > 4)) || die "volume $* has been killed only $((step - 2)) times"
    [[ $* != *--parity* ]] || marked=$((marked + (step - 1) * $(stat -c %s film)))
    await "parity['volume_bytes'] == $marked"
}

mkdir "$M/kept"
cp film "$M/kept"
expect 0 "the cluster cannot code yet" q volume create /kept --parity --dry-run
kill_at_each_step create ' 1.0G .*\(parity\) +\(no standby\)$' --parity --no-standby --size 1G
kill_at_each_step set '\(parity\)$' --parity
kill_at_each_step set '\(no standby\)$' --no-standby
