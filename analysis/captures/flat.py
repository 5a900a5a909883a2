"""Frames as flat rows of numbers, and what of them can be added up at once: the first step of what frames tell.

Runs where the tasks run. A batch of frames (analysis/captures/decode.py) becomes a table for each of FLAT, whose rows go
to the task that has all of their sender, and one for each of SUMS, which are small. Names of fields are looked up in
node/schema/.
"""

from __future__ import annotations

import json
from collections.abc import Callable, Iterator
from functools import cache
from typing import Any, NamedTuple

import numpy as np
import pyarrow as pa
import pyarrow.compute as pc

from roamcast.analysis.captures.airtime import airtimes, to_all
from roamcast.analysis.captures.headers import COOKED_OUT, TO_HOST
from roamcast.node import schema

BEACON, HEARD, SEQUENCE, ACK, CUMULATIVE_ACK = "HELLO", "heard", "sequence", "ACK", "cumulative_ack"
INTERVAL, HEARD_COUNT, SACK = "interval", "heard_count", "sack"
BEACONS = (BEACON, "NEWS", "BEAT")  # the two last are short: what they leave out is as in the one before
REPLY = "REPLY"  # to a challenge; a beacon behind it is the latest one again
NO_CELL = "a mesh or an access point"  # for 802.11 frames outside any ad hoc cell
SLOT = 10**10  # ns of a sniffer's capture that are one row of `busy`
# of the table of frames, what is read
COLUMNS = (
    "offset",
    "size",
    "time",
    "length",
    "interface",
    "link",
    "kind",
    "signal",
    "rate",
    "frequency",
    "air",
    "trailer",
    "airtime",
    "retry",
    "retries",
    "failed",
    "station",
    "target",
    "cell",
    "source",
    "destination",
    "sender",
    "epoch",
    "counter",
    "authenticated",
    "bytes",
    "messages",
    "malformed",
)
_TEXT, _WHOLE, _REAL, _FLAG = pa.string(), pa.int64(), pa.float64(), pa.bool_()
# `frame` is its number among all; `capture` the number of its capture
FLAT = {
    "datagrams": pa.schema(
        [
            ("frame", _WHOLE),
            ("capture", _WHOLE),
            ("sender", _WHOLE),
            ("epoch", _WHOLE),
            ("counter", _WHOLE),
            ("copy", _FLAG),  # a keyed broadcast: it may be the copy of a unicast, and have the same counter
            ("retry", _WHOLE),
            ("retries", _WHOLE),  # that the capturing radio reports for a frame of its own
            ("time", _WHOLE),
            ("air", _REAL),
            ("bytes", _WHOLE),
            ("heard", _FLAG),
            ("whole", _FLAG),
        ]
    ),
    "messages": pa.schema(
        [
            ("frame", _WHOLE),
            ("sender", _WHOLE),
            ("type", _TEXT),
            ("bytes", _WHOLE),
            ("event", _TEXT),
            ("received", _FLAG),
        ]
    ),
    # `interval` (ms): only whole beacons state it; `hearing`: how many nodes it hears, if it lists any or all of them
    "beacons": pa.schema([(name, _WHOLE) for name in ("frame", "sender", "number", "interval", "hearing")]),
    "named": pa.schema([("frame", _WHOLE), ("sender", _WHOLE), ("named", _WHOLE)]),
    "addressed": pa.schema(
        [
            ("frame", _WHOLE),
            ("sender", _WHOLE),
            ("to", _WHOLE),
            ("nonce", _WHOLE),
            ("sequence", _WHOLE),
            ("event", _TEXT),
        ]
    ),
    # `sender` opened the channel of which `node` has all below `expected`, and the number `also`
    "acknowledged": pa.schema([(name, _WHOLE) for name in ("sender", "node", "nonce", "expected", "also")]),
}
_OTHERS = pa.schema([("capture", _WHOLE), ("type", _TEXT), ("messages", _WHOLE), ("bytes", _WHOLE), ("airtime", _REAL)])
SUMS = {
    "counts": pa.schema([("frames", _WHOLE), ("ours", _WHOLE), ("malformed", _WHOLE), ("unrated", _WHOLE)]),
    "malformed": pa.schema(
        [
            ("capture", _WHOLE),
            ("what", _TEXT),
            ("rows", _WHOLE),
            ("bytes", _WHOLE),
            ("first_offset", _WHOLE),
            ("example", _TEXT),
        ]
    ),
    "kinds": pa.schema(
        [
            ("capture", _WHOLE),
            ("interface", _WHOLE),
            ("kind", _TEXT),
            ("frequency", _WHOLE),
            ("link", _TEXT),
            ("ours", _FLAG),
            ("frames", _WHOLE),
        ]
    ),
    # relays are left out; `everyone`: the IP address of its broadcasts
    "stations": pa.schema(
        [
            ("sender", _WHOLE),
            *((name, _TEXT) for name in ("station", "cell", "source", "everyone")),
            ("authenticated", _FLAG),
            ("frames", _WHOLE),
        ]
    ),
    "others": _OTHERS,
    # the part of "others" that a host's radio reports as sent by itself
    "others_sent": _OTHERS,
    "signals": pa.schema(
        [
            ("capture", _WHOLE),
            ("sender", _WHOLE),
            ("signal", _WHOLE),
            ("frames", _WHOLE),
            ("first", _WHOLE),
            ("last", _WHOLE),
        ]
    ),
    "rates": pa.schema(
        [
            ("capture", _WHOLE),
            ("target", _TEXT),
            ("rate", _REAL),
            ("frames", _WHOLE),
            ("retries", _WHOLE),
            ("failed", _WHOLE),
        ]
    ),
    "busy": pa.schema([("capture", _WHOLE), ("slot", _WHOLE), ("first", _WHOLE), ("last", _WHOLE)]),  # of sniffers
    # batch: the number of its first frame; ns: its first and last time, and the most it falls from a frame to the next
    "steps": pa.schema([(name, _WHOLE) for name in ("capture", "interface", "batch", "first", "last", "back")]),
    # captures that have a datagram of ours; whether one is to somebody else alone
    "captures": pa.schema([("capture", _WHOLE), ("to_others", _FLAG)]),
}


