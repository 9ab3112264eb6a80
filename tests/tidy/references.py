"""Checks that the files and names to which the tour, the manual and the comments refer exist."""

import re
from collections.abc import Iterator
from pathlib import Path

import layers

TOUR = "docs/dev/TOUR.md"
KERNEL_FOLDER = "fs/fuse/"
ROOTS = sorted({folder.split("/")[0] for folder in layers.FOLDERS})
SOURCE_PATH = re.compile(rf"(?<![\w/.<-])(?:{'|'.join(ROOTS)})/[\w/]+\.(?:c|h|def)\b")
PAGE_PATH = re.compile(r"(?<![\w/])docs/[\w/-]+\.md\b")


def defines(source: str, name: str) -> bool:
    """The name is written as `function()`, `struct name` or `name.field`."""
    source = re.sub(r"/\*.*?\*/", "", source, flags=re.DOTALL)
    if name.endswith("()"):
        return bool(re.search(rf"^\w[^\n(]*\b{name[:-2]}\([^;{{]*{{", source, re.MULTILINE))
    struct, _, field = name.removeprefix("struct ").partition(".")
    body = re.search(rf"^struct {struct} {{.*?^}}", source, re.MULTILINE | re.DOTALL)
    return bool(body and re.search(rf"\b{field}\b", body[0]))


def wrong_tour_names(top: Path) -> Iterator[str]:
    """Each name must be defined in the file that the tour has mentioned last."""
    file, names = top, 0
    for span in re.findall(r"`([^`\n]+)`", (top / TOUR).read_text()):
        if SOURCE_PATH.fullmatch(span):
            file = top / span
        elif re.fullmatch(r"[\w/]+/", span) and not (top / span).is_dir():
            yield f"{TOUR}: the folder {span} does not exist"
        elif re.fullmatch(r"\w+\(\)|struct \w+|\w+\.\w+", span):
            names += 1
            if not file.is_file() or not defines(file.read_text(), span):
                yield f"{TOUR}: {file.relative_to(top)} does not define {span}"
    assert names > 40, "the tour was not parsed"


def wrong_paths(top: Path) -> Iterator[str]:
    exempt = {top / name for name in (top / "scripts/lint-exempt.txt").read_text().splitlines()}
    sources = {path for root in ROOTS for path in (top / root).rglob("*.[ch]")} - exempt
    for path in sorted([*sources, *top.glob("*.md"), *top.glob("docs/**/*.md")]):
        text = re.sub(r"#include.*", "", path.read_text())
        for name in SOURCE_PATH.findall(text) + PAGE_PATH.findall(text):
            if not (top / name).exists() and not name.startswith(KERNEL_FOLDER):
                yield f"{path.relative_to(top)}: {name} does not exist"


def violations(top: str) -> Iterator[str]:
    yield from wrong_tour_names(Path(top))
    yield from wrong_paths(Path(top))
