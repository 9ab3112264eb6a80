# shellcheck shell=bash
# pairs.sh - several clusters that can all dial each other, for tests of standbys. Source it instead of cluster.sh.
# shellcheck source=tests/real/lib/sites.sh
. "$TOP/tests/real/lib/sites.sh"
SITES=$WORK site_count=0

# on NAME ARGUMENT... runs quorumfs on the machine with that host name and directory.
on() { as_host "$@" --dir "$SITES/$1"; }
# site NAME ARGUMENT... runs `init` or `join` there with an unused address.
site() {
    [ "$2" != init ] || set -- "$@" ${COMPRESSION:+--compression}
    on "$@" --address "127.0.0.$((++site_count)):7100"
}
token() { on "$1" token create --standby 2>/dev/null; }
# copy SOURCE STANDBY takes a snapshot, and waits until the standby has it.
copy() {
    on "$1" snapshot create >/dev/null
    on "$2" standby sync --timeout 2m
}
never_compared() { refute grep -r "comparing all files" "$SITES"/*/log; }
# has_one_row SOURCE NAME requires one standby of that name, and one valid identity.
has_one_row() {
    [ "$(on "$1" status | grep -c "^standby $2")" = 1 ] || die "$1 does not list $2 once: $(on "$1" status)"
    [ "$(on "$1" cert list --machines | grep -c " valid .* $2\$")" = 1 ] || die "$2 does not have exactly one identity"
}

# shift_clock SECONDS changes the date for the programs that start from now on.
shift_clock() {
    cc -shared -fPIC -DSHIFT_TIME -DSECONDS="($1)" -o "$WORK/clock$1.so" "$TOP/tests/real/lib/shifted_clock.c"
    export LD_PRELOAD=$WORK/clock$1.so
}

# A machine records its path and its id, so those of a fixture are the same everywhere.
use_fixture_sites() {
    SITES=/run/sites
    mkdir $SITES
    mount --bind "$WORK" $SITES
    rm -f /etc/machine-id
    echo 0123456789abcdef0123456789abcdef >/etc/machine-id
    cd $SITES || exit
    # shellcheck disable=SC2317 # The trap calls it.
    halt_all() { for file in "$SITES"/*/machine; do halt "${file%/*}" || true; done 2>/dev/null; }
}
