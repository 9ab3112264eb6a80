#!/usr/bin/env bash
# A rewrite shows its progress, continues after it was killed, and stops if the setting changes.
. "$TOP/tests/real/lib/cluster.sh"
. "$TOP/tests/real/lib/compression.sh"
COMPRESSION=''
make_cluster --by-hand node
export QUORUMFS_CLUSTER=$C
log_lines 48M >expected
dd if=expected of="$M/file" bs=1M conv=fsync status=none
remaining() { q compression rewrite / --dry-run --json | jq .rewritten_bytes; }

# midway COMMAND runs a rewrite on a terminal, and pauses it for the shell command once it has shown some progress.
midway() {
    python3 - "$QFS" "$1" <<'PYTHON'
import os, re, select, signal, subprocess, sys, time
terminal, slave = os.openpty()
rewrite = subprocess.Popen([sys.argv[1], "compression", "rewrite", "/"], stderr=slave)
def read():
    return os.read(terminal, 4096).decode() if select.select([terminal], [], [], 0.05)[0] else ""
shown = ""
while not re.search(r"examined [\d.]+M of 48.0M", shown):
    assert rewrite.poll() is None, shown
    rewrite.send_signal(signal.SIGCONT)
    time.sleep(0.002)
    rewrite.send_signal(signal.SIGSTOP)
    shown += read()
subprocess.run(["sh", "-c", sys.argv[2], "sh", str(rewrite.pid)], check=True)
rewrite.send_signal(signal.SIGCONT)
code = rewrite.wait()
print(shown + read())
sys.exit(abs(code))
PYTHON
}

q compression on
expect 9 examined midway "kill -9 \$1"
left=$(remaining)
((0 < left && left < 48 << 20)) || die "the kill left $left bytes"
q compression rewrite / --json | jq -e ".rewritten_bytes <= $left"
[ "$(remaining)" = 0 ]

q compression off
expect 1 "turned on meanwhile; repeat" midway "'$QFS' compression on"
q compression rewrite /
(($(compression_field "$C" stored_bytes) < 6 << 20)) || die "some data is not compressed"
dd if="$M/file" bs=1M iflag=direct status=none | cmp - expected
