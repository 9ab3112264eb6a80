#!/usr/bin/env bash
# `top` and `stats` cut long lines and quit on q, and tables escape names.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
cd "$WORK"
up --no-mount
mkdir 写真写真写真写真
q mount -o writeback --pidfile "$WORK/m.pid" "$D" 写真写真写真写真

python3 - "$D" "$WORK/写真写真写真写真" <<'EOF'
import os, pty, signal, sys, termios, unicodedata
cluster, point = sys.argv[1:]
signal.alarm(120)

def frame(words, columns, key, rows=100):
    pid, terminal = pty.fork()
    if not pid:
        signal.signal(signal.SIGINT, signal.SIG_DFL)
        termios.tcsetwinsize(0, (rows, columns))
        os.execv(os.environ["QFS"], ["quorumfs", *words])
    seen = b""
    while seen.count(b"\033[H") < 2:
        seen += os.read(terminal, 65536)
    os.write(terminal, key)
    assert os.waitpid(pid, 0)[1] == (0 if b"q" in key else signal.SIGINT), words
    assert termios.tcgetattr(terminal)[3] & termios.ECHO
    lines = seen.split(b"\033[H\033[J")[1].decode().splitlines()
    assert all(len(line) + sum(unicodedata.east_asian_width(c) == "W" for c in line) <= columns for line in lines), lines
    assert len(lines) < rows, lines
    return lines

whole, = (line for line in frame(["top", "-C", cluster], 500, b"\3") if line.endswith("写真"))
assert any(line.endswith("/写真+") for line in frame(["top", "-C", cluster], whole.index("写") + 6, b"xq"))
for command in "top", "stats":
    assert any(line.endswith("+") for line in frame([command, point], 30, b"q"))
    assert frame([command, point], 80, b"q", rows=4)[-1].endswith("more lines, which --once shows)")
EOF

say "a snapshot's name cannot control the terminal"
q snapshot create -C "$D" $'a\xc2\x9b2J\xe2\x80\xaeb' >/dev/null
expect 0 '^a\\u009b2J\\u202eb  20' q snapshot list -C "$D"
point=$WORK/写真写真写真写真 file=$'f\e[2J' name=$'c\xc2\x9b2J'
echo old >"$point/$file"
q snapshot create -C "$D" "$name" >/dev/null
rm "$point/$file"
expect 0 ' c\\u009b2J$' q undelete --list "$point/$file"
expect 0 '^restored /f\\x1b\[2J from the snapshot .c\\u009b2J' q undelete "$point/$file"
echo newer >"$point/$file"
expect 0 '^made /f\\x1b\[2J equal to the snapshot .c\\u009b2J' q undelete --replace --from "$name" "$point/$file"

say "columns line up after wide and accented names"
for name in 写真 étés abcd; do q snapshot create -C "$D" $name >/dev/null; done
[ "$(q snapshot list -C "$D" | sed -En 's/^(写真|étés|abcd)( +).*/\2/p' | uniq -c | xargs)" = 3 ] || die "the padding differs"

say "the help of similar commands names the others"
for pair in lock:locks locks:lock status:stats stats:status restore:recover recover:undelete undelete:restore; do
    expect 0 "^  .quorumfs ${pair#*:}. " q "${pair%:*}" --help
done
