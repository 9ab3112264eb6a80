"""The workloads of the shell suite, and their inputs.

A script runs in a directory on the mount, after the rows above it. $IN has the inputs, $SCRATCH is an empty local
directory, and $FILES is the number of source files. The text and the large file grow with that number."""
import json
import random
import re
from pathlib import Path
from typing import NamedTuple

from .system import AS_USER, USER, run


class Row(NamedTuple):
    title: str
    script: str
    before: str = ""    # is not timed, and provides whatever an omitted row would have left

    @property
    def name(self) -> str:
        return re.sub(r"\W+", "-", self.title)


TREE = "mkdir -p {0}; [ -e {0}/src ] || tar xf $IN/src.tar -C {0}"
REPO = "[ -e clone ] || git clone -q file://$IN/repo clone"
BIG = "[ -e big ] || cp $IN/big big"
WORK = [
    Row("tar x", "mkdir a; tar xf $IN/src.tar -C a"),
    Row("tar x, user", f"{' '.join(AS_USER)} tar xf $IN/src.tar -C u", f"install -d -o {USER} u"),
    Row("cp -a, within", "cp -a a within", TREE.format("a")),
    Row("cp -a", "cp -a $IN/src cp-a"),
    Row("cp -r", "cp -r $IN/src cp-r"),
    Row("cp, flat", "cp $IN/src/*/*/* ."),
    Row("mv, from a disk", "mv $SCRATCH/src moved", "cp -a $IN/src $SCRATCH/src"),
    Row("unzip", "unzip -q $IN/src.zip -d unzip"),
    Row("cpio -i", "mkdir cpio; cpio --quiet -idm -D cpio <$IN/src.cpio"),
    Row("install", "install -D -m 644 -t installed $IN/src/*/*/*"),
    Row("rsync -a", "rsync -a $IN/src/ rsync"),
    Row("rsync -a, unchanged", "rsync -a $IN/src/ a/src", TREE.format("a")),
    Row("chown -R, unchanged", "chown -R 1000:1000 a/src", TREE.format("a")),
    Row("chmod -R, unchanged", "chmod -R go-w a/src", TREE.format("a")),
    Row("sed -i", "sed -i s/line/row/ a/src/*/*/*", TREE.format("a")),
    Row("patch", "patch -s -p1 -d p/src <$IN/src.diff", TREE.format("p")),
    Row("gzip -r", "gzip -rn p", TREE.format("p")),
    Row("find -delete", "find p -type f -delete", TREE.format("p")),
    Row("rm -rf", "rm -rf a", TREE.format("a")),
    Row("split", "mkdir parts; head -$((FILES * 50)) $IN/text | split -a4 -l50 - parts/"),
    Row("echo >file", "for ((i = 0; i < FILES; i++)); do echo $i >state; done"),
    Row("echo >>log", "for ((i = 0; i < FILES; i++)); do echo $i >>log1; done"),
    Row("open log", "for ((i = 0; i < FILES; i++)); do echo $i; done >>log2"),
    Row("flock, append", "for ((i = 0; i < FILES / 10; i++)); do flock lock echo $i >>log3; done"),
    Row("dd bs=4k", "dd if=$IN/text of=dd bs=4k status=none"),
    Row("sort -o", "sort -o sorted $IN/text"),
    Row("sort -o, again", "sort -ro sorted $IN/text", "touch sorted"),
    Row("grep >file", "grep line $IN/text >found"),
    Row("tar c", "tar cf out.tar -C $IN text"),
    Row("zip -r", "here=$PWD; cd $IN; zip -qrX $here/out.zip src"),
    Row("curl -o", "curl -so curl file://$IN/big"),
    Row("pipe >file", "cat $IN/big | cat >piped"),
    Row("shutil.copy", "python3 -S -c 'import shutil, sys; shutil.copy(sys.argv[1], \"shutil\")' $IN/big"),
    Row("dd bs=1M", "dd if=$IN/big of=big bs=1M status=none"),
    Row("dd bs=16M", "dd if=$IN/big of=big16 bs=16M status=none"),
    Row("warm read, 1M", "for i in {1..10}; do dd if=big of=/dev/null bs=1M status=none; done",
        f"{BIG}; cat big big >/dev/null"),
    Row("warm read, 4k", "dd if=big of=/dev/null bs=4k status=none", f"{BIG}; cat big >/dev/null"),
    Row("rsync --inplace", "rsync -I --inplace --no-whole-file $IN/big2 big", BIG),
    Row("nameless file", "cat $IN/text | TMPDIR=. tac >/dev/null"),
    Row("git clone", REPO),
    Row("git checkout", "git -C clone checkout -q other", REPO),
    Row("git commit", "cd clone; git add -A; git commit -qm more",
        f"{REPO}; sed -i s/of/in/ clone/src/*/*/*0.c"),
    Row("git gc", "git -C clone gc -q", REPO),
    Row("make", "make -s -C make", "cp -r $IN/make ."),
    Row("python -m venv", "python3 -m venv --without-pip venv; python3 -m zipfile -e $IN/src.zip venv/lib"),
    Row("compileall", "python3 -m compileall -q py", "cp -r $IN/py ."),
    Row("npm install", "mkdir npm; cd npm; echo {} >package.json; npm install -s --offline --no-audit --no-fund "
        "--no-update-notifier --cache $SCRATCH/npm $IN/*.tgz"),
]

