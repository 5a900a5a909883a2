"""Reads the examples in the documentation, and follows its tutorials."""

import contextlib
import glob
import io
import re
import shlex
from collections.abc import Iterator
from pathlib import Path

from tests.support.command import ROOT, here

DOCS = ROOT / "docs"
TUTORIALS = {
    "readme": "../README.md",
    "quickstart": "start/quickstart.md",
    "repair-and-handoff": "tutorials/repair-and-handoff.md",
    "trace-to-figure": "tutorials/trace-to-figure.md",
    "mininet-wifi": "tutorials/mininet-wifi.md",
    "churn": "tutorials/churn.md",
}
_BLOCK = re.compile(r'^```(\w+)(?: title="(\S+)")?\n(.*?)^```$', re.MULTILINE | re.DOTALL)


def read(page: str) -> str:
    """Return the Markdown of a page, given its path inside the docs folder."""
    return (DOCS / page).read_text(encoding="utf-8")


def all_blocks(page: str) -> list[tuple[str, str, str]]:
    """Return the language, title and content of each code block."""
    return _BLOCK.findall(read(page))


def blocks(page: str, language: str) -> list[str]:
    """Return the page's code blocks in one language."""
    return [code for found, _, code in all_blocks(page) if found == language]


def files(page: str) -> list[tuple[str, str]]:
    """Return the file name and content of each code block that has a title."""
    return [(name, code) for _, name, code in all_blocks(page) if name]


def follow(tutorial: str, folder: Path) -> Iterator[str]:
    """Save the files of a tutorial's Markdown in an empty folder, and run its commands and Python code there.

    Yields the latest output wherever the tutorial has a measured block. Blocks marked `bash` take too long and are
    skipped.
    """
    (folder / "topologies").symlink_to(ROOT / "topologies")
    variables = {}
    output = ""
    for match in _BLOCK.finditer(tutorial):
        language, name, code = match.groups()
        if name:
            (folder / name).write_text(code)
        elif language == "sh":
            for line in code.splitlines():
                output = _run(line, folder)
        elif language == "python":
            with contextlib.chdir(folder), contextlib.redirect_stdout(io.StringIO()) as printed:
                exec(code, variables)
            output = printed.getvalue()
        if "<!-- measured: benchmarks/pages.py" in tutorial[match.end() :].partition("```")[0]:
            yield output


def _run(line: str, folder: Path) -> str:
    program, *words = shlex.split(line.removeprefix("sudo "), comments=True)  # the guest needs no root
    assert program == "./roamcast", line
    result = here(*(path for word in words for path in sorted(glob.glob(word, root_dir=folder)) or [word]), cwd=folder)
    assert result.returncode == 0, f"{line}\n{result.stderr}"
    return result.stdout
