#!/usr/bin/env bash
# limit: 400
# The guide to Docker works as written, with Debian's engine. One machine plays all hosts.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
# shellcheck source=tests/real/lib/admin.sh
. "$TOP/tests/real/lib/admin.sh"
isolate --net --pid --fork --kill-child --mount-proc
# shellcheck source=tests/real/lib/docker.sh
. "$TOP/tests/real/lib/docker.sh"
needs rsync
prepare_for_containers
cd "$WORK"
mkdir -p bin image/bin
ln -s "$QFS" bin/quorumfs
up --nodes 1 --no-mount >/dev/null
second_mount
start_plugin
launch_engine
until_ok 60 docker version
cp "$(command -v busybox)" image/bin/sh
tar -C image -c . | docker import - busybox >/dev/null

on() { HOME=$WORK bash -ec "${2//\/mnt\/quorumfs/$WORK/m2}" | sed "s|$WORK/m2|/mnt/quorumfs|"; return "${PIPESTATUS[0]}"; }
export -f on
QUORUMFS_CLUSTER=$D PATH=$WORK/bin:$PATH python3 "$TOP/tests/real/lib/guide.py" "$TOP/docs/guides/docker.md"
refute grep data <<<"$(q volume list -C "$D")"
stop_engine_and_plugin
