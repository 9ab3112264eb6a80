#!/usr/bin/env python3
"""manual.py QUORUMFS checks that the man pages and the completion cover every command and option in --help, that
the Debian packaging agrees with the build, and that the links and the index of the manual are complete. It also
keeps releases out of the pages that describe the present, and checks the pages that messages name."""
import re
import shlex
import subprocess
import sys
from pathlib import Path

TOP = Path(__file__).resolve().parents[2]
PROGRAM = sys.argv[1]
OWN_PAGES = {"kv": ["quorumfs-kv.1"], "mr": ["quorumfs-mr.1", "quorumfs-mr-tables.1", "quorumfs-mr-each.1"],
             "mount": ["mount.quorumfs.8"]}
HISTORY_PAGES = {"UPGRADING.md", "FORMATS.md"}
MEASURED_PAGES = {"README.md", "PERFORMANCE.md", "BENCHMARKS.md"}
# Released programs and example files send users to these pages and headings.
CITED = {
    "CONTAINERS.md": [], "INSTALL.md": ["sizing"], "LIMITS.md": [], "MANUAL-SETUP.md": [], "MAPREDUCE.md": [],
    "SECURITY.md": ["replacing-the-ca"], "SHARING.md": [],
    "TROUBLESHOOTING.md": ["two-clusters", "a-forked-history"], "UPGRADING.md": [],
}
problems = []


def output(*command):
    return subprocess.check_output(command, text=True, stdin=subprocess.DEVNULL, timeout=60)


def require(wanted, present, where):
    problems.extend(f"{where} lacks {word}" for word in sorted(set(wanted) - set(present)))


def page(name):
    return (TOP / "man" / f"{name}.scd").read_text()


def bold_words(text):
    return re.findall(r"[\w-]+", " ".join(re.findall(r"\*([^*]+)\*", text.replace("\\*", ""))))


def complete(*words):
    script = '. "$0"; COMP_WORDS=("$@") COMP_CWORD=$(($# - 1)); _quorumfs "$1" "${@: -1}" "${@: -2:1}"'
    script += '; echo "${COMPREPLY[*]}"'
    return output("bash", "-c", script, TOP / "packaging/completion.bash", PROGRAM, *words).split()


def check_command(path, documented, elsewhere):
    """Returns the number of options. Those of another command, which a help text may cite, count as `elsewhere`."""
    text, name = output(PROGRAM, *path, "--help"), " ".join(path)
    options = set(re.findall(r"(?<![\w`'\"-])(--[a-z][a-z0-9-]*|-[A-Za-z0]\b)", text))
    own_text = re.sub(rf"quorumfs (?!{path[0]})[a-z]+ .*", "", text)
    verbs = set(re.findall(rf"^(?:usage:)? +quorumfs {name} ([a-z][a-z-]*)\b", text, re.M))
    if name == "kv":
        verbs |= set(re.findall(r"^  ([a-z]+) \[?[A-Z]", text, re.M))
        assert {"get", "watch"} <= verbs, verbs
    require(verbs | {option for option in options if option in own_text}, documented, f"the man page on '{name}'")
    require(options, documented + elsewhere, f"the man page on a command that '{name}' cites")
    require(options, complete(*path, "-"), f"the completion of '{name}'")
    require(verbs, complete(*path, ""), f"the completion of '{name}'")
    return len(options) + sum(check_command([*path, verb], documented, elsewhere) for verb in verbs
                              if output(PROGRAM, *path, verb, "--help") != text)


def check_documented_options_exist(command, text):
    defined = re.findall(r"\*(--[a-z][a-z0-9-]*)\*", " ".join(re.findall(r"^\*-.*", text, re.M)))
    known = output(PROGRAM, command, "--help") + (output(PROGRAM, "mr", "lab", "--help") if command == "mr" else "")
    require(defined, re.findall(r"--[a-z][a-z0-9-]*", known), f"the help of '{command}', unlike its man page,")


def sections_of(text):
    return dict(re.findall(r"^##? ([^\n]+)\n(.*?)(?=^#|\Z)", text, re.M | re.S))


