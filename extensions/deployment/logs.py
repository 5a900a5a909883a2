"""Reader for the record logs of field nodes, which may be truncated, damaged or incomplete.

A log is a file NAME.jsonl plus its rotated segments NAME.jsonl.1, NAME.jsonl.2 and so on. It holds one incarnation
per start of the node. Invalid lines are skipped and counted.
"""

import json
import math
import re
from array import array
from bisect import bisect_right
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, field
from itertools import pairwise
from pathlib import Path
from typing import Any, NamedTuple

from roamcast.emulation.clocks.bounds import IncarnationId
from roamcast.migrations import fleet as fleet_format
from roamcast.node import schema
from roamcast.node.host.recording.log_compaction import ESSENTIAL_KINDS
from roamcast.node.host.recording.logs import STATE_RECORDS, rotated_files
from roamcast.node.schema import checksum
from roamcast.node.schema.duplicate_records import LOG_WRITER_KINDS, DuplicateDetector
from roamcast.node.schema.record_values import (
    EPOCH,
    ID,
    LINK,
    MAX_UPTIME,
    REPORTED_LINK_FIELDS,
    TEXT_PATTERNS,
    WORLD_KIND_PREFIXES,
    number_range,
)
from roamcast.node.schema.strict_parsing import unique_keys
from roamcast.node.types import NodeId

MAX_NODE_ID = 9_999  # the analysis has tables that grow with the highest id
MAX_LINE_BYTES = 1 << 20
MAX_GAP = 3600.0  # s between records; a running node records its clock every minute
EDGE_RECORDS = 10  # fewer records than this beyond such a gap have wrong times

type Record = dict[str, Any]


class Line(NamedTuple):
    """A parsed line: a record, or the reason why the line is unusable."""

    record: Record | None
    error: str = ""
    text: bytes = b""
    carried: bool = False  # state repeated in a segment's header, whose original line is missing


@dataclass
class Incarnation:
    """Index of the lines from one start of a node to the next. Times are in s of the local clock."""

    id: IncarnationId
    first_line: int
    start_missing: bool  # the segment in which it started is gone
    lines: array[int] = field(default_factory=lambda: array("q"))
    times: array[float] = field(default_factory=lambda: array("d"))
    settings: dict[str, str] = field(default_factory=dict)  # those that all nodes must share
    stopped: bool = False  # it shut down cleanly
    foreign_lines: int = 0  # lines that name another incarnation
    checksum_failures: list[float] = field(default_factory=list)  # times


@dataclass
class NodeLog:
    """Index of a node's log, built by `scan`. Line numbers are positions in the output of `read`."""

    node: NodeId
    path: Path
    incarnations: list[Incarnation] = field(default_factory=list)
    skipped: dict[int, str] = field(default_factory=dict)  # line -> reason; "" if nothing is lost
    excluded: dict[IncarnationId, str] = field(default_factory=dict)  # -> reason
    lines_by_node: Counter[NodeId] = field(default_factory=Counter)
    conflicting_ids: set[NodeId] = field(default_factory=set)  # each was used by two running nodes
    lost_records: int = 0  # the node could not write them
    missing_segments: list[range] = field(default_factory=list)

    def records(self, keep_starts: bool = False) -> Iterator[tuple[IncarnationId, Record]]:
        """Yield the usable records. `keep_starts` includes `node_started` records even if their time is wrong."""
        starts = {incarnation.first_line: incarnation.id for incarnation in self.incarnations}
        current = None
        for number, line in enumerate(read(self.path)):
            current = starts.get(number, current)
            usable = number not in self.skipped or (keep_starts and number in starts)
            if usable and current and current not in self.excluded and line.record:
                yield current, line.record

    def _add(self, number: int, line: Line) -> str | None:
        """Index a line. Return the reason to skip it, if any."""
        if (record := line.record) is None:
            return line.error
        self.lines_by_node[record["node"]] += 1
        if record["node"] != self.node:
            return "from another node"
        kind = record["kind"]
        current = self.incarnations[-1] if self.incarnations else None
        if kind == "node_started" and not (line.carried and current and current.id[1] == record["epoch"]):
            current = Incarnation((self.node, record["epoch"]), number, line.carried)
            self.incarnations.append(current)
        if current is None or (current.stopped and kind not in LOG_WRITER_KINDS):
            return "written while the node was not running"
        if line.carried and current.times and record["t"] < current.times[-1]:
            return ""
        if kind not in LOG_WRITER_KINDS:  # those borrow the time of a later record
            current.lines.append(number)
            current.times.append(record["t"])
        author = current.id
        match kind:
            case "identity_conflict":
                self.conflicting_ids.add(record["peer"])
            case "records_lost":
                self.lost_records += record["records"]
            case "settings":
                current.settings = {setting["key"]: setting["value"] for setting in record["shared"]}
            case "published":
                author = publisher(record["event"])
            case "node_stopped":
                author = self.node, record["epoch"]
                current.stopped = author == current.id
        if author != current.id:
            current.foreign_lines += 1
            return "from another epoch"
        return None

    def _add_checksum_failure(self, t: float) -> None:
        if self.incarnations:
            self.incarnations[-1].checksum_failures.append(t)

    def _check_order(self) -> None:
        """Skip lines that are out of order, and exclude incarnations whose lines cannot be separated."""
        starts = Counter(incarnation.id for incarnation in self.incarnations)
        previous = None
        for current in self.incarnations:
            misplaced = _out_of_order(current.times, current.start_missing)
            self.skipped |= {current.lines[i]: "out of order" for i in misplaced}
            if is_interleaved(len(misplaced) + current.foreign_lines, len(current.times)):
                self.excluded[current.id] = "two processes wrote its log at the same time"
                if previous and not previous.stopped:
                    self.excluded[previous.id] = self.excluded[current.id]
            if starts[current.id] > 1:
                self.excluded[current.id] = "the node started twice with this epoch"
            previous = current


