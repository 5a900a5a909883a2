"""Shrinks a rotated segment of the record log to the records that the delivery analysis needs."""

import json
import re
from collections.abc import Generator, Iterable, Iterator
from pathlib import Path

from roamcast.node.host.files import atomic_write
from roamcast.node.schema import checksum

STEP = 1 << 20  # bytes read at a time, so that the next sync does not wait for a whole segment
ESSENTIAL_KINDS = frozenset(
    """node_started node_stopped subscribed unsubscribed advertised unadvertised published delivered undelivered
    link_gained link_lost tree_state clock machine_clock settings datagram_sent segment_started records_lost
    contact_up beacons_heard contact_down schedule_loaded records_thinned position gap storage_failed""".split()
)
_PREFIX = re.compile(
    rb'\{"t":(?P<t>[-+.\de]+),"node":(?P<node>\d+),"kind":"(?P<kind>\w+)"(?:,"(?:peer|neighbor)":(?P<peer>\d+))?'
)
_CARRIED = re.compile(rb'"repeated_lines":(\d+)')


def compact(segment: Path) -> Generator[None]:
    """Rewrite a segment without its dispensable records, atomically. Yields after each STEP. Raises OSError."""
    with segment.open("rb") as source, atomic_write(segment) as target:
        pause_at = STEP
        for line in _compacted(source):
            target.write(line)
            if source.tell() >= pause_at:
                pause_at += STEP
                yield


def _compacted(lines: Iterable[bytes]) -> Iterator[bytes]:
    """Yield the lines to keep, and after each incarnation a record that counts the removed ones."""
    neighbors: set[bytes] = set()
    carried = removed = 0  # lines left in the segment's header; lines removed from this incarnation
    previous = None
    for line in lines:
        record = _PREFIX.match(line) if line.endswith(b"\n") else None
        kind = record["kind"].decode() if record else ""
        if record and kind == "neighbor_up":
            neighbors.add(record["peer"])
        if carried or not record:  # `fleet collect` needs the whole header, and reports damaged lines
            carried = max(carried - 1, 0)
            yield line
            continue
        if kind == "segment_started" and (count := _CARRIED.search(line)):
            carried = int(count[1])
        if kind == "node_started" and previous and removed:
            yield _summary(previous, removed)
            removed = 0
        aligns_clocks = kind == "datagram_heard" and record["peer"] in neighbors
        if kind in ESSENTIAL_KINDS or aligns_clocks:
            yield line
        elif kind != checksum.KIND:  # a checksum would no longer match, and does not count as removed
            removed += 1
        previous = record
    if previous and removed:
        yield _summary(previous, removed)


def _summary(previous: re.Match[bytes], removed: int) -> bytes:
    record = {"t": float(previous["t"]), "node": int(previous["node"]), "kind": "records_thinned", "records": removed}
    return json.dumps(record, separators=(",", ":")).encode() + b"\n"
