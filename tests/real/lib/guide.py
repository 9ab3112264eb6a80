"""guide.py PAGE [HEADING...] runs the console blocks of a guide, or of these sections, on the machines of guides.sh.

A line `hostN# COMMAND` runs as root on that machine, and `USER@hostN$ COMMAND` as that user. It must succeed unless it
ends with `# exits with CODE`. If the page shows output below it, the command must print that, except for the parts that
VARYING describes."""
import os
import re
import subprocess
import sys
import time
from pathlib import Path

from deadlines import scaled

WORK = Path(os.environ["WORK"])
SHOWN_NETWORK, NETWORK = "192.0.2.", os.environ.get("GUIDE_NETWORK", "10.77.0.")
PROMPT = r"(?:host\d#|\w+@host\d\$)"
# These pairs are a pattern in the page, and what it stands for in the output. Small numbers must be equal.
VARYING = [
    (r"\s*\.\.\.\s*", r".*"),
    (r"\s+", r"\s+"),
    (r"pvc-[0-9a-f-]{36}(?:\.\d+)?", r"pvc-[0-9a-f-]{36}(?:\.\d+)?"),
    (r"\b(?:leader|follower)\b", r"(?:leader|follower)"),
    (r"\d{4}-?\d\d-?\d\d[-T ]\d\d:?\d\d(?::?\d\d)?", r"\d[-\d:T ]+\d"),
    (r"\b(?=[a-f]*\d)[0-9a-f]{12,}\b", r"[0-9a-f]+"),
    (r"\b\d+(?:\.\d+)?(?:[KMGT]\b| ?(?:[mu]?s|%|bytes|B|MiB)(?!\w))", r"[\d.]+ ?(?:[KMGTB%]|[mu]?s|bytes|MiB)?"),
    (r"(?<![\d.])\d{2,}(?![\d.])", r"\d+"),
]
# A person takes a moment between two commands, in which a node starts or catches up.
REPEATABLE = r"quorumfs status(?! --clear)|quorumfs scrub|quorumfs .*--dry-run|curl "
REPEATABLE += r"|qfs (status|volume list|member list)|kubectl .*(get|status|logs) "


def steps(page, headings):
    """Yields the prompt, the command and the shown output of each step."""
    sections = dict(re.findall(r"^## ([^\n]+)\n(.*?)(?=^## |\Z)", page, re.M | re.S))
    for heading in headings or sections:
        for block in re.findall(r"^```console\n(.*?)^```$", sections[heading], re.M | re.S):
            yield from re.findall(rf"^({PROMPT}) ((?:.*\\\n)*.*)\n((?:(?!{PROMPT} ).*\n)*)", block, re.M)


def matches(shown, printed):
    parts = re.finditer("|".join(f"({pattern})" for pattern, _ in VARYING) + "|.", shown.strip())
    pattern = "".join(VARYING[part.lastindex - 1][1] if part.lastindex else re.escape(part[0]) for part in parts)
    return re.fullmatch(pattern, printed, re.S)


def run(prompt, command):
    """Keeps the host's current directory. `join` gets the next of the tokens that were printed last."""
    user, _, host = prompt[:-1].rpartition("@")
    directory, tokens = "~/.cwd" if user else WORK / f"{host}.cwd", WORK / "tokens"
    typed = ""
    if command == "quorumfs join":
        typed, _, rest = tokens.read_text().partition("\n")
        tokens.write_text(rest)
    script = f'cd "$(cat {directory} 2>/dev/null || echo ~)"; trap "pwd >{directory}" EXIT; {command}'
    script = script.replace(SHOWN_NETWORK, NETWORK)
    call = ['on_as "$@"', "-", user] if user else ['on "$@"', "-"]
    with open(WORK / "printed", "w+") as output:  # A pipe would stay open in the daemons that the command starts.
        code = subprocess.run(["bash", "-c", *call, host[-1], script], input=typed, text=True, stdout=output,
                              stderr=output).returncode
        output.seek(0)
        printed = output.read().replace(NETWORK, SHOWN_NETWORK).strip()
    if found := re.findall(r"qfs1\S+", printed):
        tokens.write_text("\n".join(found))
    return code, printed


def follow(prompt, command, shown):
    wanted = int((re.findall(r"# exits with (\d+)$", command) or [0])[0])
    deadline = time.monotonic() + (scaled(60) if re.match(REPEATABLE, command) else 0)
    while True:
        code, printed = run(prompt, command)
        good = code == wanted and (not shown or matches(shown, printed))
        if good or time.monotonic() > deadline:
            break
        time.sleep(0.5)
    print(f"{prompt} {command}\n{printed}", flush=True)
    if not good:
        sys.exit(f"FAILED: that command exited with {code}, and the page shows:\n{shown}")


if __name__ == "__main__":
    commands = list(steps(Path(sys.argv[1]).read_text(), sys.argv[2:]))
    assert commands, "the guide has no commands there"
    for step in commands:
        follow(*step)
