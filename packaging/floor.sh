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
has_services() { find /etc/systemd/system -path '*.wants/quorumfs-volume@?*.service' 2>/dev/null | grep -q .; }
item() { printf '%s\n' "$*" | fold -sw 112 | sed 's/ $//; 1s/^/  - /; 1!s/^/    /'; }

breaks() {
    running=$(running_commands) configured=$(configured_commands)
    if uses 'quorumfs transfer .*--unp'; then
        item "The leadership no longer follows a busy machine. Remove \"quorumfs transfer --unpin\" from your scripts."
    fi
    if uses 'quorumfs (volume (delete|rollback)|snapshot delete|restore .*--rep)'; then
        item "A destructive command refuses a name that could mean two volumes. Give the whole path."
    fi
    if uses 'quorumfs volume delete .*(--rec|-r\b)'; then
        item "\"volume delete --recursive --yes\" needs --no-undo if no snapshot of the cluster has the volume's files."
    fi
    if uses 'quorumfs restore .*--rep'; then
        item "\"restore --replace\" refuses an archive that lacks files, and needs --force for an archive of another path."
    fi
    if uses 'quorumfs backup '; then item "A backup of an unfinished volume exits with 7."; fi
    if uses 'quorumfs [^;|&]* (--(volume|path|to|from|snapshot|dir|output)|-C)[ =][^;|&]* \1[ =]'; then
        item "An option that names a target is refused with two different values. Run two commands."
    fi
    if uses 'quorumfs service add '; then
        item "\"service add\" refuses data outside the mount points, a daemon that systemd cannot watch, and a machine that differs."
    fi
    if has_services; then
        item "A machine that differs from the one that runs a service no longer takes it. Check \"quorumfs status\" afterwards."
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
