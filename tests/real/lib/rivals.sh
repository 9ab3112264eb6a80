# shellcheck shell=bash
# rivals.sh - gives a volume and the cluster a snapshot of the same name, as earlier releases allowed.

# make_rivals VOLUME BEFORE BETWEEN runs the two commands before the volume's snapshot and the cluster's, and stores the
# name in $name. The cluster names a snapshot after the present second, and then considers only its own names.
make_rivals() { until_ok 60 try_rivals "$@"; }
try_rivals() {
    local second=$((EPOCHSECONDS + 2)) taken
    name=manual-$(date -u -d "@$second" +%Y%m%d-%H%M%S)
    eval "$2"
    q snapshot create "$name" --volume "$1"
    eval "$3"
    while ((EPOCHSECONDS < second)); do sleep 0.05; done
    taken=$(q snapshot create)
    [ "$taken" != "$name" ] || return 0
    q snapshot delete "$taken"
    q snapshot delete "$name" --volume "$1"
    return 1
}
