# shellcheck shell=bash
# bootstrap.sh - creates Debian root directories from the mirror that this machine's apt uses.

# bootstrap SUITE DIR MMDEBSTRAP_OPTION... also passes on apt's settings for that mirror, such as a proxy.
bootstrap() {
    local mirror=${QFS_MIRROR:-} settings
    # shellcheck disable=SC2016 # apt expands the field.
    [ -n "$mirror" ] || mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Label: Debian' | sed -n 1p)
    if [ -z "$mirror" ]; then
        echo "test: apt knows no Debian mirror; run 'apt-get update', or set QFS_MIRROR to the URL of one" >&2
        return 1
    fi
    mapfile -t settings < <(apt-config dump | sed -En 's/^Acquire::(https?::|Check-|Retries)/--aptopt=&/p')
    echo "installing Debian $1 in $2"
    mmdebstrap --quiet "${settings[@]}" "${@:3}" "$1" "$2" "$mirror"
}
