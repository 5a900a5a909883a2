"""Making room in full pieces of records: the cheap kinds go, and what delivery is computed from stays.

Pieces that have become small are joined, so that they repeat the current state only once. A joined piece takes the
number of the later one, and its first line, `joined`, names all that it holds.
"""

from __future__ import annotations

import json
import os
import re
from collections import Counter
from collections.abc import Callable, Generator, Iterator
from pathlib import Path
from typing import NamedTuple

from roamcast.node.schema import checksum
from roamcast.node.shell.files import create

STEP = 1 << 20  # bytes read at a time, so that the next sync does not wait for a whole piece
# Who wanted what, what was published and delivered, the tree, the clocks, and what is known to be missing.
PRECIOUS = frozenset(
    """node_started node_stopped subscribed unsubscribed advertised unadvertised published delivered undelivered
    link_gained link_lost tree_state clock machine_clock settings datagram_sent continued records_lost
    records_thinned""".split()
)
DELIVERIES = frozenset({"delivered", "undelivered"})  # precious, but any publisher can cause them
# Precious, but any neighbor can cause them. They can go as far as nothing later depends on them.
PASSING = frozenset({"link_gained", "link_lost", "tree_state", "datagram_sent", "datagram_heard"})
_MARKS = ("records_thinned", "records_lost")
_HEAD = re.compile(rb'\{"t":([-+.\de]+),"node":(\d+),"kind":"(\w+)"(?:,"(?:other|neighbor)":(\d+)|,"link":"([^"]*)")?')
_JOINED = re.compile(rb'\{[^{}]*"kind":"joined","first":(\d+),"last":(\d+)\}\n')
_COUNT = re.compile(rb'"(?:carried|records)":(\d+)')

Fate = Callable[[str, re.Match[bytes], bytes], str]  # of a line: the mark that counts it if it goes, or "" if it stays


class Kept(NamedTuple):
    """What is left in a piece."""

    publications: int = 0
    head_bytes: int = 0  # of the lines that it carries over
    delivery_bytes: int = 0
    passing_bytes: int = 0  # of PASSING, without the `lasting` lines
    lasting: frozenset[bytes] = frozenset()  # the lines by which the tree at its end differs from that at its beginning

    @property
    def state_bytes(self) -> int:
        """What only says how things stand. It does not grow with time, and joining removes most of it."""
        return self.head_bytes + sum(map(len, self.lasting))


def first_number(piece: Path) -> int:
    """The number of the first piece that this one holds: its own, unless it was joined."""
    number = int(piece.suffix[1:])
    with piece.open("rb") as file:
        joined = _JOINED.match(file.readline(256))
    return min(int(joined[1]), number) if joined and int(joined[2]) == number else number


def thin(piece: Path, scratch: Path) -> Generator[None, None, Kept]:
    """Rewrite the piece without its cheap records, whole or not at all; yields after each STEP. Raises OSError."""
    neighbors: set[bytes] = set()
    done = piece.suffix[1:].isdecimal() and first_number(piece) < int(piece.suffix[1:])  # it no longer names them all

    def fate(kind: str, head: re.Match[bytes], line: bytes) -> str:
        if kind == "neighbor_up":
            neighbors.add(head[4])
        aligns_clocks = kind == "datagram_heard" and head[4] in neighbors
        return "" if done or aligns_clocks or kind in PRECIOUS else "records_thinned"

    return _rewrite([piece], scratch, fate)


def give_way(piece: Path, scratch: Path, kept: Kept) -> Generator[None, None, Kept]:
    """Like `thin`, for a thinned piece. It loses its deliveries or its PASSING records, whichever take more room. They
    count as lost."""
    deliveries = kept.delivery_bytes >= kept.passing_bytes
    kinds = DELIVERIES if deliveries else PASSING
    left = yield from _rewrite(
        [piece], scratch, lambda kind, _, line: "records_lost" if kind in kinds and line not in kept.lasting else ""
    )
    return left if deliveries else left._replace(passing_bytes=0)  # a lasting line may be there twice


