#!/usr/bin/env bash
# limit: 600
# The recipes of docs/HOME-SERVER.md work with Syncthing, GLib's trash, nginx and the journal, while another machine changes
# the files. The case databases-move covers the section on databases.
# shellcheck disable=SC2016 # The scripts for `on` are expanded on the machines.
# shellcheck source=tests/real/lib/debian-hosts.sh
. "$TOP/tests/real/lib/debian-hosts.sh"
journal_remote=/lib/systemd/systemd-journal-remote
installed curl gio journalctl jq nginx syncthing $journal_remote
unset "${!ST@}" {http,https,all}_proxy {HTTP,HTTPS,ALL}_PROXY "${!XDG_@}"
power_on_with_package
form_cluster --writeback
example() { manual_example HOME-SERVER "$1"; }
on 2 "useradd --uid 54321 ann; install -d -o ann /run/ann /mnt/quorumfs/ann"
# ann SCRIPT prints a command that runs the script as that user.
ann() { echo "cd /run/ann; HOME=/run/ann TMPDIR=/run/ann GIO_USE_VFS=local exec setpriv --reuid ann --regid ann --clear-groups bash -ec ${1@Q}"; }

say "a recorder that deletes by free space keeps its newest files, and snapshots retain none of the others"
on 2 "$(example "Recorders and caches" | sed 's/--size [0-9]*G/--size 20M/')"
on 2 'cd /mnt/quorumfs/cameras
    for n in $(seq 10 49); do
        head -c 1M /dev/urandom >$n.ts
        while (($(df --output=pcent . | tr -dc 0-9) > 80)); do rm "$(ls | head -1)"; done
        ((n % 10)) || quorumfs snapshot create
    done'
expect 0 '^1[456]$' on 3 "ls /mnt/quorumfs/cameras | wc -l"
expect 0 '^0$' on 3 'quorumfs du / --json | jq .snapshot_bytes'

say "the trash"
on 2 "quorumfs volume create /photos; chown ann /mnt/quorumfs/photos"
on 2 "$(ann 'echo draft >/mnt/quorumfs/ann/draft; echo blurred >/mnt/quorumfs/photos/blurred')"
expect 1 'create trash directory' on 2 "$(ann 'gio trash /mnt/quorumfs/ann/draft')"
on 2 "$(example "A desktop's trash")"
on 2 "$(ann 'gio trash /mnt/quorumfs/ann/draft')"
expect 0 '^draft$' on 3 "cat /mnt/quorumfs/.Trash/54321/files/draft"
expect 1 'across filesystem boundaries' on 2 "$(ann 'gio trash /mnt/quorumfs/photos/blurred')"
on 2 "$(example "The trash of a volume")"
on 2 "$(ann 'gio trash /mnt/photos/blurred')"
expect 0 '^blurred$' on 3 "cat /mnt/quorumfs/photos/.Trash/54321/files/blurred"
on 2 "umount /mnt/photos"

say "the mount gets inotify, and keeps write-back"
on 2 "$(example "Programs that watch files")"
expect 0 '^true$' on 2 "quorumfs stats --json /mnt/quorumfs | jq '.inotify and .writeback'"

say "nginx serves another machine's change at once, unless it has open_file_cache"
on 3 "mkdir -p /mnt/quorumfs/{www,logs/host2}; echo first >/mnt/quorumfs/www/page"
on 2 'overlay /var/log; cat >/etc/nginx/nginx.conf' <<'EOF'
pid /run/nginx.pid;
events {}
http {
    access_log /mnt/quorumfs/logs/host2/access.log;
    sendfile on;
    root /mnt/quorumfs/www;
    server { listen 127.0.0.1:8080; }
    server { listen 127.0.0.1:8081; open_file_cache max=10; open_file_cache_valid 1h; }
}
EOF
in_background 2 nginx "nginx -g 'daemon off;'"
get() { on 2 "curl -sS --fail 127.0.0.1:$1"; }
for port in 8080 8081; do until_ok 30 get $port/page; done
on 3 "echo second version >/mnt/quorumfs/www/page"
expect 0 '^second version$' get 8080/page
refute test "$(get 8081/page)" = "second version"
on 2 "$(example "Files that stay open")"
is_logged() { get '8080/page?rotated' && on 3 "grep rotated /mnt/quorumfs/logs/host2/access.log"; }
until_ok 30 is_logged
on 3 "grep -q 'GET /page ' /mnt/quorumfs/logs/host2/access.log.1"

