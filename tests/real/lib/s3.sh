# shellcheck shell=bash
# s3.sh - for the recipes that use S3. Source it instead of debian-hosts.sh. Clients get a loopback endpoint and static
# credentials, and the machines have no route out.
# shellcheck source=tests/real/lib/debian-hosts.sh
. "$TOP/tests/real/lib/debian-hosts.sh"
unset "${!AWS_@}" "${!RCLONE_@}" "${!RESTIC_@}" {http,https,all}_proxy {HTTP,HTTPS,ALL}_PROXY
export AWS_EC2_METADATA_DISABLED=true ENDPOINT=http://127.0.0.1:9000
PATH=$TOP/build-peers/bin:$PATH
installed curl rclone
rclone serve s3 --help | grep -q -- --auth-key || die "this rclone cannot serve S3; run scripts/setup --tests"

# s3 PATH [CURL_OPTION...] makes one request to this machine's server.
s3() {
    curl -sS --fail --aws-sigv4 aws:amz:us-east-1:s3 --user "ACCESS:${SECRET:-SECRET}" \
        -H 'x-amz-content-sha256: UNSIGNED-PAYLOAD' "$ENDPOINT/$1" "${@:2}"
}
export -f s3

# serve_s3 N [DIR] starts the manual's server on that machine, for its own directory or for DIR.
serve_s3() {
    in_background "$1" "rclone$1" "$(manual_example SHARING "Starting the server" | sed "s|/mnt/s3|${2:-&}|")"
    until_ok 60 on "$1" "s3 ''"
}