def join(earlier: Path, piece: Path, scratch: Path) -> Generator[None, None, Kept]:
    """Put a thinned piece in front of the next one, in place of the lines that this carries over."""
    return _rewrite([earlier, piece], scratch, lambda *_: "")


def _read(sources: list[Path]) -> Iterator[tuple[bytes, re.Match[bytes] | None, bool]]:
    """The lines of the pieces as if they were one: each with its beginning, and whether it is part of the head."""
    if len(sources) > 1:
        with sources[-1].open("rb") as file:
            like = _HEAD.match(file.readline(256))
        if like is None:
            raise OSError("a piece with a damaged beginning cannot be joined")
        yield _line("joined", like, first=first_number(sources[0]), last=int(sources[-1].suffix[1:])), None, True
    for source in sources:
        carried = 0
        with source.open("rb") as lines:
            for line in lines:
                head = _HEAD.match(line) if line.endswith(b"\n") else None
                kind = head[3] if head else b""
                if kind == b"joined" and len(sources) > 1:
                    continue
                in_head = bool(carried) or kind in (b"continued", b"joined")
                count = _COUNT.search(line) if kind == b"continued" else None
                carried = int(count[1]) if count else max(carried - 1, 0)
                if not in_head or source == sources[0]:
                    torn = source != sources[-1] and not line.endswith(b"\n")  # it must not spoil the next line
                    yield line + b"\n" * torn, head, in_head


def _rewrite(sources: list[Path], scratch: Path, fate: Fate) -> Generator[None, None, Kept]:
    """Replace the last source. The head stays, because its first line counts the others. Each life gets its own count
    of what it lost, because the lives of one piece may belong to different walks."""
    size = publications = head_bytes = delivery_bytes = passing_bytes = 0
    dropped: Counter[str] = Counter()
    current: dict[bytes | None, bytes] = {}  # the lines of open links, and of the place in the tree
    ends: set[bytes] = set()  # the lines that close links of earlier pieces
    last, changed = None, len(sources) > 1
    try:
        with create(scratch) as kept:
            for line, head, in_head in _read(sources):
                if (size := size + len(line)) >= STEP:
                    size = 0
                    yield
                kind = head[3].decode() if head else ""
                mark = fate(kind, head, line) if head else ""
                if in_head or not head:  # damage is for `collect` to report
                    kept.write(line)
                    head_bytes += len(line) * in_head
                    continue
                if kind == checksum.KIND:  # it no longer fits, and tells nothing about the run
                    continue
                if kind == "node_started":
                    kept.write(_marks(dropped, last))
                    current.clear()
                last = head
                if kind in _MARKS and (count := _COUNT.search(line)):
                    dropped[kind] += int(count[1])
                elif mark:
                    dropped[mark] += 1
                    changed = True
                else:
                    kept.write(line)
                    publications += kind == "published"
                    delivery_bytes += len(line) * (kind in DELIVERIES)
                    passing_bytes += len(line) * (kind in PASSING)
                    if kind in ("link_gained", "tree_state"):
                        current[head[5]] = line
                    elif kind == "link_lost" and current.pop(head[5], None) is None:
                        ends.add(line)
            if changed:
                kept.write(_marks(dropped, last))
                kept.flush()
                os.fsync(kept.fileno())
        if changed:
            scratch.replace(sources[-1])
        lasting = frozenset(ends.union(current.values()))
        return Kept(publications, head_bytes, delivery_bytes, passing_bytes - sum(map(len, lasting)), lasting)
    finally:
        scratch.unlink(missing_ok=True)


def _marks(dropped: Counter[str], last: re.Match[bytes] | None) -> bytes:
    """Take the counts out, as records at the time of the last line."""
    return b"".join(_line(kind, last, records=dropped.pop(kind)) for kind in _MARKS if last and kind in dropped)


def _line(kind: str, like: re.Match[bytes], **fields: int) -> bytes:
    record = {"t": float(like[1]), "node": int(like[2]), "kind": kind, **fields}
    return json.dumps(record, separators=(",", ":")).encode() + b"\n"
