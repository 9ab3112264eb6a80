#!/usr/bin/env bash
# limit: 900
# A standby codes the films of a parity volume without a command of its own. Each of its machines alone has all
# documents, also one that was a film.
# shellcheck source=tests/real/lib/pairs.sh
. "$TOP/tests/real/lib/pairs.sh"
has_coded() {
    on vault parity --json | python3 -c 'import json, sys
parity = json.load(sys.stdin)
sys.exit(not parity["coded_bytes"] == parity["volume_bytes"] == int(sys.argv[1]) * 2**20)' "$1"
}
site home init
on home snapshot schedule --off
on home volume create /films --parity
mkdir home/mnt/docs docs
for n in 1 2 3 4; do
    head -c 4M /dev/urandom >home/mnt/films/$n
    head -c 1M /dev/urandom | tee docs/$n >home/mnt/docs/$n
done
site vault init --standby "$(token home)"
for n in 2 3; do site vault$n join "$(on vault token create)"; done
C=$WORK/vault
healthy
copy home vault
expect 0 "/films  \(parity\)" on vault volume list
expect 0 "^parity: on for volumes" on vault parity
on vault parity on --volumes --after 0s
until_ok 90 has_coded 16

say "a film becomes a document"
cp home/mnt/films/1 docs/film
mv home/mnt/films/1 home/mnt/docs/film
head -c 4M /dev/urandom >home/mnt/films/5
copy home vault
until_ok 90 has_coded 20
never_compared
expect 0 "equals its origin" on vault standby verify

say "the disks have the documents three times, and the films in columns"
# The first filler displaces the files from the logs, after which the members drop what they need not keep. They would
# find that again until the checkpoint that the second one causes.
for n in 1 2; do
    dd if="$(filler)" of=home/mnt/filler$n bs=1M count=150 conv=fsync status=none
    copy home vault
    sleep 3 # The drop needs the receipts of the other holders.
done
has_both_kinds() {
    rm -rf out
    mkdir out
    q backup --quiet --skip-damaged --from-survivor "$1" - 2>/dev/null | tar -x -C out docs films || true
    diff -r docs out/docs && ! cmp -s home/mnt/films/5 out/films/5
}
for machine in vault{,2,3}; do
    on "$machine" down --force
    has_both_kinds "$machine"/n?
    on "$machine" up
    healthy
done