class Asked(NamedTuple):
    """What every task knows."""

    captures: tuple[str, ...]  # their names
    hosts: tuple[int | None, ...]  # whose radios they are of; None for a sniffer's
    of_hosts: bool  # the captures are a run's: what a radio sent itself is no reception
    rates: tuple[float, float]  # bit/s, of broadcasts and unicasts, where a capture tells none
    began: int  # ns since 1970
    medium: bool = False  # the frames went through the emulated medium


def flat(frames: pa.RecordBatch, capture: int, first: int, asked: Asked) -> Iterator[tuple[str, pa.Table]]:
    """What a batch of one capture tells. `first`: the number of its first frame."""
    good = frames.filter(pc.is_null(frames["malformed"]))
    air = airtimes(good, asked.rates, asked.medium)
    theirs = pc.is_valid(good["sender"])
    yield (
        "counts",
        _row("counts", len(frames), pc.sum(theirs).as_py() or 0, len(frames) - len(good), good["rate"].null_count),
    )
    yield "kinds", _kinds(good, capture)
    yield from _steps(good, capture, first)
    if asked.hosts[capture] is None:
        yield "busy", _busy(frames["time"].drop_null().to_numpy(), capture)
    if len(good) < len(frames):
        yield "malformed", _malformed(frames.filter(pc.is_valid(frames["malformed"])), capture)
    if good["retries"].null_count < len(good):
        yield "rates", _rates(good.filter(pc.is_valid(good["retries"])), capture)
    others = pc.invert(theirs)
    if pc.any(others).as_py():
        yield "others", _others(good.filter(others), air[others.to_numpy(zero_copy_only=False)], capture)
    sent = pc.and_(others, pc.is_valid(good["retries"]))
    if asked.hosts[capture] is not None and pc.any(sent).as_py():
        yield "others_sent", _others(good.filter(sent), air[sent.to_numpy(zero_copy_only=False)], capture)
    kept = theirs.to_numpy(zero_copy_only=False)
    if kept.any():
        numbers = first + np.flatnonzero(pc.is_null(frames["malformed"]).to_numpy(zero_copy_only=False))
        yield from _ours(good.filter(theirs), numbers[kept], air[kept], capture, asked)


def _row(name: str, *values: object) -> pa.Table:
    return pa.table(
        [pa.array([value], kind) for value, kind in zip(values, SUMS[name].types, strict=True)], schema=SUMS[name]
    )


def _table(kind: pa.Schema, /, **columns: Any) -> pa.Table:
    return pa.table({name: _array(columns[name], kind.field(name).type) for name in kind.names}, schema=kind)


def _array(values: Any, kind: pa.DataType) -> Any:
    return values.cast(kind) if isinstance(values, pa.Array | pa.ChunkedArray) else pa.array(values, kind)


