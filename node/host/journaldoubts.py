"""Warnings that a journal replay may not reproduce the original records."""

from __future__ import annotations

import hashlib
from collections.abc import Callable, Mapping
from functools import cache
from pathlib import Path

from roamcast.node import __version__
from roamcast.node.schema.plugins import Plugin, source_digest


@cache
def code_digest(folder: Path = Path(__file__).parents[1]) -> str:
    """A digest of the node's sources. Many states of the code share a version, and a device has no Git."""
    digest = hashlib.sha256()
    for file in sorted(folder.rglob("*")):
        if file.suffix in (".py", ".toml") and file.stem.isidentifier():  # not what editors leave behind
            digest.update(file.relative_to(folder).as_posix().encode() + hashlib.sha256(file.read_bytes()).digest())
    return digest.hexdigest()[:16]


class Doubts:
    """Warns of different code, missing inputs, and incarnations that did not stop. `where` is "file:line"."""

    def __init__(self, warn: Callable[[str], object]) -> None:
        self._warn = warn
        self._running_at = ""  # the latest line, unless the incarnation ended there
        self._next_input = 0

    def look(self, where: str, line: Mapping[str, object]) -> None:
        """Check the next line of the journal."""
        if "journal" in line:
            self.end()
            self._next_input = 0
            if line.get("code") != code_digest():
                self._warn(
                    f"{where}: written by other code (version {line.get('version')}, digest {line.get('code')}; this "
                    f"is {__version__}, {code_digest()}), so the records may differ from the node's"
                )
        elif isinstance(number := line.get("n"), int):
            if number != self._next_input:
                self._warn(
                    f"{where}: found input {number} in place of {self._next_input}: lines are missing or repeated, "
                    "so the records from here on may not be the node's"
                )
            self._next_input = number + 1
        self._running_at = "" if line.get("in") in ("stop", "flush") else where

    def parts(self, where: str, journaled: Mapping[str, Mapping[str, str]], loaded: Mapping[str, Plugin]) -> None:
        """Check that the modules which each plugin imports are unchanged."""
        for key, part in journaled.items():
            if part.get("code", part["sha256"]) != source_digest(loaded[key]):
                self._warn(
                    f"{where}: the node's {key} {loaded[key].name!r} had other modules or another package than now, "
                    "so the records may differ from the node's"
                )

    def end(self) -> None:
        """Check that the incarnation, whose lines have all been read, has stopped."""
        if self._running_at:
            self._warn(f"{self._running_at}: ends while the node runs: it crashed, or the journal was full or is cut")