def scan(path: Path, node: NodeId) -> NodeLog:
    """Index the log of `node`. Raises OSError."""
    log = NodeLog(node, path)
    copies = DuplicateDetector[int]()
    for number, line in enumerate(read(path, log._add_checksum_failure)):
        if (reason := log._add(number, line)) is not None:
            log.skipped[number] = reason
        if line.record and line.record["node"] == node and not line.carried:
            copies.add(number, line.record["t"], line.record["kind"], line.text)
    if duplicates := set(copies.found()):  # they may have started false incarnations, so index again
        log = NodeLog(node, path)
        for number, line in enumerate(read(path, log._add_checksum_failure)):
            if (reason := "duplicate" if number in duplicates else log._add(number, line)) is not None:
                log.skipped[number] = reason
    log._check_order()
    log.missing_segments = _missing_segments(path)
    return log


def read(path: Path, on_checksum_failure: Callable[[float], None] = lambda t: None) -> Iterator[Line]:
    """Yield the lines of a log, oldest first, without checksums and segment headers. Raises OSError.

    A segment's header repeats the node's state, such as subscriptions. Only state not seen before is yielded.
    """
    checker = checksum.Checker()
    seen: set[bytes] = set()
    previous = 0  # number of the preceding segment
    for segment in [*rotated_files(path), path]:
        header_lines = 0
        header_time = 0.0
        consecutive = False
        for line in _parse_file(segment):
            record = line.record or {"kind": ""}
            kind = record["kind"]
            if kind == checksum.KIND:
                if not checker.verify(record["crc"]):
                    on_checksum_failure(record["t"])
                continue
            checker.add(kind, line.text)
            if kind == "segment_started":
                header_lines = record["repeated_lines"]
                header_time = record["t"]
                consecutive = record["segment"] == previous + 1
            elif header_lines and kind in STATE_RECORDS and record["t"] <= header_time:
                header_lines -= 1
                if line.text not in seen and (kind in ESSENTIAL_KINDS or not consecutive):  # else thinning removed it
                    yield line._replace(carried=True)
            else:
                header_lines = 0 if line.record else max(header_lines - 1, 0)
                yield line
            if kind in STATE_RECORDS:
                seen.add(line.text)
        if segment != path:
            previous = int(segment.suffix[1:])


def publisher(event: str) -> IncarnationId:
    """Return the incarnation that published the event with this id (source.epoch.sequence)."""
    source, epoch, _ = map(int, event.split("."))
    return source, epoch


def has_publication_time(record: Record) -> bool:
    """Return whether a record states when its event was published. Fields outside the schema are not validated."""
    kind = schema.records().get(record["kind"])
    return kind is not None and "published" in kind.fields and record.get("published") is not None


def format_line(record: Record) -> str:
    """Return a record as a line of a run directory's log."""
    return json.dumps(record, separators=(",", ":"), ensure_ascii=False) + "\n"


def is_interleaved(stray_lines: int, total: int) -> bool:
    """Return whether there are too many stray lines to blame on damage rather than on a second writer."""
    return stray_lines >= max(3, 0.02 * total)


