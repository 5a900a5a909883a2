"""What the lines of a journal may hold, and the sentences on all else that a replay finds in them."""

from __future__ import annotations

import hashlib
from collections.abc import Callable, Collection, Mapping
from dataclasses import fields
from functools import cache
from pathlib import Path

from roamcast.node import __version__
from roamcast.node.config import NodeConfig
from roamcast.node.injection import Injection
from roamcast.node.schema.outside import Part, code

KEYS = {
    "start": (),
    "stop": (),
    "flush": (),
    "inject": Injection._fields,
    "datagram": ("data", "signal", "source", "broadcast"),
    "junk": ("dropped",),
    "rekey": ("keys", "sending", "checks"),
    "signing": ("roster",),
    "timer": ("number",),
    "attach": ("client",),
    "detach": ("client",),
    "subscribe": ("client", "filter"),
    "unsubscribe": ("client", "filter"),
    "advertise": ("client", "filter"),
    "unadvertise": ("client", "filter"),
    "publish": ("client", "attributes", "payload"),
    "untaken": ("client", "event"),
    "disproved": ("number",),
}  # of an input, beside t, n and in
HEADER = "journal version code node epoch config random t parts keys sending checks roster".split()
MOST_SAID = 10


@cache
def code_digest(folder: Path = Path(__file__).parent) -> str:
    """A digest of the node's sources. Many states of the code share a version, and a device has no Git."""
    digest = hashlib.sha256()
    for file in sorted(folder.rglob("*")):
        if file.suffix in (".py", ".toml") and file.stem.isidentifier():  # not what editors leave behind
            digest.update(file.relative_to(folder).as_posix().encode() + hashlib.sha256(file.read_bytes()).digest())
    return digest.hexdigest()[:16]


class Doubts:
    """What a journal holds that a replay does not heed, or lacks and has a default for: each is said once."""

    def __init__(self, say: Callable[[str], object], keys_given: bool) -> None:
        self._say, self._keys_given = say, keys_given
        self._lives: list[tuple[str, str]] = []  # node and epoch of each
        self._said: set[str] = set()
        self._open = ""  # where the journal stands, unless its life has ended there
        self._next = 0  # the number of the next input

    def look(self, where: str, line: Mapping[str, object]) -> None:
        if "journal" in line:
            self._begin(where, line)
        self._open = "" if line.get("in") in ("stop", "flush") else where
        self._count(where, line)
        known: Collection[str] = (
            HEADER if "journal" in line else ("t", "n", "in", *KEYS.get(str(line.get("in")), tuple(line)))
        )
        kind = "the header" if "journal" in line else f"input {line.get('in')}"
        for key in line:
            if key not in known:
                self._once(where, f"{kind} has {key[:40]!r}, which this version does not know and ignores")
        config = line.get("config")
        if "journal" in line and isinstance(config, dict):
            left = [field.name for field in fields(NodeConfig) if field.name not in config]
            if left:
                self._once(
                    where,
                    f"the header's config has no {', '.join(left[:MOST_SAID])}: using this version's default",
                )
            if line.get("version") != __version__:
                self._once(
                    where,
                    f"written by version {str(line.get('version'))[:40]}; this is {__version__}, which may behave "
                    "differently",
                )
            elif line.get("code") != code_digest():
                self._once(
                    where,
                    f"written by other code (digest {str(line.get('code', 'unknown'))[:16]}; this is "
                    f"{code_digest()}), so the records may differ from the node's",
                )

    def parts(self, where: str, told: Mapping[str, Mapping[str, str]], given: Mapping[str, Part]) -> None:
        """The parts from outside have the files that the header tells of, but may import others by now."""
        for key, part in told.items():
            if part.get("code", part["sha256"]) != code(given[key]):
                self._once(
                    where,
                    f"the node's {key} {given[key].name!r} had other modules or another package than now, so the "
                    "records may differ from the node's",
                )

    def _begin(self, where: str, header: Mapping[str, object]) -> None:
        self.end()
        node, epoch = life = str(header.get("node"))[:20], str(header.get("epoch"))[:20]
        if life in self._lives:
            self._once(where, f"found node {node} in epoch {epoch} again: its events and records may come twice")
        elif self._lives and node != self._lives[-1][0]:
            self._once(where, f"found a life of node {node} after one of node {self._lives[-1][0]}")
        self._lives.append(life)
        if self._keys_given and "keys" not in header:
            self._once(where, "this life needs no group key, so the keys that were given are not used")

    def _count(self, where: str, line: Mapping[str, object]) -> None:
        number = -1 if "journal" in line else line.get("n", self._next)  # older journals have none
        if "journal" not in line and number != self._next:
            self._once(
                where,
                f"found input {str(number)[:20]} in place of {self._next}: lines are missing or repeated, so the "
                "records from here on may not be the node's",
            )
        self._next = (number if type(number) is int else self._next) + 1

    def end(self) -> None:
        """A life has no more lines."""
        if self._open:
            self._say(f"{self._open}: ends while the node runs: it crashed, or the journal was full or is cut")

    def _once(self, where: str, what: str) -> None:
        if what not in self._said and len(self._said) <= MOST_SAID:
            self._said.add(what)
            self._say(f"{where}: {what}" if len(self._said) <= MOST_SAID else f"{where}: and there is more like this")
