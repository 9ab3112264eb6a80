#!/usr/bin/env bash
# release: 0.9.0
# A machine that is refused for its release joins by the printed steps, although the refused command left its node running.
# shellcheck source=tests/real/lib/cluster.sh
. "$TOP/tests/real/lib/cluster.sh"
old=$("$TOP/tests/real/old/build.sh" 0.9.0)
q init --dir m1 --address "$(addr 1)" >/dev/null
echo text >m1/mnt/file
join=(join "$(q token create -C m1)" --dir m2 --address "$(addr 2)")

expect 1 'runs quorumfs 0.9.0' "$old" "${join[@]}"
expect 1 'runs quorumfs 0.9.0.*quorumfs down --dir' q "${join[@]}"
q down --dir m2
expect 0 'mounted at' q "${join[@]}"
expect 0 '^text$' cat m2/mnt/file