def _missing_segments(path: Path) -> list[range]:
    numbers = [int(segment.suffix[1:]) for segment in rotated_files(path)]
    present = [range(1), *(range(number, number + 1) for number in numbers)]
    first = next((line.record for line in _parse_file(path) if line.record), None)
    if first and first["kind"] == "segment_started":
        present.append(range(first["segment"], first["segment"] + 1))
    return [range(a.stop, b.start) for a, b in pairwise(present) if a.stop < b.start]


def _parse_file(path: Path) -> Iterator[Line]:
    with path.open("rb") as file:
        while raw := file.readline(MAX_LINE_BYTES):
            if not raw.endswith(b"\n"):
                yield Line(None, "truncated", raw)
            elif record := _parse_record(raw):
                yield Line(record, text=raw.strip())
            else:
                yield Line(None, "not a valid record", raw)
            while len(raw) == MAX_LINE_BYTES and not raw.endswith(b"\n"):
                raw = file.readline(MAX_LINE_BYTES)


def _parse_record(raw: bytes) -> Record | None:
    """Return the record, or None if it is invalid. Kinds and fields of other versions are accepted."""
    try:
        record = json.loads(raw, parse_constant=int, object_pairs_hook=unique_keys)  # int() rejects NaN and Infinity
    except ValueError, RecursionError:
        return None
    if not isinstance(record, dict) or not isinstance(record.get("kind"), str):
        return None
    record = fleet_format.upgrade_record(record, raw)
    t = record.get("t", math.inf)
    node = record.get("node")
    if type(t) not in (int, float) or abs(t) > MAX_UPTIME or type(node) is not int or not 0 <= node <= ID[1]:
        return None
    if record["kind"] not in schema.records():
        return record
    well_typed = all(fault.endswith("no such field") for fault in schema.record_errors(record))
    return (
        record if well_typed and _in_range("", record) and not record["kind"].startswith(WORLD_KIND_PREFIXES) else None
    )


def _in_range(name: str, value: object) -> bool:
    """Return whether a JSON value is possible for a field of this name."""
    if isinstance(value, dict):
        return all(_in_range(key, item) for key, item in value.items())
    if isinstance(value, list):
        return all(_in_range(name, item) for item in value)
    if isinstance(value, str):
        return _is_valid_text(name, value)
    if value is None or isinstance(value, bool) or name in ("t", "node"):
        return True
    low, high = number_range(name, not isinstance(value, float))
    return isinstance(value, int | float) and low <= value <= high


def _is_valid_text(name: str, text: str) -> bool:
    if name not in TEXT_PATTERNS:
        return text.isascii() or not re.search("[\ud800-\udfff]", text)  # UTF-8 cannot encode lone surrogates
    match = re.fullmatch(TEXT_PATTERNS[name], text)
    if match and name == "event":
        source, epoch, sequence = map(int, match.groups())
        return source <= ID[1] and 1 <= epoch <= EPOCH[1] and sequence < 2**53
    if match and TEXT_PATTERNS[name] == LINK:
        low, high = int(match[1]), int(match[2])
        return max(low, high) <= ID[1] and (low < high or name in REPORTED_LINK_FIELDS)
    return match is not None


def _out_of_order(times: Sequence[float], start_missing: bool) -> set[int]:
    """Return the indices of times that break the order, or lie isolated at either end."""
    kept = _longest_nondecreasing(times)
    begin, end = 0, len(kept)
    if len(kept) >= 2 * EDGE_RECORDS:
        for k in range(1, EDGE_RECORDS):
            if not start_missing and times[kept[k]] - times[kept[k - 1]] > MAX_GAP:
                begin = k
            if times[kept[-k]] - times[kept[-k - 1]] > MAX_GAP:
                end = len(kept) - k
    return set(range(len(times))) - set(kept[begin:end])


def _longest_nondecreasing(times: Sequence[float]) -> list[int]:
    """Return the indices of a longest non-decreasing subsequence (patience sorting; Fredman 1975)."""
    tails: list[int] = []  # for each length, the index of the smallest last element
    predecessors = array("q")
    for i, t in enumerate(times):
        length = bisect_right(tails, t, key=times.__getitem__)
        predecessors.append(tails[length - 1] if length else -1)
        tails[length : length + 1] = [i]
    indices = tails[-1:]
    while indices and predecessors[indices[-1]] >= 0:
        indices.append(predecessors[indices[-1]])
    return indices[::-1]