def check_examples(command, name):
    """The command's page has an example, and every example uses only options that the command has."""
    examples = re.findall(rf"^quorumfs {command}(?: .*)?$", sections_of(page(name)).get("EXAMPLES", ""), re.M)
    if not examples:
        problems.append(f"{name} has no example of '{command}'")
    known = re.findall(r"--[a-z][a-z0-9-]*", output(PROGRAM, command, "--help"))
    for example in examples if command != "mr" else []:
        require(re.findall(r"--[a-z][a-z0-9-]*", example), known, f"the help of '{command}', unlike its example,")


def check_commands():
    """The index in quorumfs(1) leads to each command's page, which has a section for it or belongs to it alone."""
    main = sections_of(page("quorumfs.1"))
    entries = re.findall(r"^(\*.*)\n\t.*?See \*(\S+)\*\((\d)\)", main["COMMANDS"], re.M)
    index = {command: f"{name}.{section}" for words, name, section in entries for command in bold_words(words)}
    commands = re.findall(r"^  ([a-z][a-z-]*) ", output(PROGRAM, "--help"), re.M)
    require(commands, index, "the index in quorumfs(1)")
    require(commands, complete(""), "the completion")
    groups = {name for command, name in index.items() if command not in OWN_PAGES}
    elsewhere = bold_words("".join(map(page, ["quorumfs.1", *groups])))
    count = 0
    for command in filter(index.get, commands):
        name = index[command]
        text = "".join(map(page, OWN_PAGES[command])) if command in OWN_PAGES else sections_of(page(name)).get(command)
        assert text, f"{name} has no section on '{command}'"
        count += check_command([command], bold_words(main["COMMON OPTIONS"] + text), elsewhere)
        check_documented_options_exist(command, text)
        check_examples(command, name)
    assert len(commands) > 10 and count > 90, "the help texts were not parsed"
    built = (TOP / "man/meson.build").read_text().split("'")
    require((path.stem for path in TOP.glob("man/*.scd")), built, "man/meson.build")


def check_generated_pages():
    result = subprocess.run([TOP / "scripts/update-manual", "--check"], stderr=subprocess.PIPE, text=True, check=False)
    problems.extend(result.stderr.splitlines())


def check_headings():
    for path in sorted((TOP / "man").glob("*.scd")):
        headings = re.findall(r"^##? (.+)$", path.read_text(), re.M)
        problems.extend(f"{path.name} repeats the heading '{heading}'" for heading in sorted(set(headings))
                        if headings.count(heading) > 1)


def check_syntax():
    """A build of only the program does not convert the man pages."""
    for path in sorted((TOP / "man").glob("*.scd")):
        result = subprocess.run(["scdoc"], input=path.read_text(), capture_output=True, text=True, check=False)
        problems.extend(f"{path.name}: {line}" for line in result.stderr.splitlines())


def check_mount_options():
    options = re.findall(r"^  (\w+=?)", output(PROGRAM, "mount", "--help").split("Mount options:")[1], re.M)
    assert "timeout=" in options, options
    require((option.rstrip("=") for option in options), bold_words(page("mount.quorumfs.8")), "mount.quorumfs(8)")
    require(options, complete("mount", "-o", ""), "the completion of 'mount -o'")


def check_completion_context():
    assert complete("mount", "-o", "ro,noal") == ["ro,noallow_other"]
    assert complete("member", "-C", "dir", "re") == ["remove", "replace"]
    assert complete("member", "-C", "") == complete("kv", "get", "") == []


def check_packaging():
    libraries = set(re.findall(r"\S+-dev", output(TOP / "scripts/setup", "--list"))) - {"libc6-dev"}
    declared = re.findall(r"\S+-dev", (TOP / "debian/control").read_text())
    require(libraries, declared, "Build-Depends in debian/control")
    require(declared, libraries, "scripts/setup")
    version = output(PROGRAM, "--version").split()[1]
    released = re.findall(r"^quorumfs \((\S+)\) (?!UNRELEASED)", (TOP / "debian/changelog").read_text(), re.M)
    require([version], released[:1], "the newest release in debian/changelog")
    floor = re.search(r"LEVEL_FLOOR = LEVEL_(\d+)_(\d+)", (TOP / "base/level.h").read_text()).expand(r"\1.\2.0")
    require([floor], re.findall(r"^floor=(\S+)", (TOP / "packaging/floor.sh").read_text(), re.M), "packaging/floor.sh")
    without_apt = output("env", "PATH=/nonexistent", "/bin/bash", TOP / "scripts/setup")
    require(libraries, without_apt.split(), "the output of scripts/setup without apt")


