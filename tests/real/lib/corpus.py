#!/usr/bin/env python3
"""corpus.py DIR writes test text to DIR/pg-*.txt, and its word count and inverted index to DIR/wc and DIR/ii.

The text is copied from $BOOKS/pg-*.txt if BOOKS is set. Otherwise it is generated, with Zipf's word frequencies."""
import collections
import itertools
import os
import pathlib
import random
import re
import string
import sys

DOCUMENTS = 16
VOCABULARY = 60000
WORDS_PER_STEP = 6000       # Document N has N times this many words.
SEPARATORS = [" "] * 18 + [", ", "; ", "'", " 1887 ", "\n", ".\n"]


def generate():
    rng = random.Random(1)
    words = ["".join(rng.choices(string.ascii_lowercase, k=rng.randint(1, 3) + rank.bit_length() // 3))
             for rank in range(VOCABULARY)]
    words[::7] = [word.capitalize() for word in words[::7]]
    weights = list(itertools.accumulate(1 / rank for rank in range(1, VOCABULARY + 1)))
    for number in range(1, DOCUMENTS + 1):
        count = number * WORDS_PER_STEP
        pieces = map(str.__add__, rng.choices(words, cum_weights=weights, k=count), rng.choices(SEPARATORS, k=count))
        yield f"pg-{number:02}.txt", "".join(pieces).encode() + b"\n"


def read_books(folder):
    books = [(path.name, path.read_bytes()) for path in sorted(pathlib.Path(folder).glob("pg-*.txt"))]
    return books or sys.exit(f"corpus: BOOKS={folder} has no pg-*.txt files; unset BOOKS to use generated text")


def main(target):
    target.mkdir(parents=True, exist_ok=True)
    counts, index = collections.Counter(), collections.defaultdict(list)
    for name, text in read_books(os.environ["BOOKS"]) if os.environ.get("BOOKS") else generate():
        (target / name).write_bytes(text)
        words = re.findall("[A-Za-z]+", text.decode("latin-1"))
        counts.update(words)
        for word in set(words):
            index[word].append(name)
    (target / "wc").write_text("".join(f"{word}\t{count}\n" for word, count in sorted(counts.items())))
    (target / "ii").write_text("".join(f"{word}\t{len(names)} {','.join(names)}\n"
                                       for word, names in sorted(index.items())))


if __name__ == "__main__":
    main(pathlib.Path(sys.argv[1]))
