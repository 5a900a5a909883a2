"""Making room in a full piece of records: the cheap kinds go, and what delivery is computed from stays."""

from __future__ import annotations

import json
import os
import re
from collections.abc import Generator
from pathlib import Path
from typing import NamedTuple

STEP = 1 << 20  # bytes read at a time, so that the next sync does not wait for a whole piece
# Who wanted what, what was published and delivered, the tree, the clocks, and what is known to be missing.
PRECIOUS = frozenset(
    """node_started node_stopped subscribed unsubscribed advertised unadvertised published delivered undelivered
    link_gained link_lost tree_state clock machine_clock datagram_sent continued records_lost records_thinned""".split()
)
DELIVERIES = frozenset({"delivered", "undelivered"})  # precious, but any publisher can cause them
_HEAD = re.compile(rb'\{"t":([-+.\de]+),"node":(\d+),"kind":"(\w+)"(?:,"(?:other|neighbor)":(\d+))?')


class Kept(NamedTuple):
    """What is left in a piece."""

    publications: int = 0
    delivery_bytes: int = 0


def thin(piece: Path, scratch: Path, deliveries: bool = False) -> Generator[None, None, Kept]:
    """Rewrite the piece without its cheap records, whole or not at all; yields after each STEP. Raises OSError.
    `deliveries`: a piece that has been thinned loses these instead, and they count as lost records.

    The lines that the piece carries over from the one before stay, because its first line counts them. Each life
    gets its own count of what it lost, because the lives of one piece may belong to different walks.
    """
    carried = dropped = size = publications = delivery_bytes = 0
    mark = "records_lost" if deliveries else "records_thinned"
    neighbors: set[bytes] = set()
    last, thinned = None, False
    try:
        with piece.open("rb") as lines, scratch.open("wb") as kept:
            for line in lines:
                head = _HEAD.match(line)
                kind = head[3].decode() if head else ""
                if kind == "node_started" and dropped and last:
                    kept.write(_mark(mark, last, dropped))
                    dropped = 0
                last = head if head and not carried else last  # carried lines have earlier times
                if head and kind == "neighbor_up":
                    neighbors.add(head[4])
                aligns_clocks = head and kind == "datagram_heard" and head[4] in neighbors
                stays = kind not in DELIVERIES if deliveries else aligns_clocks or kind in PRECIOUS
                if not head or carried or stays:  # damage is for `collect` to report
                    kept.write(line)
                    publications += kind == "published"
                    delivery_bytes += len(line) if kind in DELIVERIES else 0
                else:
                    dropped, thinned = dropped + 1, True
                count = re.search(rb'"carried":(\d+)', line) if kind == "continued" else None
                carried = int(count[1]) if count else max(carried - 1, 0)
                if (size := size + len(line)) >= STEP:
                    size = 0
                    yield
            if not thinned:
                return Kept(publications, delivery_bytes)
            if dropped and last:
                kept.write(_mark(mark, last, dropped))
            kept.flush()
            os.fsync(kept.fileno())
        scratch.replace(piece)
        return Kept(publications, delivery_bytes)
    finally:
        scratch.unlink(missing_ok=True)


def _mark(kind: str, last: re.Match[bytes], dropped: int) -> bytes:
    mark = {"t": float(last[1]), "node": int(last[2]), "kind": kind, "records": dropped}
    return json.dumps(mark, separators=(",", ":")).encode() + b"\n"
