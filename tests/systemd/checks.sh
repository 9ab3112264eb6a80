# shellcheck shell=bash
# checks.sh - assertions that need only bash and grep, so that they also work in a bare root directory.

say() { echo "--- $*"; }
die() { echo "FAILED: $*" >&2; exit 1; }
# expect CODE PATTERN COMMAND... leaves the output in $said.
expect() {
    local code=0
    said=$("${@:3}" 2>&1) || code=$?
    if [ $code != "$1" ] || ! grep -Eq -- "$2" <<<"$said"; then die "expected exit code $1 and '$2' from '${*:3}', but got $code and: $said"; fi
}
# eventually COMMAND...
eventually() {
    local end=$((SECONDS + 180 * ${QFS_DEADLINE_FACTOR:-1}))
    until "$@" >/dev/null 2>&1; do
        [ $SECONDS -lt $end ] || die "not within the time: $*"
        sleep 0.5
    done
}