def _malformed(bad: pa.RecordBatch, capture: int) -> pa.Table:
    what = pc.list_element(pc.split_pattern(bad["malformed"], ":", max_splits=1), 0)
    rows = pa.table(
        {"what": what, "size": bad["size"], "offset": bad["offset"], "malformed": bad["malformed"]}
    ).sort_by("offset")
    found = rows.group_by("what", use_threads=False).aggregate(
        [([], "count_all"), ("size", "sum"), ("offset", "min"), ("malformed", "first")]
    )
    return _table(
        SUMS["malformed"],
        capture=np.full(len(found), capture),
        what=found["what"],
        rows=found["count_all"],
        bytes=found["size_sum"],
        first_offset=found["offset_min"],
        example=found["malformed_first"],
    )


def _kinds(frames: pa.RecordBatch, capture: int) -> pa.Table:
    rows = _table(
        SUMS["kinds"],
        capture=np.full(len(frames), capture),
        interface=frames["interface"],
        kind=frames["kind"],
        frequency=frames["frequency"],
        link=frames["link"],
        ours=pc.is_valid(frames["sender"]),
        frames=np.full(len(frames), 1),
    )
    return added("kinds", rows)


def _steps(frames: pa.RecordBatch, capture: int, batch: int) -> Iterator[tuple[str, pa.Table]]:
    """For each interface, how far its time falls within the batch, and the ends to compare with other batches."""
    timed = frames.select(["interface", "time"]).drop_null()
    interfaces, times = timed["interface"].to_numpy(), timed["time"].to_numpy()
    for interface in np.unique(interfaces).tolist():
        own = times[interfaces == interface]
        yield "steps", _row("steps", capture, interface, batch, own[0], own[-1], -np.diff(own).min(initial=0))


