#!/usr/bin/env bash
# writeback: yes
# A volume's label says which claim gets it after a loss of Kubernetes. No copy, restore or rollback changes that label.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
up --nodes 1 >/dev/null
cd "$WORK"
export QUORUMFS_CLUSTER=$C
LABEL=trusted.quorumfs.claim
has_label() { expect 0 "^bound shop/$2\$" getfattr --absolute-names --only-values -n $LABEL "$M/$1"; }
relabel() { setfattr -x $LABEL "$M/$1"; setfattr -n $LABEL -v "bound shop/$2" "$M/$1"; sync "$M/$1"; }
for volume in a b c; do
    q volume create /$volume
    setfattr -n $LABEL -v "bound shop/$volume" "$M/$volume"
done
echo first >"$M/a/file"
setfattr -n trusted.other -v kept "$M/a"

say "a copy neither replaces nor removes it"
rsync -aHAX --delete "$M/a/" "$M/b"
expect 0 kept getfattr -n trusted.other "$M/b"
has_label b b
cp -a "$M/a/." "$M/b"
has_label b b
mkdir plain
rsync -aHAX --delete plain/ "$M/b"
has_label b b
expect 1 'not permitted' setfattr -n $LABEL -v 'bound shop/a' "$M/b"
setfattr -n $LABEL -v 'bound shop/b' "$M/b"
has_label b b

say "a rollback keeps the label of the claim that has the volume now"
sync "$M/a/file" "$M/a"
q snapshot create before --volume /a
q snapshot create old
q backup --path /a --snapshot old full.tar
echo second >"$M/a/file"
relabel a renamed
sync "$M/a/file"
q snapshot create new
q backup --path /a --snapshot new --since old increment.tar
q volume rollback /a before
expect 0 first cat "$M/a/file"
has_label a renamed

say "a restore gives the archive's last label only to a volume that has none"
q restore --to /b full.tar
has_label b b
q restore --to /c full.tar increment.tar
expect 0 second cat "$M/c/file"
has_label c c
q restore --to /new full.tar increment.tar
has_label new renamed
