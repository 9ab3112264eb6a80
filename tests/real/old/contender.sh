# shellcheck shell=bash
# contender.sh - runs the contenders of a service without systemd, for the scripts that write fixtures. A stand-in for
# systemctl knows one unit, which is active while a file exists.
mkdir -p "$WORK/stand-in"
install /dev/stdin "$WORK/stand-in/systemctl" <<'END'
#!/bin/bash
active=$RUNTIME_DIRECTORY/active state=inactive
case $1 in
start) touch "$active" ;;
stop) rm -f "$active" ;;
show)
    [ ! -e "$active" ] || state=active
    for unit in "${@:4}"; do
        printf '%s\n' "Id=$unit" Wants=app.service "BindsTo=quorumfs-volume@${VOLUME#/}.target" "ActiveState=$state" ''
    done
    ;;
esac
END

# contend CLUSTER SERVICE HOST starts a contender, whose process id is then in $!.
contend() {
    local runtime=$WORK/runtime-$2-$3
    mkdir -p "$runtime"
    # shellcheck disable=SC2016 # The inner shell expands them.
    CLUSTER=$1 VOLUME=/$2 MOUNTPOINT=$WORK/point-$2-$3 RUNTIME_DIRECTORY=$runtime PATH=$WORK/stand-in:$PATH \
        unshare --uts --mount sh -c 'hostname "$0" && exec "$@"' "$3" "$QFS" service contend "$2" 2>>"$runtime.log" &
}
# service_shows CLUSTER SERVICE PATTERN
service_shows() { q service list -C "$1" | grep -A2 "^$2 " | grep "$3"; }
