"""Lists the advice in the messages of `mr`: the clauses of its strings that tell the user what to do."""
import os
import re
from pathlib import Path

TOKEN = re.compile(r"""/\*.*?\*/|'(?:\\.|[^'\\])'|((?:"(?:\\.|[^"\\])*"\s*)+)""", re.DOTALL)
CONVERSION = re.compile(r"%[.*\d]*(?:ll|z)?[a-z]|%$")
VERBS = ("add|check|choose|convert|correct|decompress|divide|extract|filter|free|give|install|leave|lower|make|move|"
         "name|omit|open|order|pass|print|put|quote|raise|read|remove|rename|repair|restore|run|save|select|separate|"
         "set|sort|start|use|wait|write")
ADVICE = re.compile(r"(?:; |^, or )(?:(?:to|for|if) [^;]*?, )?"
                    rf"(?:(?:{VERBS}) |--[a-z]|the (?:option|job may|file may))")


def advice_in(*patterns):
    """Returns the file and a regular expression for each piece of advice."""
    found = set()
    for path in (path for pattern in patterns for path in Path(os.environ["TOP"]).glob(pattern)):
        for token in filter(None, TOKEN.findall(path.read_text())):
            text = "".join(re.findall(r'"((?:\\.|[^"\\])*)"', token))
            text = re.sub(r"\\(.)", lambda escape: {"n": "\n", "t": "\t"}.get(escape[1], escape[1]), text)
            if ADVICE.search(text):
                found.add((path.name, ".*".join(map(re.escape, CONVERSION.split(text.split("\n")[0])))))
    return sorted(found)


if __name__ == "__main__":
    for name, advice in advice_in("mr/**/*.c", "cli/mr/*.c"):
        print(name, re.sub(r"\\(.)", r"\1", advice), sep="\t")
