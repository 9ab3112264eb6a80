# shellcheck shell=bash disable=SC2016,SC2154 # The scripts for `on` are expanded in the containers.
# life.sh - one table for the life of a machine. Each kind of machine goes through each step twice: with a majority, and cut
# off from the network. host2 keeps a majority of both clusters, so all the others can take a step at once.
#
# Every command runs with a strict umask, and with the PATH of a sudo that omits /usr/local/bin.

kinds=([1]=voter [3]=witness [4]=client [5]=standby)
machines=("${!kinds[@]}")
steps=(look sandbox reload reexec read_only_usr upgrade shutdown boot remove reinstall purge reinstall)
# A step may take this much longer without a majority, and a command may be silent for this long.
patience=$((10 * ${QFS_DEADLINE_FACTOR:-1}))
M=/mnt/quorumfs

# ---- running a command on the machine $n ----

# Copies its input, and fails after a long pause unless the last line has said what the command waits for.
watch_silence() {
    local line last='' code
    while :; do
        code=0
        IFS= read -r -t $patience line || code=$?
        if [ $code = 0 ]; then
            echo "$line"
            last=$line
        elif [ $code -le 128 ]; then
            return 0
        elif [[ $last != *[Ww]ait* ]]; then
            echo "the command was silent for $patience seconds"
            return 99
        fi
    done
}
as_admin() { on "$n" "umask 077; PATH=/usr/local/sbin:/usr/sbin:/usr/bin:/sbin:/bin; $1" </dev/null 2>&1 | watch_silence; }

# everywhere COMMAND... runs it for all machines at once, and records each one's time.
everywhere() {
    local n pids=() start=$SECONDS failed=
    for n in "${machines[@]}"; do
        { "$@"; echo $((SECONDS - start)) >"$WORK/time$n"; } &
        pids[n]=$!
    done
    for n in "${machines[@]}"; do wait "${pids[n]}" || failed+=" ${kinds[n]}"; done
    [ -z "$failed" ] || die "'$*' failed on:$failed"
}

# The machine keeps its carrier and its address, and its packets vanish.
cut_off() { ip link set "vb-host$n" nomaster; }
reconnect() { ip link set "vb-host$n" master br0; }

# The output of a step is in $said. This saves the commands that it advises, and follow_advice runs them.
keep_advice() { sed -n "s/.* run '\(.*\)'\$/\1/p" <<<"$said" >"$WORK/advice$n"; }
follow_advice() { expect 0 '' as_admin "$(<"$WORK/advice$n")"; }

# A failed check ends only this subshell, so that `eventually` can repeat it.
succeeds() ("$@")

works() {
    if [ "${kinds[n]}" = standby ]; then
        eventually on "$n" "grep -x shared $M/latest/file"
    else
        on "$n" "echo $SECONDS >$M/from$n; sync $M/from$n"
        expect 0 "^$(on "$n" "cat $M/from$n")$" on 2 "cat $M/from$n"
    fi
    [ "${kinds[n]}" = client ] || on "$n" "systemctl -q is-active quorumfs"
}
runs_new_program() { expect 1 '^0$' on "$n" 'readlink /proc/[0-9]*/exe | grep -c "quorumfs.*deleted"'; }
waits_for_cluster() { expect 124 '' on "$n" "timeout 2 ls $M/.snapshots/"; }

# ---- the steps ----

step_look() { expect 0 quorumfs as_admin "df; ls -l /mnt"; }
step_sandbox() {
    local setting
    for setting in DynamicUser=yes {ReadOnly,Inaccessible}Paths=$M; do
        expect 0 '^$' as_admin "systemd-run --quiet --wait -p ProtectSystem=strict -p $setting true"
    done
}
step_reload() { expect 0 '^$' as_admin "systemctl daemon-reload"; }
step_reexec() {
    expect 0 '^$' as_admin "systemctl daemon-reexec"
    eventually on "$n" "systemctl is-active $M"
}
step_upgrade() {
    expect 0 . as_admin "$install"
    if $has_majority || ! grep -q "mount --upgrade $M" <<<"$said"; then eventually succeeds runs_new_program; fi
}
step_read_only_usr() {
    local command
    for command in "$remove" "$install"; do
        expect 1 "[Rr]ead-only" as_admin "unshare --mount sh -ec 'mount --bind -o ro /usr /usr; $command'"
    done
    on "$n" "systemctl -q is-active $M"
}
is_removed() {
    expect 1 '^0$' on "$n" 'readlink /proc/[0-9]*/exe /sbin/* | cat - /etc/fstab /proc/mounts | grep -c "/quorumfs\b[^-]*$"'
    [ "${kinds[n]}" = client ] || on "$n" "test -f /srv/disk/data/meta"
}
step_remove() { expect 0 . as_admin "$remove"; is_removed; }
step_purge() { expect 0 . as_admin "$purge"; is_removed; }
step_reinstall() { expect 0 "mounted at $M" as_admin "$install"; }

# Only the main shell can start a container and wait for it, so all machines get the time of the slowest.
take_step() {
    local n start=$SECONDS
    case $1 in
    shutdown) power_off "${machines[@]}" ;;
    boot) if $has_majority; then boot "${machines[@]}"; else UNPLUGGED=1 boot "${machines[@]}"; fi ;;
    *) everywhere "step_$1"; return ;;
    esac
    for n in "${machines[@]}"; do echo $((SECONDS - start)) >"$WORK/time$n"; done
}

