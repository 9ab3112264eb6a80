# shellcheck shell=bash
# guides.sh - follows the pages of docs/guides on five simulated machines that have the package. Source it instead of net.sh.
# shellcheck source=tests/real/lib/debian-hosts.sh
. "$TOP/tests/real/lib/debian-hosts.sh"
HOSTS=5
power_on_with_package
for n in $(seq $HOSTS); do on "$n" "mount -t tmpfs none /srv"; done

# add_user NAME gives the user an account on the first three machines, and a directory in the cluster.
add_user() {
    local n
    for n in 1 2 3; do on $n "useradd --uid 54321 --password '*' --shell /bin/bash --create-home --home-dir /srv/$1 $1"; done
    on 1 "ln -sf /usr/bin/quorumfs /usr/sbin/quorumfs; install -d -o $1 /mnt/quorumfs/$1"
}
# on_as USER N SCRIPT runs the script with that user's own environment, as after a login.
on_as() { on "$2" "setpriv --reuid $1 --regid $1 --init-groups --reset-env bash -ec 'cd; '${3@Q}"; }
export -f on on_as deadline

# guide NAME [HEADING...] runs the commands of a guide or of these sections, and compares their output with the page.
guide() {
    say "$*"
    rm -f "$WORK"/host?.cwd
    python3 "$TOP/tests/real/lib/guide.py" "$TOP/docs/guides/$1.md" "${@:2}"
}

# listing_of NAME HEADING prints the first fenced block below that heading of a guide.
listing_of() { sed -n "/^## $2/,/^\`\`\`$/p" "$TOP/docs/guides/$1.md" | sed '1,/^```/d; $d'; }
# plug_in N PATH [SIZE] mounts an empty disk on that machine.
plug_in() { on "$1" "mkdir -p $2; mount -t tmpfs -o size=${3:-1G} none $2"; }
is_healthy() { on "$1" "quorumfs status --check"; }