# Each of these scripts makes $CALLS small changes. The rehearsal lets the cluster adapt to the writer.
CHMOD = "touch lone; python3 -Sc \"import os; [os.chmod('lone', 0o600 + n % 2) for n in range($CALLS)]\""
WRITE = "dd if=$IN/big of=lone bs=4k count=$CALLS conv=notrunc status=none"
WRITERS = "seq 16 | xargs -P16 -I{} dd if=$IN/big of=writer{} bs=4k count=$((CALLS / 16)) conv=notrunc status=none"
COMMITS = [Row("lone chmod", CHMOD, CHMOD), Row("lone write", WRITE, WRITE), Row("sixteen writers", WRITERS, WRITERS)]

VARIABLES = ("LC_ALL=C", "GIT_CONFIG_GLOBAL=/dev/null", "GIT_AUTHOR_NAME=a", "GIT_AUTHOR_EMAIL=a",
             "GIT_COMMITTER_NAME=a", "GIT_COMMITTER_EMAIL=a")
ARCHIVES = """
    chown -R 1000:1000 src; find . -exec touch -d 2020-01-01 {} +
    tar cf src.tar src; zip -qr src.zip src; find src | cpio --quiet -oH newc >src.cpio
    cp -r src new; sed -i 2s/line/row/ new/*/*/*; diff -ru src new >src.diff || [ $? = 1 ]
    for n in 0 1 2 3; do tar czf p$n.tgz -C npm$n package; done
    git init -q -b main repo; cp -r src repo; cd repo; git add .; git commit -qm one; git checkout -qb other
    sed -i s/file/part/ src/*/*/*[05].c; git commit -qam two; git checkout -q main; git gc -q"""


def generate(inputs: Path, files: int) -> None:
    def write(name: str, text: str) -> None:
        (inputs / name).parent.mkdir(parents=True, exist_ok=True)
        (inputs / name).write_text(text)

    draw = random.Random(1)
    for n in range(files):
        lines = range(draw.randrange(5, 600))
        write(f"src/{n // 300}/{n // 10}/f{n}.c", "".join(f"line {i} of file {n}\n" for i in lines))
        write(f"npm{n % 4}/package/lib/{n // 40}/m{n}.js", f"exports.n = {n}\n" * 50)
    for n in range(files // 4):
        write(f"py/{n // 10}/m{n}.py", "".join(f"def f{i}(): return {i}\n" for i in range(30)))
    for n in range(4):
        write(f"npm{n}/package/package.json", json.dumps({"name": f"p{n}", "version": "1.0.0"}))
    for n in range(files // 25):
        write(f"make/c{n}.c", "".join(f"int f{n}_{i}(int a) {{ return a * {i}; }}\n" for i in range(20)))
    write("make/main.c", "int main(void) { return 0; }\n")
    write("make/Makefile",
          "CFLAGS=-g\nall: $(patsubst %.c,%.o,$(wildcard *.c))\n\tar rcs l.a $^\n\tcc -o a $^\n\tstrip a\n")
    write("text", "".join(f"line {draw.randrange(10**9)} of a text\n" for _ in range(files * 400)))
    data = draw.randbytes(files << 16)
    (inputs / "big").write_bytes(data)
    (inputs / "big2").write_bytes(b"".join(b"new" + data[at + 3:at + 2**18] for at in range(0, len(data), 2**18)))
    run("env", "-C", inputs, *VARIABLES, "bash", "-ec", ARCHIVES)
