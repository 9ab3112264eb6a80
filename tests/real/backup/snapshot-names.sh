#!/usr/bin/env bash
# limit: 300
# No command takes a name that means two snapshots. The path in .snapshots reaches each of them.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
# shellcheck source=tests/real/lib/rivals.sh
. "$TOP/tests/real/lib/rivals.sh"
up --nodes 1 >/dev/null
cd "$WORK"
export QUORUMFS_CLUSTER=$C
quorumfs() { q "$@"; }
date='[0-9]{4}-[0-9]{2}-[0-9]{2} [0-9:]{8}'
has() { expect 0 "^$1\$" cat "$M/db/orders"; }
q volume create /db

say "no pair is created"
q snapshot create own --volume /db
q snapshot create whole
expect 1 "would mean two.*volume's of $date.* /db/.snapshots/own" q snapshot create own
expect 1 "would mean two.*cluster's of $date.* /.snapshots/whole" q snapshot create whole --volume /db

say "a pair is refused"
orders() { echo "$1" >"$M/db/orders"; }
make_rivals /db 'orders january' 'orders february'
orders broken
both="two snapshots are named.*volume's of $date.* /db/.snapshots/$name, and the cluster's of $date.* /.snapshots/$name"
expect 1 "$both" q volume rollback /db "$name"
expect '[14]' "$both" q volume clone /db /copy --from "$name"
expect 1 "$both" q undelete --from "$name" /db/orders --to /db/copy
expect 1 "$both" q backup --snapshot "$name" --path /db db.tar
expect 1 "$both" q snapshot diff "$name" --path /db
mkdir view
expect 1 "both have a snapshot named" q mount -o "snapshot=$name" "$C:/db" view
[ "$(grep -Ec "'s snapshot '$name' is of $date" <<<"$said")" = 2 ] || die "$said"
q snapshot create later --volume /db
expect 1 "$both" q backup --snapshot later --since "$name" --path /db db.tar
chmod 777 "$M/db"
chmod a+rx "$WORK" "$WORK/.." "$D"
cp "$QFS" program
as_user() { setpriv --reuid 1234 --regid 1234 --clear-groups env -u QUORUMFS_CLUSTER ./program "$@"; }
expect 1 "$date.* $M/.snapshots/$name/db/orders" as_user undelete --from "$name" "$M/db/orders" --to "$M/db/copy"
as_user undelete "$M/.snapshots/$name/db/orders" --to "$M/db/copy"
expect 0 '^february$' cat "$M/db/copy"
has broken

say "each has a path"
expect 0 "that snapshot has the state of $date" q volume rollback /db "/.snapshots/$name"
has february
q volume rollback /db "$M/db/.snapshots/$name"
has january
q undelete --replace "$M/.snapshots/$name/db/orders"
has february
expect 0 '^january$' tar -xO orders < <(q backup -q --path "/db/.snapshots/$name" -)
expect 1 'no snapshot named' q volume rollback /db "/other/.snapshots/$name"

say "a scheduled snapshot needs only its name"
q snapshot schedule --weekly 1
q snapshot schedule --weekly 1 --volume /db
weekly() { q snapshot list "$@" | grep -o '^weekly-[0-9-]*'; }
until_ok 20 weekly --volume /db
orders broken
q volume rollback /db "$(weekly)"
has february

say "a survivor's export refuses the pair too"
down
expect 1 'two snapshots are named' q backup --from-survivor "$D/n1" --snapshot "$name" --path db db.tar
expect 0 '^january$' tar -xO orders < <(q backup -q --from-survivor "$D/n1" --path "db/.snapshots/$name" -)
