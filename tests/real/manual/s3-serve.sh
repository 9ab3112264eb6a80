#!/usr/bin/env bash
# limit: 400
# rclone serves a directory as docs/SHARING.md says, on machines whose main mounts use write-back. Every upload that it has
# acknowledged survives the loss of its machine.
# shellcheck disable=SC2016 # The scripts for `on` are expanded on the machines.
# shellcheck source=tests/real/lib/s3.sh
. "$TOP/tests/real/lib/s3.sh"
installed socat
power_on_with_package
form_cluster --writeback
for n in 1 2; do
    on $n "$(manual_example SHARING "Serving a directory")"
    serve_s3 $n
done

say "repeating the recipe leaves the directory writable, and adds no second entry"
on 1 "$(manual_example SHARING "Serving a directory")"
expect 0 '^1$' on 1 "grep -c /mnt/s3 /etc/fstab"

say "a request needs the secret"
on 1 "s3 bucket -X PUT"
expect 22 403 on 1 "SECRET=wrong s3 bucket"
expect 22 'error: 40' on 1 'curl -sS --fail $ENDPOINT/bucket'

say "objects are files, and each server sees the changes of other machines after a second"
expect 22 404 on 2 "s3 bucket/note"
on 1 "s3 bucket/note -X PUT --data-binary first"
sleep 1
expect 0 '^first$' on 2 "s3 bucket/note"
on 3 "cd /mnt/quorumfs/s3/bucket; grep -x first note; echo second version >note"
sleep 1
expect 0 '^second version$' on 2 "s3 bucket/note"

say "the server is idle after uploads and deletions"
on 1 'for n in 1 2 3; do s3 bucket/old/$n/a -X PUT --data-binary a; s3 bucket/old/$n/b -X PUT --data-binary b; s3 bucket/old/$n/a -X DELETE; done'
ticks() { awk '{ print $14 + $15 }' "/proc/$(pgrep --ns "$(<host1.pid)" --nslist net --exact rclone)/stat"; }
before=$(ticks)
sleep 5
used=$(($(ticks) - before))
((used < 15)) || die "rclone has used $used ticks of processor time"

say "the machine is lost during an upload, and after one that had several parts"
head -c 11M /dev/urandom >large
on 1 'rclone copyto "$WORK/large" :s3:bucket/large --s3-provider Rclone --s3-endpoint $ENDPOINT --s3-env-auth=false \
    --s3-access-key-id ACCESS --s3-secret-access-key SECRET --s3-upload-cutoff 5M --s3-use-multipart-uploads=true'
on 1 'for n in $(seq 30); do s3 bucket/new/$n -X PUT --data-binary "object $n"; done'
# A relay holds back the end of the last upload until the machine is cut off. A write-back mount would still accept it.
head -c 300000 large >last
echo '{ head -c 300000; until [ -e cut ]; do sleep 0.01; done; cat; } | socat -t 60 - TCP:127.0.0.1:9000' >relay
in_background 1 relay 'cd "$WORK"; socat UNIX-LISTEN:/run/relay EXEC:"sh relay"'
until_ok 30 on 1 "test -S /run/relay"
in_background 1 last 'cd "$WORK"; s3 bucket/new/last --upload-file last --unix-socket /run/relay; touch acknowledged'
upload=$!
until_ok 60 on 1 'find /mnt/s3/bucket/new -name "last*" -size +200k | grep .'
kill -0 $upload
lose_machine 1 touch cut
refute test -e acknowledged
expect 0 'degraded' on 2 "s3 bucket/after -X PUT --data-binary after; quorumfs status"
on 2 's3 bucket/large | cmp - "$WORK/large"'
on 2 'for n in $(seq 30); do s3 bucket/new/$n; echo; done' | diff <(seq -f 'object %g' 30) -
