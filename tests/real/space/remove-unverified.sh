#!/usr/bin/env bash
# A removal waits for the scrub of a member that only the command cannot reach, and is refused if one is down.
. "$TOP/tests/real/lib/copies.sh"
make_cluster --by-hand node node node node node
q copies all -C "$C"
put_files files 2
agree
first=$(leader)
hidden=$((first % 5 + 1)) leaver=$(((first + 1) % 5 + 1))
cp "$QFS" /run/quorumfs
remove() { setpriv --reuid 65534 /run/quorumfs member remove -C "$C" "$@"; }
ip rule add pref 10 lookup local
ip rule del pref 0
ip rule add pref 5 uidrange 65534-65534 dport 710$hidden prohibit

expect 3 "node $hidden .*has yet to verify.*can reach that node" remove $leaver --timeout "$(deadline 5)s"
ip rule del pref 5
passes=$(field $hidden scrub_passes)
expect 0 "node $leaver: removed" remove $leaver
(($(field $hidden scrub_passes) > passes)) || die "node $hidden was not scrubbed"

end $hidden
expect 1 "stays a member.*too few" remove $(((first + 2) % 5 + 1))
intact files
