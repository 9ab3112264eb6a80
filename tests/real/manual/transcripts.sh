#!/usr/bin/env bash
# limit: 400
# The README's transcript works for the ordinary user and on the machines that it shows, and prints what it shows. So does
# the manual's recipe for giving existing data a quota.
# shellcheck source=tests/real/lib/debian-hosts.sh
. "$TOP/tests/real/lib/debian-hosts.sh"
power_on_with_package
on 1 "quorumfs init"
for n in 2 3; do on $n "quorumfs join $(on 1 "quorumfs token create")"; done
for n in 1 2 3; do
    on $n "useradd --uid 54321 ann; install -d -o ann /run/ann; ln -sf /usr/bin/quorumfs /usr/sbin/quorumfs"
done
until_ok 60 on 2 "quorumfs status --check"
on 1 "install -d -o ann /mnt/quorumfs/ann"

# type_in HOST COMMAND runs a command as ann. Her current directory carries over.
type_in() {
    on "$1" "cd \"\$(cat /run/ann/cwd 2>/dev/null || echo /run/ann)\"
        HOME=/run/ann TMPDIR=/run/ann setpriv --reuid ann --regid ann --clear-groups bash -ec ${2@Q}'; pwd >/run/ann/cwd'" </dev/null
}
outputs=0 printed=''
while read -r line; do
    if [[ $line =~ ^ann@host([0-9])\$\ (.*) ]]; then
        say "$line"
        printed=$(type_in "${BASH_REMATCH[1]}" "${BASH_REMATCH[2]}")
    elif [ -n "$line" ]; then
        [ "$printed" = "$line" ] || die "the README shows '$line', but the command printed '$printed'"
        outputs=$((outputs + 1))
    fi
done < <(sed -n '/^    ann@/,/^$/p' "$TOP/README.md")
((outputs >= 2)) || die "only $outputs outputs were compared"

say "the README's scratch volume has write-back"
on 1 "$(grep '^    sudo .*/scratch' "$TOP/README.md")"
expect 0 '/scratch .*write-back' on 2 "quorumfs volume list"

say "data keeps its attributes when it gets a quota"
on 1 "mount -t tmpfs none /srv; mkdir -p /srv/data/dir; cd /srv/data; echo text >dir/file; ln dir/file link; chown -R ann ."
on 1 "rsync -aHAXS /srv/data/ /mnt/quorumfs/data/"
on 1 "$(manual_example VOLUMES "A quota for an existing directory")"
expect 0 '^$' on 1 "rsync -aHAXcni /srv/data/ /mnt/quorumfs/data/"
expect 0 ' 10G ' on 2 "df -h /mnt/quorumfs/data"
expect 0 '^2262-' on 1 "touch -d 2300-01-01 /mnt/quorumfs/late; stat -c %y /mnt/quorumfs/late"