# The first call records the times in `usual`, and the second compares with them.
take_steps() {
    local row n took line
    for row in "${!steps[@]}"; do
        take_step "${steps[row]}"
        line=
        for n in "${machines[@]}"; do
            took=$(<"$WORK/time$n")
            line+=" ${kinds[n]} $took s"
            if $has_majority; then usual[row * 10 + n]=$took; fi
            ((took <= usual[row * 10 + n] + patience)) || die "${steps[row]} took $took s on the ${kinds[n]}"
        done
        echo "${steps[row]}:$line"
        [[ ${steps[row]} != @(shutdown|remove|purge) ]] || continue
        if $has_majority; then everywhere works; else everywhere waits_for_cluster; fi
    done
}

# ---- what needs an outage and its end ----

# cut_off_while_writing DIR leaves an unsent change in DIR/file. The file stays open, because its path needs the cluster.
cut_off_while_writing() {
    rm -f "$WORK/cut$n"
    mkfifo "$WORK/cut$n"
    on "$n" "mkdir $1; exec 3>$1/file; echo sent >&3; sync $1/file; echo; read; echo unsent >&3" <>"$WORK/cut$n" |
        { read -r; cut_off; echo >"$WORK/cut$n"; }
}

drops_changes_on_request() {
    local n=4
    cut_off_while_writing $M/dropped
    for _ in mount process; do
        expect 1 "has unsent changes" as_admin "$remove"
        keep_advice
        follow_advice
    done
    step_remove
    on $n "journalctl | grep -q 'could not commit changes to /dropped/file'"
}

refuses_to_drop_changes() {
    [ "${kinds[n]}" != standby ] || return 0 # Its files are read-only.
    cut_off_while_writing "$M/work$n"
    expect 0 "was not upgraded" as_admin "$install"
    expect 1 "$M has unsent changes" as_admin "$remove"
    on "$n" "systemctl -q is-active $M; umount -c -l $M"
    expect 1 "process [0-9]+ has unsent changes" as_admin "$remove"
    on "$n" "systemctl stop --no-block quorumfs-mounts"
    eventually on "$n" "journalctl | grep 'waiting up to .* for the cluster'"
    reconnect
    eventually on 2 "grep -x unsent $M/work$n/file"
    step_remove
    step_reinstall
    works
}

updates_older_setup() {
    on "$n" "systemctl stop $M; sed -i s/,quickstat// /etc/fstab; systemctl daemon-reload; systemctl start $M"
    works
    cut_off
    eventually succeeds expect 124 '' on "$n" "timeout 3 df $M"
    expect 0 "makes systemd and df hang" as_admin "$install"
    keep_advice
    reconnect
    works
    follow_advice
    eventually succeeds runs_new_program
    cut_off
    eventually succeeds waits_for_cluster
    step_look
    step_upgrade
    [[ $said != *"df hang"* ]] || die "$said"
    reconnect
    works
}

# The user has read the file before, and tries again during the outage.
is_locked_out() {
    local read="setpriv --reuid nobody --regid nogroup --clear-groups cat $M/file" n=4
    expect 0 '^shared$' on $n "$read"
    cut_off
    on 2 "chmod 700 $M"
    expect 0 '^drwxr-xr-x' on $n "ls -ld $M"
    expect 1 "Permission denied" on $n "$read" &
    sleep 3
    reconnect
    wait $!
    on 2 "chmod 755 $M"
}

# ---- the table ----

# add_nodes HOST PORT... adds nodes on host2 to the cluster of that host.
add_nodes() {
    local port
    for port in "${@:2}"; do
        expect 0 . on 2 "quorumfs join $(on "$1" "quorumfs token create") --dir node$port --address 10.78.0.2:$port --no-mount"
    done
}

set_up_machines() {
    local data="--data /srv/disk/data"
    expect 0 . on 2 "$install"
    everywhere expect 0 . as_admin "$install"
    n=1 expect 0 mounted as_admin "quorumfs init $data --writeback"
    expect 0 mounted on 2 "quorumfs join $(on 1 "quorumfs token create")"
    n=3 expect 0 mounted as_admin "quorumfs join $(on 1 "quorumfs token create") $data --writeback --witness"
    add_nodes 1 7101 7102
    n=4 expect 0 mounted as_admin "quorumfs join $(on 1 "quorumfs token create --role read-write") --writeback"
    n=5 expect 0 mounted as_admin "quorumfs init $data --standby $(on 1 "quorumfs token create --standby")"
    add_nodes 5 7103 7104
    on 2 "umask 022; echo shared >$M/file; quorumfs snapshot create >/dev/null"
    everywhere works
}

# life package|archive FILE ROOT... replaces all hosts. The machines take the root directories in turn.
life() {
    local n roots=("${@:3}") usual=() has_majority=true install remove purge
    if [ "$1" = package ]; then
        install="dpkg -i $2" remove="dpkg --remove quorumfs" purge="dpkg --purge quorumfs"
    else
        install=./install remove="./install --uninstall"
        purge="/usr/local/libexec/quorumfs/install --uninstall; rm /etc/quorumfs/node.conf"
    fi
    say "the life of a machine with the $1 on ${roots[*]}"
    for n in 1 2 3 4 5; do
        ROOT=${roots[n % ${#roots[@]}]} create $n
        [ "$1" = package ] || tar -xf "$2" -C "$WORK/host$n/srv" --strip-components=1
    done
    boot 1 2 3 4 5
    set_up_machines
    say "with a majority"
    take_steps

    say "without a majority"
    has_majority=false
    everywhere cut_off
    take_steps
    everywhere reconnect
    everywhere works

    say "a permission that was withdrawn during an outage lets nobody in"
    is_locked_out
    say "neither an upgrade nor a removal drops unsent changes"
    everywhere refuses_to_drop_changes
    say "the advice for an older set-up works"
    everywhere updates_older_setup
    say "the advice for giving up unsent changes works"
    drops_changes_on_request
    power_off 1 3 4 5
    power_off 2
}
