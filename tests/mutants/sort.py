#!/usr/bin/env python3
"""sort.py moves each mutant at the top of tests/mutants into the folder of the first file that it changes."""
import re
from pathlib import Path

HERE = Path(__file__).resolve().parent
DIVIDED = {"kv", "mount", "raft"}   # These have so many mutants that their sub-folders count too.

for patch in sorted(HERE.glob("*.patch")):
    folders = Path(re.search(r"^\+\+\+ b/(\S+)", patch.read_text(), re.M)[1]).parent.parts
    target = HERE.joinpath(*folders[:2 if folders[0] in DIVIDED else 1], patch.name)
    if target.exists():
        raise SystemExit(f"{target} exists already")
    target.parent.mkdir(parents=True, exist_ok=True)
    patch.rename(target)
