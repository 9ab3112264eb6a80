# shellcheck shell=sh
# floor.sh - keeps an installer from cutting off programs that the new release would refuse, and names the other breaks that
# apply to this machine. It asks the installed program, and needs no other file, because the Debian package runs it before it
# unpacks any.

floor=0.14.0 # LEVEL_FLOOR of base/level.h

precedes() { [ "$1" != "$2" ] && printf '%s\n' "$1" "$2" | sort -CV; }

# Each of the next functions prints a line for everything below the floor that it finds.

# old_level SUBJECT OPTION... asks a cluster. A member that lags may not know yet that the level has risen.
old_level() {
    subject=$1
    shift
    level=$(timeout 30 "$installed" status --json "$@" 2>/dev/null </dev/null |
        sed -n 's/^ *"format_level": "\([0-9.]*\)".*/\1/p' | sort -V | tail -n 1)
    if [ -n "$level" ] && precedes "$level" $floor; then printf '%s\n' "$subject uses the formats of $level"; fi
}

# A standby that follows this cluster, or a source that pushes to it, is one of its clients.
old_clients() {
    timeout 30 "$installed" top --once -C "$1" 2>/dev/null </dev/null |
        sed -n '/ (ended)$/d; s/.* \([0-9]*\.[0-9]*\.[0-9]*\)  *\(.*\)/\1 \2/p' |
        while read -r theirs client; do
            if precedes "$theirs" $floor; then printf '%s\n' "the client $client runs $theirs"; fi
        done
}

setting() { "$installed" node --config /etc/quorumfs/node.conf --get "$1" 2>/dev/null || true; }
runs_node() { [ -d /run/systemd/system ] && systemctl --quiet is-active quorumfs.service; }

old_around_node() {
    members=/etc/quorumfs pairing=/etc/quorumfs/tls/standby
    if [ ! -e $members/cluster ]; then
        members=$(setting CLUSTER)
        [ -n "$members" ] || members=$(setting JOIN)
        [ -n "$members" ] || members=$(setting LISTEN | sed 's/^\*:/localhost:/')
        identity=$(setting IDENTITY)
        [ -z "$identity" ] || export QUORUMFS_IDENTITY="$identity"
    fi
    old_level "this node's cluster" -C "$members"
    old_clients "$members"
    [ ! -e $pairing/cluster ] || old_level "the other cluster of this machine's standby pairing" -C $pairing
}

old_programs() {
    mounts=$(findmnt --raw --noheadings --types fuse.quorumfs --options user_id=0 --output SOURCE | sort -u)
    if precedes "$release" $floor; then
        if runs_node; then echo "this machine runs a node of $release"; fi
        if [ -n "$mounts" ]; then echo "this machine has mounts of $release"; fi
        return
    fi
    if runs_node; then (old_around_node); fi
    printf '%s\n' "$mounts" | sed 's|:/.*||; /^$/d' | while read -r escaped; do
        source=$(env printf %b "$escaped")
        old_level "the mounted cluster $source" -C "$source"
    done
}

# ---- breaks that need no step before the installation ----

# These print a command in each line: the ones that run here outside containers, and those of units, cron jobs and scripts.
running_commands() {
    for process in /proc/[0-9]*; do
        # shellcheck disable=SC3013 # Every sh of Linux has -ef.
        if [ ! "$process/exe" -ef "$installed" ] || [ ! "$process/ns/net" -ef /proc/self/ns/net ]; then continue; fi
        tr '\0\n' '  ' <"$process/cmdline" | sed 's/^[^ ]*/quorumfs/'
        echo
    done 2>/dev/null
}
configured_commands() {
    timeout 20 grep -RhIsE -D skip '^[^#]*quorumfs' /etc/systemd/system /etc/cron* /var/spool/cron /usr/local/bin /usr/local/sbin \
        /etc/fstab || true
}

uses() { printf '%s\n' "$running" "$configured" | grep -qE "$1"; }
# abbreviations prints each option that a command shortens. The installed program's help has the full names.
abbreviations() {
    printf '%s\n' "$running" "$configured" | grep -oE 'quorumfs +[a-z][a-z-]* [^;|&#]*--[^;|&#]*' | sed 's/ -- .*//' | sort -u |
        head -n 200 | while read -r _ command rest; do
        names=$(timeout 5 "$installed" "$command" --help 2>/dev/null </dev/null | grep -oE -- '--[a-z][a-z-]*') || continue
        for option in $(printf ' %s\n' "$rest" | grep -oE ' --[a-z][a-z-]*'); do
            if ! printf '%s\n' "$names" | grep -qx -- "$option" && printf '%s\n' "$names" | grep -q -- "^$option"; then
                printf '%s\n' "$option"
            fi
        done
    done | sort -u
}
item() { printf '%s\n' "$*" | fold -sw 112 | sed 's/ $//; 1s/^/  - /; 1!s/^/    /'; }

