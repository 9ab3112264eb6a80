#!/usr/bin/env bash
# writeback: long
# The example smb.conf serves real clients: changes of other mounts, locks, Previous Versions, the streams of macOS, and a
# part of smbtorture.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
# shellcheck source=tests/real/lib/admin.sh
. "$TOP/tests/real/lib/admin.sh"
# shellcheck source=tests/real/lib/sandbox.sh
. "$TOP/tests/real/lib/sandbox.sh"
needs smbd smbclient smbtorture
sandbox
up --nodes 1 >/dev/null
mount_site -o inotify
useradd smbtest
q volume create -C "$D" /office --size 1G
chown smbtest $SITE/office
prepare_samba
printf 'secret\nsecret\n' | smbpasswd -s -a smbtest
setsid smbd --foreground --no-process-group --debug-stdout >"$D/log/smbd" 2>&1 &
share=(//127.0.0.1/office -U smbtest%secret)
smb() { smbclient "${share[@]}" -c "$1"; }
until_ok 60 smb ls

python3 "$TOP/tests/real/exports/smb_client.py" one_server $SITE/office "$M/office" "$D"

say "Previous Versions"
echo yesterday >"$M/office/report"
q snapshot create -C "$D"
echo today >"$M/office/report"
expect 0 '^@GMT-' smb 'allinfo report'
expect 0 '^yesterday$' smb "get $(grep -m1 '^@GMT-' <<<"$said")/report -"

say "a client is notified of a file from another mount"
stdbuf -oL smbclient "${share[@]}" -c 'notify /' >notices &
notified() { mktemp "$M/office/news.XXXXXX" && grep news notices; }
until_ok 60 notified
kill $!

say "smbtorture"
for test in smb2.{connect,read.eof,read.position,rw.rw1,mkdir,dir.find,dir.fixed,rename.simple,create.delete} \
    smb2.lock.{rw-shared,rw-exclusive,auto-unlock,contend,overlap} smb2.streams.io; do
    expect 0 '^success: ' smbtorture "${share[@]}" "$test"
done