def prose(path):
    """Returns the text of a Markdown file without its fenced code."""
    return re.sub(r"^```.*?^```$", "", path.read_text(), flags=re.M | re.S)


def anchors(path):
    """Returns the anchors that GitHub gives to the headings. It numbers repeated ones."""
    names = [re.sub(r"[^\w -]", "", heading).lower().replace(" ", "-")
             for heading in re.findall(r"^#+ (.+)$", prose(path), re.M)]
    return {f"{name}-{names[:n].count(name)}" if name in names[:n] else name for n, name in enumerate(names)}


def relative_links(path):
    """Yields the text, the file and the anchor of each inline link and link definition."""
    text = re.sub(r"`[^`]*`", "", prose(path))
    for link in re.findall(r"\]\(([^)\s]+)", text) + re.findall(r"^\[[^\]]+\]: +(\S+)", text, re.M):
        if not re.match(r"[a-z]+:", link):
            name, _, anchor = link.partition("#")
            yield link, (path.parent / name).resolve() if name else path, anchor


def check_links():
    links = [(path, *link) for path in sorted([*TOP.glob("*.md"), *TOP.glob("docs/**/*.md")])
             for link in relative_links(path)]
    assert len(links) > 100, "the links were not parsed"
    for path, link, target, anchor in links:
        if not target.exists():
            problems.append(f"{path.relative_to(TOP)} links to {link}, which does not exist")
        elif anchor and target.suffix == ".md" and anchor not in anchors(target):
            problems.append(f"{path.relative_to(TOP)} links to {link}, but that page has no such heading")


def check_index():
    index = TOP / "docs/README.md"
    pages = {*TOP.glob("docs/**/*.md"), *TOP.glob("man/*.scd"), TOP / "CONTRIBUTING.md"} - {index}
    listed = {target for _, target, _ in relative_links(index)}
    problems.extend(f"docs/README.md does not list {path.relative_to(TOP)}" for path in sorted(pages - listed))


def check_guides_are_tested():
    """A case follows the whole of each guide, or names each of its sections that has a console block."""
    cases = "".join(path.read_text() for path in TOP.glob("tests/real/*/*.sh"))
    for path in sorted(TOP.glob("docs/guides/*.md")):
        calls = [shlex.split(words) for words in re.findall(rf"^guide {path.stem}\b(.*)", cases, re.M)]
        if [] in calls or f"guides/{path.name}" in cases and not calls:
            continue
        sections = re.findall(r"^## ([^\n]+)\n(.*?)(?=^## |\Z)", path.read_text(), re.M | re.S)
        headings = [heading for heading, text in sections if "```console" in text]
        require(headings, sum(calls, []), f"the test of {path.name}")


def check_cited_pages():
    pages = {str(path.relative_to(TOP / "docs")): path for path in TOP.glob("docs/**/*.md")}
    require(CITED, pages, "docs/, to which released messages refer,")
    for name in CITED.keys() & pages.keys():
        require(CITED[name], anchors(pages[name]), f"{name}, to which released messages refer,")
    for path in sorted(TOP.glob("man/*.scd")):
        require(re.findall(r"[\w/-]+\.md", path.read_text()), pages, f"docs/, to which {path.name} refers,")


def check_releases():
    """Only HISTORY_PAGES name releases, except that a figure says "measured with" the release that produced it."""
    for path in sorted([TOP / "README.md", *TOP.glob("docs/**/*.md"), *TOP.glob("man/*.scd")]):
        if path.name in HISTORY_PAGES:
            continue
        text = " ".join(path.read_text().split())
        if path.name in MEASURED_PAGES:
            text = re.sub(r"[Mm]easured with [\d.]+", "", text)
        found = re.findall(r"(?<![\d.])0\.\d+\.0(?!\.?\d)", text)
        if path.parent.name != "dev":  # Developers need to know how compatibility is tested.
            found += re.findall(r"(?:earlier|older) releases?", text, re.I)
        problems.extend(f"{path.relative_to(TOP)} mentions '{words}'; move that to UPGRADING.md or FORMATS.md"
                        for words in sorted(set(found)))


check_commands()
check_generated_pages()
check_cited_pages()
check_releases()
check_links()
check_index()
check_guides_are_tested()
check_headings()
check_syntax()
check_mount_options()
check_completion_context()
check_packaging()
sys.exit("\n".join(problems) or 0)
