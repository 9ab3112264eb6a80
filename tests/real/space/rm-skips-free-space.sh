#!/usr/bin/env bash
# rm(1) calls fstatfs only for the type of the filesystem, so it does not wait until the cluster has counted earlier
# removals. Any other program does, including a script of that name.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
MOUNT_OPTIONS=writeback up --nodes 1
mkdir "$M/directory" "$WORK/program" "$WORK/script"
cp "$(command -v stat)" "$WORK/program/rm"
cat >"$WORK/script/rm" <<'END'
#!/usr/bin/python3
import os, sys
space = os.statvfs(sys.argv[1])
print(space.f_blocks - space.f_bfree)
END
chmod +x "$WORK/script/rm"
used() { echo $(($("$1" -f -c '%b - %f' "$M/directory"))); }

head -c 4M /dev/urandom >"$M/directory/file"
sync "$M"
before=$(used "$WORK/program/rm")
[ "$before" -ge 1024 ] || die "the first reply has $before blocks instead of the real figure"
rm "$M/directory/file"
[ "$(used "$WORK/program/rm")" = "$before" ] || die "rm has asked the cluster again"
[ "$("$WORK/script/rm" "$M/directory")" -le $((before - 1024)) ] || die "a script got an old figure"
[ "$(used "$WORK/program/rm")" = "$(used stat)" ] || die "rm did not get the latest figure"
