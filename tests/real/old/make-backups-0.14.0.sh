#!/usr/bin/env bash
# Writes tests/fixtures/backup-0.14.0.tar.zst, which holds these backups. None records where it was made.
# usage: QFS=PROGRAM_OF_0.14.0 WORK=EMPTY_DIRECTORY TOP=$PWD $PWD/tests/real/old/make-backups-0.14.0.sh
#
#     db.tar, later.tar    the volume /db, and an increment. The first has the draft of an undelete, and the second removes it.
#     live.tar, empty.tar  a volume with --no-snapshots, from the current tree and from a snapshot
#     half.tar             an unfinished volume
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
up --nodes 1 >/dev/null
cd "$WORK"
export QUORUMFS_CLUSTER=$C
draft=$M/db/.unfinished-undelete.0123456789abcdef.1
q volume create /db
q volume create /cache --no-snapshots
mkdir -p "$M/db/tables" "$draft/empty"
echo first | tee "$M/db/tables/orders" "$draft/part" >"$M/cache/file"
q snapshot create first
rm -r "$draft"
echo later >"$M/db/tables/orders"
q snapshot create later
q backup --path /db --snapshot first db.tar
q backup --path /db --snapshot later --since first later.tar
q backup --path /cache live.tar
q backup --path /cache --snapshot first empty.tar
expect 1 incomplete q restore --replace --to /db - < <(head -c 6k db.tar)
q backup --path /db half.tar
tar --zstd --owner 0 --group 0 --numeric-owner -cf "$TOP/tests/fixtures/backup-0.14.0.tar.zst" {db,later,live,empty,half}.tar