def _busy(times: np.ndarray, capture: int) -> pa.Table:
    rows = _table(SUMS["busy"], capture=np.full(len(times), capture), slot=times // SLOT, first=times, last=times)
    return added("busy", rows)


def _rates(sent: pa.RecordBatch, capture: int) -> pa.Table:
    rows = _table(
        SUMS["rates"],
        capture=np.full(len(sent), capture),
        target=pc.if_else(pa.array(to_all(sent)), "all", sent["target"]),
        rate=sent["rate"],
        frames=np.full(len(sent), 1),
        retries=sent["retries"],
        failed=sent["failed"],
    )
    return added("rates", rows)


def _others(frames: pa.RecordBatch, air: np.ndarray, capture: int) -> pa.Table:
    kind = pc.if_else(
        pc.fill_null(pc.equal(frames["kind"], "data"), False), "other data", pc.fill_null(frames["kind"], "not read")
    )
    times = 1 + pc.fill_null(frames["retries"], 0).to_numpy()
    size = pc.coalesce(frames["air"], frames["length"])  # radiotap's header was never on the air
    rows = pa.table({"type": kind, "times": times, "length": pc.multiply(size, times), "air": air * times})
    found = rows.group_by("type", use_threads=False).aggregate([("times", "sum"), ("length", "sum"), ("air", "sum")])
    return _table(
        SUMS["others"],
        capture=np.full(len(found), capture),
        type=found["type"],
        messages=found["times_sum"],
        bytes=found["length_sum"],
        airtime=found["air_sum"],
    )


def added(name: str, rows: pa.Table) -> pa.Table:
    """A table of SUMS with what is of one thing in one row."""
    how = {
        "counts": ([], "sum"),
        "malformed": (["capture", "what"], "sum"),
        "kinds": (["capture", "interface", "kind", "frequency", "link", "ours"], "sum"),
        "stations": (["sender", "station", "cell", "source", "everyone", "authenticated"], "sum"),
        "others": (["capture", "type"], "sum"),
        "others_sent": (["capture", "type"], "sum"),
        "signals": (["capture", "sender", "signal"], "sum"),
        "rates": (["capture", "target", "rate"], "sum"),
        "busy": (["capture", "slot"], "max"),
        "steps": (["capture", "interface", "batch"], "max"),
        "captures": (["capture"], "max"),
    }
    by, usual = how[name]
    kinds = {"first_offset": "min", "example": "first", "first": "min", "last": "max"}
    if name == "malformed":
        rows = rows.sort_by("first_offset")
    columns = [column for column in rows.column_names if column not in by]
    found = rows.group_by(by, use_threads=False).aggregate([(column, kinds.get(column, usual)) for column in columns])
    return found.rename_columns([*by, *columns]).cast(SUMS[name])


class _Messages(NamedTuple):
    """The messages of some frames: for each the row of its frame; and of all recipients, each with the row of its
    message."""

    frame: np.ndarray
    items: pa.StructArray
    message: np.ndarray
    to: pa.StructArray

    def of(self, name: str) -> pa.Array:
        return pc.struct_field(self.items, name)

    def to_of(self, name: str) -> pa.Array:
        return pc.struct_field(self.to, name)


def _messages(frames: pa.RecordBatch) -> _Messages:
    items = frames["messages"].flatten()
    to = pc.struct_field(items, "to")
    return _Messages(
        pc.list_parent_indices(frames["messages"]).to_numpy(),
        items,
        pc.list_parent_indices(to).to_numpy(),
        to.flatten(),
    )


def _ours(
    frames: pa.RecordBatch, numbers: np.ndarray, air: np.ndarray, capture: int, asked: Asked
) -> Iterator[tuple[str, pa.Table]]:
    host, sender = asked.hosts[capture], frames["sender"].to_numpy()
    own = sender == host if host is not None else np.zeros(len(sender), dtype=bool)
    heard = ~own if asked.of_hosts else np.ones(len(sender), dtype=bool)
    heard &= pc.not_equal(frames["link"], COOKED_OUT).to_numpy(zero_copy_only=False)
    whole = pc.is_in(frames["link"], pa.array(["radiotap", "802.11"]))
    yield (
        "datagrams",
        _table(
            FLAT["datagrams"],
            frame=numbers,
            capture=np.full(len(numbers), capture),
            sender=sender,
            epoch=frames["epoch"],
            counter=frames["counter"],
            copy=pc.and_(frames["authenticated"], pa.array(to_all(frames))),
            retry=pc.and_(frames["retry"], pc.is_null(frames["retries"])),  # a report stands for the first try
            retries=pc.fill_null(frames["retries"], 0),
            time=frames["time"],
            air=air,
            bytes=frames["bytes"],
            heard=heard,
            whole=whole,
        ),
    )
    found = _messages(frames)
    to_host = np.zeros(len(found.items), dtype=bool)
    to_host[found.message[found.to_of("node").to_numpy() == (-1 if host is None else host)]] = True
    count = np.bincount(found.message, minlength=len(found.items))
    unaddressed = (count == 0) & ~_overheard(frames, own)[found.frame]
    received = ~own[found.frame] & (to_host | unaddressed) & (host is not None)
    yield (
        "messages",
        _table(
            FLAT["messages"],
            frame=numbers[found.frame],
            sender=sender[found.frame],
            type=found.of("type"),
            bytes=found.of("bytes"),
            event=found.of("event"),
            received=received,
        ),
    )
    elsewhere = np.zeros(len(frames), dtype=bool)
    elsewhere[found.frame[(count > 0) & ~to_host]] = True
    alone = ~to_all(frames)
    yield (
        "captures",
        _row("captures", capture, bool((elsewhere & alone & heard & whole.to_numpy(zero_copy_only=False)).any())),
    )
    yield "signals", _signals(frames.filter(pa.array(heard)), capture)
    direct = frames.filter(pc.equal(frames["kind"], "data"))
    stations = {name: direct[name] for name in ("sender", "station", "cell", "source", "authenticated")}
    stations["cell"] = pc.if_else(pc.is_null(direct["air"]), None, pc.fill_null(direct["cell"], NO_CELL))
    stations["everyone"] = pc.if_else(pa.array(to_all(direct)), direct["destination"], None)
    yield "stations", added("stations", _table(SUMS["stations"], **stations, frames=[1] * len(direct)))
    yield from _beacons(found, numbers, sender)
    yield from _addressed(found, numbers, sender)


def _overheard(frames: pa.RecordBatch, own: np.ndarray) -> np.ndarray:
    """Which frames are unicasts to another radio than the one from which the host's `own` frames among them came."""
    direct = own & pc.equal(frames["kind"], "data").to_numpy(zero_copy_only=False)
    stations = frames["station"].filter(pa.array(direct))
    targets = pa.concat_arrays([stations, pa.array([TO_HOST])])
    found: np.ndarray = ~to_all(frames) & ~pc.is_in(frames["target"], targets).to_numpy(zero_copy_only=False)
    return found & bool(len(stations))


def _signals(heard: pa.RecordBatch, capture: int) -> pa.Table:
    found = (
        pa.table({"sender": heard["sender"], "signal": heard["signal"], "time": heard["time"]})
        .group_by(["sender", "signal"], use_threads=False)
        .aggregate([([], "count_all"), ("time", "min"), ("time", "max")])
    )
    return _table(
        SUMS["signals"],
        capture=np.full(len(found), capture),
        sender=found["sender"],
        signal=found["signal"],
        frames=found["count_all"],
        first=found["time_min"],
        last=found["time_max"],
    )


def _beacons(found: _Messages, numbers: np.ndarray, sender: np.ndarray) -> Iterator[tuple[str, pa.Table]]:
    rows = np.flatnonzero(pc.is_in(found.of("type"), pa.array(BEACONS)).to_numpy(zero_copy_only=False))
    replies = np.flatnonzero(pc.equal(found.of("type"), REPLY).to_numpy(zero_copy_only=False))
    behind = np.isin(rows - 1, replies) & (found.frame[rows - 1] == found.frame[rows]) & (rows > 0)
    rows = rows[~behind]
    told = [json.loads(fields) for fields in found.of("fields").take(pa.array(rows)).to_pylist()]
    frame = found.frame[rows]
    sequence = [fields.get(SEQUENCE) for fields in told] if has(BEACON, SEQUENCE) else [None] * len(told)
    yield (
        "beacons",
        _table(
            FLAT["beacons"],
            frame=numbers[frame],
            sender=sender[frame],
            number=sequence,
            interval=[fields.get(INTERVAL) for fields in told],
            hearing=[
                None if fields.get(HEARD) is None else fields.get(HEARD_COUNT, len(fields[HEARD])) for fields in told
            ],
        ),
    )
    node = _named()
    if node is None:
        return
    names = [list(map(node, fields.get(HEARD) or ())) for fields in told]
    by = np.repeat(frame, [len(some) for some in names])
    yield (
        "named",
        _table(FLAT["named"], frame=numbers[by], sender=sender[by], named=[one for some in names for one in some]),
    )


def _addressed(found: _Messages, numbers: np.ndarray, sender: np.ndarray) -> Iterator[tuple[str, pa.Table]]:
    frame, by = found.frame[found.message], pa.array(found.message)
    addressed = _table(
        FLAT["addressed"],
        frame=numbers[frame],
        sender=sender[frame],
        to=found.to_of("node"),
        nonce=found.to_of("nonce"),
        sequence=found.to_of("sequence"),
        event=found.of("event").take(by),
    )
    yield "addressed", addressed.filter(pc.is_valid(addressed["sequence"]))
    if not has(ACK, CUMULATIVE_ACK):
        return
    rows = np.flatnonzero(
        pc.is_in(found.of("type").take(by), pa.array(_with(CUMULATIVE_ACK))).to_numpy(zero_copy_only=False)
    )
    told = [json.loads(fields) for fields in found.of("fields").take(by.take(pa.array(rows))).to_pylist()]
    also = [_beyond(fields) or [None] for fields in told]
    counts = np.array([len(some) for some in also], dtype=np.int64)
    rows = np.repeat(rows, counts)
    # whom it is for has opened the channel, and who sends it has what came
    yield (
        "acknowledged",
        _table(
            FLAT["acknowledged"],
            sender=found.to_of("node").take(pa.array(rows)),
            node=sender[frame[rows]],
            nonce=found.to_of("nonce").take(pa.array(rows)),
            expected=np.repeat(np.array([fields[CUMULATIVE_ACK] for fields in told], dtype=np.int64), counts),
            also=[number for some in also for number in some],
        ),
    )


def _beyond(ack: dict[str, int]) -> list[int | None]:
    """The numbers behind a gap that an acknowledgement names."""
    bits = ack.get(SACK, 0)
    return [ack[CUMULATIVE_ACK] + 1 + bit for bit in range(bits.bit_length()) if bits >> bit & 1]


@cache
def _with(field: str) -> list[str]:
    """The messages that have this field."""
    return [name for name in schema.messages() if has(name, field)]


def has(message: str, field: str) -> bool:
    table = schema.messages().get(message)
    return table is not None and any(one.name == field for one in table.fields)


def _named() -> Callable[[Any], int] | None:
    """What finds the node in an entry of whom a beacon names; None where beacons name nobody."""
    if not has(BEACON, HEARD):
        return None
    inner = next(one for one in schema.messages()[BEACON].fields if one.name == HEARD).type.items[0]
    if inner.kind != "tuple":
        return int
    place = next(at for at, item in enumerate(inner.items) if item.kind == "node")
    return lambda entry: int(entry[place])
