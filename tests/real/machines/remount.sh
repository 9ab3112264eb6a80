#!/usr/bin/env bash
# A command that mounts again loses no kept pages, and options that do not work leave the mount with its earlier ones.
# shellcheck source=tests/real/lib/addresses.sh
. "$TOP/tests/real/lib/addresses.sh"
# shellcheck source=tests/real/lib/mapped.sh
. "$TOP/tests/real/lib/mapped.sh"
q init --dir m1 --address 10.1.0.1 >/dev/null
q join "$(q token create -C m1 --role read-write)" --dir m2 >/dev/null
has_option() { findmnt -no OPTIONS "$1/mnt" | grep -q "$2"; }

# keep_pages MACHINE VOLUME fills a new volume through a mapping, and save_pages follows the advice of the refusal.
keep_pages() {
    q volume create -C m1 "/$2" --size 4K >/dev/null
    store_mapped "$1/mnt/$2/file"
}
save_pages() {
    q volume set -C m1 "/$1" --size 1M >/dev/null
    until_ok 60 has_stores "$2/mnt/$1/file"
}

say "kept pages prevent other options and --no-mount"
keep_pages m1 first
for option in --mount-options=noexec --no-mount; do
    expect 1 "keeps 64.* left unchanged.*raise the quota" q init --dir m1 "$option"
    mountpoint -q m1/mnt
done
save_pages first m2
q init --dir m1 --mount-options noexec >/dev/null
has_option m1 noexec

say "a process that keeps them after umount is not ended"
keep_pages m2 second
expect 1 "quota" sync m2/mnt/second/file
process=$(<m2/mnt.pid)
umount m2/mnt
until_ok 30 compgen -G "m2/mounts/closing.kept.*"
expect 1 "process $process keeps .*raise the quota" q join --dir m2 --mount-options noexec
q join --dir m2 >/dev/null
save_pages second m1
has_stores m2/mnt/second/file

say "options that do not work are not stored"
q join "$(q token create -C m1 --role read-write)" --dir m3 --writeback --mount-options noexec >/dev/null
q join "$(q token create -C m1 --role read-only)" --dir m4 --mount-options noexec >/dev/null
for run in "m3 sync" "m3 log=$WORK/absent/log" "m3 subdir=absent" "m4 inotify"; do
    read -r dir options <<<"$run"
    expect '[123]' "mounted again with its earlier options" q join --dir "$dir" --mount-options "$options"
    has_stores "$dir/mnt/first/file"
    q down --dir "$dir" >/dev/null
    q up --dir "$dir" >/dev/null
    has_option "$dir" noexec
done
