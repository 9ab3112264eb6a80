#!/usr/bin/env bash
# limit: 300
# tier: gate
# The services and the standby's snapshots of volumes that release 0.14.0 wrote are taken over. What its killed commands
# have left is never taken for complete, and can be finished.
# shellcheck source=tests/real/lib/pairs.sh
. "$TOP/tests/real/lib/pairs.sh"
use_fixture_sites
tar -xJf "$TOP/tests/fixtures/sites-0.14.0.tar.xz"
shift_clock $(($(cat written) + 60 - $(date +%s)))
M=$SITES/home/mnt
has_switched() { on "$1" status --json | grep '"format_level": "0.15'; }
has_tree() { (cd "$M/$1/tree" && find . -type f | sort | xargs sha256sum) | diff record/tree -; }
for name in vault home; do
    on $name up
    until_ok 30 has_switched $name
done

say "the services keep their machines and their orders"
kept='map([.name, .volume, .should_run, [.machines[].host]])'
diff <(jq "$kept" record/services.json) <(on home service list --json | jq "$kept")
for name in web mail; do expect 0 "^$name\$" cat "$M/$name/data"; done

say "a service that should run keeps its volume, although no machine holds it"
on home volume release --force /web
on home volume list /web --json | grep '"holder": null'
expect 1 'has not been stopped' on home volume delete --recursive --yes /web

say "the standby keeps the history of both volumes"
while read -r name state; do expect 0 "^$state\$" cat "vault/mnt/latest/db/.snapshots/$name/state"; done <record/db
on vault snapshot list --json | jq --exit-status 'any(.volumes[]; .id == 5 and .count == 3)'

say "a file that was closed before its deletion stays closed"
expect 0 '^secret$' cat "$M/.snapshots/whole/closed/file"
# shellcheck disable=SC2016 # The inner shell expands it.
expect 1 'Permission denied' sh -c 'cd "$0" && setpriv --reuid 4321 --regid 4321 --clear-groups cat file' "$M/.snapshots/whole/closed"

say "the unfinished restore, clone and undelete"
on home volume list /half --json | jq --exit-status '.volumes[0].unfinished'
on home restore --replace --to /half record/half.tar
for path in drafted plain/tree; do refute test -e "$M/$path"; done
on home volume clone /many /drafted
on home undelete --from whole /plain/tree
for path in half drafted plain; do has_tree $path; done
refute compgen -G "$M/.*drafted*"
refute compgen -G "$M/plain/.unfinished*"
on home volume list --json | jq --exit-status 'all(.volumes[]; .unfinished | not)'

say "the pairing continues"
copy home vault
diff -r "$M/half" vault/mnt/latest/half
never_compared