say "journalctl follows a journal that another machine writes"
on 3 "mkdir /mnt/quorumfs/journal"
mkfifo entries
in_background 3 journal-remote "$journal_remote --output /mnt/quorumfs/journal/remote.journal - <$WORK/entries"
exec {entries}>entries
write_entry() { printf '__REALTIME_TIMESTAMP=%s\n__MONOTONIC_TIMESTAMP=%s\n_BOOT_ID=%032d\nMESSAGE=%s\n\n' "$(date +%s%6N)"{,} 1 "$1" >&$entries; }
is_published() { on 3 "sync /mnt/quorumfs/journal/remote.journal" && "$@"; }
write_entry "entry 0"
until_ok 60 is_published on 2 "journalctl --directory /mnt/quorumfs/journal | grep 'entry 0'"
in_background 2 journalctl "$(example "The journal")"
logged journalctl "entry 0"
for n in 1 2 3; do
    write_entry "entry $n"
    until_ok 30 is_published grep "entry $n" "$D/log/journalctl"
done

say "Syncthing exchanges a folder with a phone, without waiting for its hourly scan"
# Both devices talk only to each other, on loopback. Their homes are ann's and her subdirectory phone.
on 2 "$(ann 'for home in .config/syncthing phone; do syncthing generate --home $home --no-default-folder --skip-port-probing; done')"
on 2 "$(ann 'python3 -')" <<'EOF'
import xml.etree.ElementTree as xml

SETTINGS = {"globalAnnounceEnabled": "false", "localAnnounceEnabled": "false", "relaysEnabled": "false", "natEnabled": "false",
            "stunKeepaliveStartS": "0", "urAccepted": "-1", "autoUpgradeIntervalH": "0", "crashReportingEnabled": "false",
            "startBrowser": "false", "reconnectionIntervalS": "5"}
paths = ".config/syncthing/config.xml", "phone/config.xml"
trees = [xml.parse(path) for path in paths]
ids = [tree.find("device").get("id") for tree in trees]
for n, tree in enumerate(trees):
    for name, value in {**SETTINGS, "listenAddress": f"tcp://127.0.0.1:{22000 + n}"}.items():
        tree.find(f"options/{name}").text = value
    tree.find("gui/address").text = f"127.0.0.1:{8384 + n}"
    peer = xml.SubElement(tree.getroot(), "device", id=ids[1 - n])
    xml.SubElement(peer, "address").text = f"tcp://127.0.0.1:{22001 - n}"
    xml.SubElement(peer, "paused").text = "true"    # until both have the folder
    tree.write(paths[n])
EOF
for home in .config/syncthing phone; do
    in_background 2 syncthing "$(ann "STNOUPGRADE=1 syncthing serve --home $home --no-browser --no-restart --no-upgrade")"
    until_ok 60 on 2 "$(ann "syncthing cli --home $home show system")"
done
on 2 "$(ann "$(example Syncthing)"'
    syncthing cli config folders phone devices add --device-id "$(syncthing serve --home phone --device-id)"
    mkdir camera; echo picture >camera/picture
    syncthing cli --home phone config folders add --id phone --path /run/ann/camera
    syncthing cli --home phone config folders phone devices add --device-id "$(syncthing serve --device-id)"
    syncthing cli config devices "$(syncthing serve --home phone --device-id)" paused set false
    syncthing cli --home phone config devices "$(syncthing serve --device-id)" paused set false')"
until_ok 90 on 3 "grep -x picture /mnt/quorumfs/ann/phone/picture"
expect 0 '^3600$' on 2 "$(ann 'syncthing cli config folders phone rescan-intervals get')"
for text in first second; do
    on 3 "echo $text >/mnt/quorumfs/ann/phone/note"
    until_ok 60 on 2 "grep -x $text /run/ann/camera/note"
done
