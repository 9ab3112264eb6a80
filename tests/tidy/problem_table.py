#!/usr/bin/env python3
"""Each problem in problems.def has an entry in the manual, exactly one alert rule, and a test of its remedy."""

import re
import sys
from pathlib import Path

TOP = Path(__file__).resolve().parents[2]


def read(pattern):
    return "\n".join(path.read_text() for path in sorted(TOP.glob(pattern)))


def selects(selector, labels):
    matchers = re.findall(r'(\w+)(=~|!~|!=|=)"([^"]*)"', selector)
    return all(bool(re.fullmatch(value, labels[name])) != operator.startswith("!")
               for name, operator, value in matchers)


def faults():
    rows = re.findall(r'^PROBLEM\((\w+),\s*"([a-z-]+)",\s*(\w+),', read("admin/monitor/problems.def"), re.M)
    entries = re.findall(r"^\| `([a-z-]+)` \| (warning|degraded|unavailable) \|", read("docs/PROBLEMS.md"), re.M)
    selectors = re.findall(r"quorumfs_problem\{([^}]*)\}", read("packaging/alerts.yml"))
    tested = re.findall(r"advises\((?:\w+, )?PROBLEM_(\w+)", read("tests/sim/**/*.c"))
    tested += re.findall(r"advises ([a-z-]+)", read("tests/real/*/*.sh"))
    for name, code, severity in rows:
        if (code, severity.lower()) not in entries:
            yield f"{code} is missing from docs/PROBLEMS.md; run scripts/update-manual"
        if sum(selects(s, {"code": code, "severity": severity.lower()}) for s in selectors) != 1:
            yield f"{code} must match exactly one rule in packaging/alerts.yml"
        if name not in tested and code not in tested:
            yield f"{code} needs a test that follows its remedy; see `advises` in tests/real/lib/remedy.sh"
    named = {code for code, _ in entries}
    for pattern in re.findall(r'code[=!~]+"([^"]*)"', " ".join(selectors)):
        named.update(pattern.split("|"))
    for code in sorted(named - {code for _, code, _ in rows}):
        yield f"{code} is not in problems.def"


if __name__ == "__main__":
    sys.exit("\n".join(faults()) or 0)
