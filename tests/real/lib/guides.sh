# shellcheck shell=bash
# guides.sh - follows the pages of docs/guides on five simulated machines that have the package. Source it instead of net.sh.
# shellcheck source=tests/real/lib/debian-hosts.sh
. "$TOP/tests/real/lib/debian-hosts.sh"
HOSTS=5
power_on_with_package
for n in $(seq $HOSTS); do on "$n" "mount -t tmpfs none /srv"; done
export -f on deadline

# guide NAME [HEADING...] runs the commands of a guide or of these sections, and compares their output with the page.
guide() {
    say "$*"
    rm -f "$WORK"/host?.cwd
    python3 "$TOP/tests/real/lib/guide.py" "$TOP/docs/guides/$1.md" "${@:2}"
}

# plug_in N PATH [SIZE] mounts an empty disk on that machine.
plug_in() { on "$1" "mkdir -p $2; mount -t tmpfs -o size=${3:-1G} none $2"; }
is_healthy() { on "$1" "quorumfs status --check"; }