breaks() {
    running=$(running_commands) configured=$(configured_commands)
    if uses 'quorumfs node '; then
        item "A full disk keeps the scheduled snapshot of the previous day, so a write can fail although df shows space." \
            "For the old rule, run \"quorumfs snapshot schedule --when-full delete\" after the upgrade."
    fi
    if [ -n "$(findmnt --types fuse.quorumfs)" ]; then
        item "A program that runs on another machine cannot be overwritten. Install it by rename."
        item "Listing a volume that a scheduled snapshot omits fails there. Exclude the volume, or use its own snapshots."
        item "During an outage, a program that handles SIGTERM keeps waiting in a lookup. Mount with -o soft if it should fail."
    fi
    shortened=$(abbreviations | paste -sd ' ')
    if [ -n "$shortened" ]; then item "An abbreviated option is refused if it has become ambiguous. Write these in full: $shortened"; fi
    if uses 'quorumfs (backup|undelete|snapshot|volume (rollback|clone)) |quorumfs.*[[:space:],o]snapshot='; then
        item "A snapshot name that both a volume and the cluster have is refused. Give the snapshot's path in .snapshots."
    fi
    if uses 'quorumfs undelete '; then item "undelete shows a missing tree only when it is whole. Repeat it after a failure."; fi
    if uses 'quorumfs volume-plugin|quorumfs.*[[:space:],o]exclusive\b'; then
        item "A held volume cannot be renamed, and \"standby demote\" refuses it. First stop what holds it."
    fi
    if uses 'quorumfs/hold-volume|quorumfs mount .*exclusive,wait=30d'; then
        item "A service is frozen while its machine has no contact. When all members are upgraded, run" \
            "\"quorumfs service move NAME\" on the machine that runs it. Stop it with \"quorumfs service stop\" from then on."
    fi
    if uses 'quorumfs volume-plugin'; then
        item "The volume plugin refuses a volume that has files on the local disk, or whose files it cannot keep off that disk." \
            "Run it as root, and read its log after the upgrade."
        item "Docker shows another path for an exclusive volume, which is read-only while a container uses it. Use \"docker cp\"." \
            "Podman keeps such a volume until each \"podman volume mount\" has had its \"unmount\"."
        item "The plugin makes the cluster's mount point and some of its own directories immutable. Read CONTAINERS.md" \
            "before you delete them or go back."
        item "A pid file in a container needs \"pid\", \"lock\" or \"lck\" in its name, or an exclusive volume."
    fi
    if uses 'quorumfs (init|join|leave)\b'; then
        item "A new mount point must allow \"chattr +i\", and stays immutable after leave. Run \"chattr -i\" before you reuse it."
    fi
    if uses 'quorumfs transfer\b'; then
        item "The leadership follows a machine that makes nearly all changes. \"quorumfs transfer\" now pins the leader, until" \
            "that restarts or you run \"quorumfs transfer --unpin\"."
    fi
    if uses 'quorumfs member (remove|replace) '; then
        item "Removing a member that does not answer first scrubs the others, and is refused if damage remains."
    fi
    if uses 'quorumfs (volume create .*--parity|volume import|restore)\b' || [ -e /etc/quorumfs/tls/standby ]; then
        item "A volume with --parity turns parity on when it is created, restored or copied to a standby. To prevent that, run" \
            "\"quorumfs parity off\" after the upgrade."
    fi
    if [ -e /etc/quorumfs/tls/standby ]; then
        item "A standby keeps snapshots of the volumes that have --no-scheduled-snapshots, which takes more space there."
    fi
    if uses 'quorumfs mr '; then
        item "Some jobs have new rules. Finish running chains, try each scheduled job once, and upgrade all of its hosts together."
    fi
}

name_breaks() {
    found=$(breaks)
    [ -z "$found" ] || cat >&2 <<END
quorumfs: these changes of the new release concern this machine:
$found
The entries marked "Upgrade" in the changelog have the details.
END
}

# check_floor PROGRAM exits with an explanation if replacing that program would cut something off. Otherwise it names the breaks.
check_floor() {
    installed=$1
    release=$("$installed" --version 2>/dev/null | cut -d' ' -f2)
    # A later release refuses them already.
    if [ -z "$release" ] || precedes "${floor%.*}" "${release%.*}"; then return; fi
    found=$(old_programs)
    [ -n "$found" ] || { name_breaks; return; }
    cat >&2 <<END
quorumfs: nothing was changed, because the new release works only with programs and clusters of $floor or later, and
$(printf '%s\n' "$found" | sed 's/^/  - /')
To stay available, first upgrade every member, mount and standby to $floor, and let all members run together.
Otherwise upgrade with all machines stopped, which keeps all data:
  1. On every machine, stop the programs that use the mounts, and run: umount -a -t quorumfs,fuse.quorumfs
  2. On every member, run: systemctl stop quorumfs
  3. On every machine, repeat this installation.
  4. On every member, run: systemctl start quorumfs
  5. On every machine, run: mount -a -t quorumfs,fuse.quorumfs
UPGRADING.md has the details.
END
    exit 1
}
