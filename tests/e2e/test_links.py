"""The links and anchors of the manual and the folder READMEs resolve, the README lists every page, and no file names
a missing page.

Each check counts once, however many pages there are. The checks also run on a small tree with planted defects,
so that a check which finds nothing is known to work.
"""
import collections
import os
import re
import subprocess
from pathlib import Path
from urllib.parse import unquote

import pytest

ROOT = Path(__file__).resolve().parents[2]
FENCED = re.compile(r"^ *(`{3,}|~{3,}).*?^ *\1 *$", re.M | re.S)
CODE_SPAN = re.compile(r"(`+)(?:(?!\n\n).)+?\1", re.S)
# The target of [text](target), or of a line "[label]: target".
LINK = re.compile(r"\]\(<?([^\s)>]+)>?(?: +\"[^\"]*\")?\)|^ {0,3}\[[^\]\n]+\]: +(\S+)", re.M)
HEADING = re.compile(r"^#{1,6} +(.*?)[ #]*$", re.M)
EXTERNAL = re.compile(r"[a-z][a-z0-9+.-]*:")
# A page named from the top of the tree. An installed path such as /usr/share/doc/rookery-tools/... does not match.
MENTION = re.compile(r"(?<![\w.-])(?<!share/)doc/[\w/-]+\.md\b")
# Directories at the top that hold no sources (see .gitignore).
GENERATED = re.compile(r"\.git|_?build(-.*)?|_inst|.*-build|autom4te\.cache|data|deb")


def blank(pattern, text):
    """Removes the matches but keeps their line breaks, so that line numbers stay right."""
    return pattern.sub(lambda match: "\n" * match[0].count("\n"), text)


def line_of(match):
    return match.string.count("\n", 0, match.start()) + 1


def pages(root):
    return sorted(root.glob("doc/**/*.md"))


def linking_pages(root):
    """Returns the pages whose links are checked: the pages at the top, the manual and the README of each folder."""
    return [root / "README", *root.glob("NEWS"), *root.glob("CONTRIBUTING"), *pages(root),
            *(file for file in source_files(root) if file.name == "README.md" and file.is_file())]


def anchors(page):
    """Returns the anchors of a page's headings, formed as GitHub forms them."""
    seen, found = collections.Counter(), set()
    for title in HEADING.findall(blank(FENCED, page.read_text("utf-8"))):
        title = re.sub(r"\]\([^)]*\)", "", title)
        name = re.sub(r"[^\w -]", "", title.lower()).replace(" ", "-")
        found.add(f"{name}-{seen[name]}" if seen[name] else name)
        seen[name] += 1
    return found


def links(page):
    """Yields the line number, the text, the file and the anchor of each relative link outside code."""
    for match in LINK.finditer(blank(CODE_SPAN, blank(FENCED, page.read_text("utf-8")))):
        target = match[1] or match[2]
        if not EXTERNAL.match(target):
            path, _, anchor = map(unquote, target.partition("#"))
            yield line_of(match), target, (page.parent / path).resolve() if path else page, anchor


def source_files(root):
    """Returns the files that git tracks. Without git, as in a tarball: all files outside the generated directories."""
    if (root / ".git").exists():
        try:
            names = subprocess.run(["git", "-C", root, "ls-files", "-z"], capture_output=True, check=True).stdout
            return [root / os.fsdecode(name) for name in names.split(b"\0") if name]
        except (OSError, subprocess.CalledProcessError):
            pass
    files = []
    for directory, children, names in os.walk(root):
        if Path(directory) == root:
            children[:] = [child for child in children if not GENERATED.fullmatch(child)]
        files += [Path(directory, name) for name in names]
    return sorted(files)


def broken_links(root):
    for page in linking_pages(root):
        for line, target, file, _ in links(page):
            if not file.exists() or not file.is_relative_to(root):
                yield f"{page.relative_to(root)}:{line}: {target}"


def broken_anchors(root):
    for page in linking_pages(root):
        for line, target, file, anchor in links(page):
            if anchor and file.is_file() and anchor not in anchors(file):
                yield f"{page.relative_to(root)}:{line}: {target}"


def unlisted_pages(root):
    listed = {file for _, _, file, _ in links(root / "README")}
    return [str(page.relative_to(root)) for page in pages(root) if page not in listed]


def missing_pages(root):
    for file in source_files(root):
        # This file names the pages of the planted tree.
        if not file.is_file() or file == Path(__file__).resolve():
            continue
        data = file.read_bytes()
        if b"\0" in data:
            continue
        for match in MENTION.finditer(data.decode("utf-8", "replace")):
            if not (root / match[0]).is_file():
                yield f"{file.relative_to(root)}:{line_of(match)}: {match[0]}"


PLANTED = {
    "README": "[a](doc/a.md) [web](https://example.org/x.md) `[code](no.md)`\n[wrapped\ntext](gone.md)\n",
    "doc/a.md": "# The `a.b` page: one\n## Twice\n## Twice\n```sh\n# comment\n[code](no.md)\n```\n"
                "[1](#the-ab-page-one) [2](#twice-1) [3](#comment) [4](sub/b.md#b) [5](sub/b.md#twice)\n",
    "doc/sub/b.md": "# B\n[up](../a.md#twice) [`wrong`](a.md)\n\n[label]: lost.md\n",
    "src/x.c": "/* doc/a.md, doc/sub/b.md, /usr/share/doc/other/c.md,\n * doc/old.md. */\n",
    "src/sub/README.md": "[1](../../doc/a.md#twice) [2](../x.c)\n[3](../README.md) [4](../../doc/a.md#never)\n",
    "build/README.md": "[generated](no.md)\n",
    "build/log": "doc/stale.md\n",
}
# What must hold, the function that lists the violations, and its findings in the planted tree.
CHECKS = [
    ("every relative link leads to a file", broken_links,
     ["README:3: gone.md", "doc/sub/b.md:2: a.md", "doc/sub/b.md:4: lost.md", "src/sub/README.md:2: ../README.md"]),
    ("every anchor is a heading", broken_anchors,
     ["doc/a.md:8: #comment", "doc/a.md:8: sub/b.md#twice", "src/sub/README.md:2: ../../doc/a.md#never"]),
    ("the README links to every page", unlisted_pages, ["doc/sub/b.md"]),
    ("every page that a file names exists", missing_pages, ["src/x.c:2: doc/old.md"]),
]


def report(check, what, good, findings):
    check(what, good, "" if good else "\n    ".join(["found:", *findings]))


@pytest.mark.parametrize("what, find, expected", CHECKS, ids=[find.__name__ for _, find, _ in CHECKS])
def test_tree(what, find, expected, scratch, check):
    findings = list(find(ROOT))
    report(check, what, not findings, findings)
    planted = Path(scratch).resolve()
    for name, text in PLANTED.items():
        (planted / name).parent.mkdir(parents=True, exist_ok=True)
        (planted / name).write_text(text)
    findings = list(find(planted))
    report(check, f"planted defects are found: {what}", findings == expected, findings)
