# shellcheck shell=sh
# floor.sh - keeps an installer from cutting off programs that the new release would refuse, and names the other breaks that
# apply to this machine. It asks the installed program, and needs no other file, because the Debian package runs it before it
# unpacks any.

floor=0.13.0 # LEVEL_FLOOR of base/level.h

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
        # The environment can take the place of a node's options.
        if grep -qzE '^QUORUMFS_(IDENTITY=.|PLAINTEXT=1$)' "$process/environ"; then printf '%s ' --identity; fi
        tr '\0\n' '  ' <"$process/cmdline" | sed 's/^[^ ]*/quorumfs/'
        echo
    done 2>/dev/null
}
configured_commands() {
    timeout 20 grep -RhIsE -D skip '^[^#]*quorumfs' /etc/systemd/system /etc/cron* /var/spool/cron /usr/local/bin /usr/local/sbin \
        /etc/fstab || true
}

uses() { printf '%s\n' "$running" "$configured" | grep -qE "$1"; }
runs_open_node() {
    printf '%s\n' "$running" | grep 'quorumfs node ' | grep -qvE -e '--(identity|plaintext|config)|--listen[ =]unix:'
}
# abbreviations prints each option that a command shortens. The installed program's help has the full names.
abbreviations() {
    if uses 'quorumfs mr task .*--on[ =](map|reduce):'; then echo --on; fi # It is also the full name of another option.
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
    if runs_open_node; then
        item "A node that was started by hand has no identity. To start it again, give it --identity or --plaintext."
    fi
    if [ -n "$(findmnt --types fuse.quorumfs)" ]; then
        item "Other machines get EBUSY when they remove or change the pid file of a running server. Stop the server first."
        item "A file in a snapshot also needs its present permissions. Root can restore what a user can no longer read."
    fi
    shortened=$(abbreviations | paste -sd ' ')
    if [ -n "$shortened" ]; then item "An abbreviated option is refused if it has become ambiguous. Write these in full: $shortened"; fi
    if uses 'quorumfs volume-plugin'; then
        item "New Docker and Podman volumes are exclusive. Give exclusive=false to one that hosts share, and to every new one" \
            "until all members are upgraded. Podman needs volume_plugin_timeout. Only root can enter the volumes' directory."
    fi
    if uses 'quorumfs volume-plugin|quorumfs.*[[:space:],o]exclusive\b'; then
        item "Other mounts get EROFS in a volume that has an exclusive mount. Change its files through that mount."
    fi
    if uses 'quorumfs provisioner'; then
        item "New ReadWriteOnce claims are tied to one node. They stay pending until you apply provisioner-rbac.yaml again," \
            "and run \"kubectl delete storageclass quorumfs\". Give your own classes the mode WaitForFirstConsumer."
    fi
    if uses 'quorumfs kv serve'; then
        item "The gateway closes its volume to other users. Give it a group or an ACL if they read its files."
    fi
    if uses 'quorumfs kv .*\b(put|cas|txn) '; then
        item "kv put, cas and txn replace the file. Afterwards, add --in-place if a program keeps that file open."
    fi
    if uses 'quorumfs kv .*\bwatch '; then item "kv watch needs a prefix that starts at the top of the mount."; fi
    if uses 'quorumfs (backup|restore|undelete) '; then
        item "backup, restore and undelete exit with 7 if the schedule omitted a volume. Use a manual snapshot, or --path." \
            "backup does not replace a file that is no archive. To get a volume as a plain directory, add --files-only."
    fi
    if uses 'quorumfs mr '; then
        item "Jobs fail where they warned, and sort named keys by value. Try each scheduled job once, and upgrade all of its" \
            "hosts together."
    fi
    if [ -e /etc/quorumfs/tls/standby ] || uses 'quorumfs standby '; then
        item "standby promote needs --force unless the source confirms the copy. Upgrade a standby before you promote it."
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
