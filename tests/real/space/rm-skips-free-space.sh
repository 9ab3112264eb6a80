#!/usr/bin/env bash
# rm(1), find(1) and their kin call fstatfs only for the type of the filesystem, so they do not wait until the cluster
# has counted earlier removals. Any other program does, including a script of such a name.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
MOUNT_OPTIONS=writeback up --nodes 1
mkdir "$M/directory" "$WORK/program" "$WORK/script"
walkers=(rm find mv du grep chown chgrp)
for name in "${walkers[@]}"; do cp "$(command -v stat)" "$WORK/program/$name"; done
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
for name in "${walkers[@]}"; do
    [ "$(used "$WORK/program/$name")" = "$before" ] || die "$name has asked the cluster again"
done
[ "$("$WORK/script/rm" "$M/directory")" -le $((before - 1024)) ] || die "a script got an old figure"
[ "$(used "$WORK/program/rm")" = "$(used stat)" ] || die "rm did not get the latest figure"
