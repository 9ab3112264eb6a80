#!/usr/bin/env bash
# limit: 600
# A dead member has the only copy of more small files than one page of a trial holds. Its forced removal lists exactly
# those that cannot be read afterwards.
# shellcheck source=tests/real/lib/copies.sh
. "$TOP/tests/real/lib/copies.sh"
make_cluster --by-hand node node node
q copies -C "$C" 1
mkdir "$M/many"
head -c 12M /dev/urandom | split -b 3K -a 4 -d - "$M/many/"
# Later writes push the files out of the logs.
put_files later 2
await "sum(m['last_copy_bytes'] for m in members) > 13 * $MIB"
until_ok 90 stores_less $((36 * MIB)) 1 2 3 # Each copy takes 20 MiB, and each log 4 MiB.
dead=$(placement "max(member, key=lambda m: member[m]['last_copy_bytes'])")
end "$dead"
await "not member[$dead]['reachable']"

listed() { sed -n 's,^  many/\([0-9]*\) (.*,\1,p' <<<"$said" | sort; }
expect 0 "anyway, which loses that data" q member remove -C "$C" "$dead" --force
(($(listed | wc -l) > 1024)) || die "only $(listed | wc -l) files are listed"
umount "$M"
mount_cluster "$M"
python3 - "$M/many" >unreadable <<'EOF'
import errno, pathlib, sys
for file in sorted(pathlib.Path(sys.argv[1]).iterdir()):
    try:
        file.read_bytes()
    except OSError as error:
        assert error.errno == errno.EIO, error
        print(file.name)
EOF
listed | cmp - unreadable
