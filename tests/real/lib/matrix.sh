# shellcheck shell=bash
# matrix.sh - runs real programs through shortages (space/matrix.py). Source it after cluster.sh or sites.sh.
#
# A case makes a cluster, calls start_programs, calls `survive` for each shortage, and ends with finish_programs.
# shellcheck source=tests/real/lib/remedy.sh
. "$TOP/tests/real/lib/remedy.sh"
OWNER=$(id -u nobody) GROUP=53000   # PostgreSQL needs a user who has a name.
WORKDIR=/run/workdir

# start_programs [PROGRAM...] starts those programs, or all, in $M/home. The user may be unable to reach $WORK.
start_programs() {
    mount_cluster "$WORK/second"
    mkdir -p "$M/home" /run/here /run/there /run/local
    chown "$OWNER:$GROUP" "$M/home" /run/local
    mount --bind "$M" /run/here
    mount --bind "$WORK/second" /run/there
    filesystem $WORKDIR 16M
    install "$QFS" /run/quorumfs
    coproc MATRIX {
        cd /run/local &&
            QFS=/run/quorumfs WORKDIR=$WORKDIR HOME=/run/local exec /usr/bin/python3 "$TOP/tests/real/space/matrix.py" \
                /run/here/home /run/there/home /run/local "$OWNER" $GROUP "$@"
    }
    programs commit
    programs read
}

programs() {
    echo "$*" >&"${MATRIX[1]}"
    read -r _ <&"${MATRIX[0]}" || die "the programs have failed the step '$*'"
}

# probe writes a new file as the programs' user.
probe() {
    local status=0
    setpriv --reuid "$OWNER" --regid $GROUP --clear-groups \
        dd if=/dev/urandom of=/run/here/home/probe bs=64K count=1 conv=fsync status=none || status=$?
    rm -f "$M/home/probe"
    return $status
}

# survive TITLE EXHAUST REFUSED RELEASE takes the programs through one shortage. EXHAUST and RELEASE are functions, of
# which the first must assert that the shortage has happened. REFUSED matches the programs that must be told of it.
survive() {
    say "$1"
    programs commit
    $2
    programs read short
    programs try "$3"
    programs read short
    $4
    until_ok 10 probe
    programs commit
    programs read
}

finish_programs() {
    programs finish
    refute grep -E 'lost .* stored to a mapping|were not applied' "$C/log/mnt.log"
    umount /run/here /run/there
}

# fill_cluster writes until not even a page fits. The space of overwritten data returns late, so it takes several passes.
fill_cluster() {
    local size before=none
    touch "$M/filler"
    until [ "$(stat -c %s "$M/filler")" = "$before" ]; do
        before=$(stat -c %s "$M/filler")
        for size in 1M 64K 4K; do
            expect 1 'No space left' dd if="$(filler)" of="$M/filler" bs=$size oflag=append conv=notrunc status=none
        done
    done
    expect 1 'No space left' probe
}
empty_cluster() { truncate -s 0 "$M/filler"; }

teardown() {
    local pids=/run/local/postgresql/pid
    [ ! -s $pids ] || kill -QUIT "$(head -1 $pids)" 2>/dev/null
    umount -f -l /run/here /run/there 2>/dev/null
    halt_all
}
