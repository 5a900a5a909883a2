"""What the datagrams of some senders tell, with all captures that have them in one task: the second step of what frames
tell.

Runs where the tasks run, on the tables of flat.FLAT with all rows of its senders. What comes out is small (SUMS), or
goes on to the task that has all of an event (EVENTS).
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping

import numpy as np
import pyarrow as pa
import pyarrow.compute as pc

from roamcast.analysis.captures import gaps
from roamcast.analysis.captures.flat import Asked

LIFE = ["sender", "epoch", "counter"]
SENT = [*LIFE, "copy"]  # one transmission, with the radio's retries
APART = 10**9  # ns between two stamps of one datagram beyond which the clocks of the captures differ
_TEXT, _WHOLE, _REAL = pa.string(), pa.int64(), pa.float64()
EVENTS = {
    "carried": pa.schema([("event", _TEXT), ("first", _WHOLE), ("last", _WHOLE), ("transmissions", _WHOLE)]),
    # that the event came to a node, and how it is known
    "shown": pa.schema([("event", _TEXT), ("node", _WHOLE), ("how", _TEXT)]),
    "delivered": pa.schema([("event", _TEXT), ("node", _WHOLE)]),  # by the records, from another host
}
SUMS = {
    "missed": pa.schema([("capture", _WHOLE), ("sender", _WHOLE), ("beacons", _WHOLE), ("beacons_missed", _WHOLE)]),
    # gaps between beacons of unknown length, and the largest steps of the capture's clock (s)
    "gaps": pa.schema(
        [*((name, _WHOLE) for name in ("capture", "sender", "unsure", "unfit")), ("back", _REAL), ("ahead", _REAL)]
    ),
    "lost": pa.schema([("capture", _WHOLE), ("sender", _WHOLE), ("datagrams", _WHOLE), ("datagrams_missed", _WHOLE)]),
    "said": pa.schema([("receiver", _WHOLE), ("sender", _WHOLE), ("said", _WHOLE)]),
    # who sent beacons, and the most nodes that it heard by one that has a list
    "telling": pa.schema([("node", _WHOLE), ("hearing", _WHOLE)]),
    "airtime": pa.schema([("type", _TEXT), ("messages", _WHOLE), ("bytes", _WHOLE), ("airtime", _REAL)]),
    "channels": pa.schema([("sender", _WHOLE), ("receiver", _WHOLE), ("messages", _WHOLE), ("transmissions", _WHOLE)]),
    "retries": pa.schema([("sender", _WHOLE), ("radio_retries", _WHOLE)]),
    # datagrams of a capture, and how many of them stand there again that no radio sent again
    "doubled": pa.schema([("capture", _WHOLE), ("datagrams", _WHOLE), ("again", _WHOLE)]),
    # datagrams that a capture stamped much later than another did, and by how much at most (ns)
    "later": pa.schema([("capture", _WHOLE), ("datagrams", _WHOLE), ("most", _WHOLE)]),
    "clashing": pa.schema([("sender", _WHOLE), ("counters", _WHOLE)]),  # that stand on datagrams of different sizes
    # against records: by its own captures what a host sent (type null: datagrams), and by those of all hosts who is on
    # the air
    "sent": pa.schema([("node", _WHOLE), ("type", _TEXT), ("messages", _WHOLE), ("bytes", _WHOLE)]),
    "seen": pa.schema([("sender", _WHOLE), ("datagrams", _WHOLE)]),
}


def told(tables: Mapping[str, pa.Table], asked: Asked) -> Iterator[tuple[str, pa.Table]]:
    """The tables of SUMS and EVENTS, of the senders that `tables` are of."""
    datagrams = tables["datagrams"].sort_by("frame")
    beacons, named, messages, addressed = (
        _joined(tables[name], datagrams) for name in ("beacons", "named", "messages", "addressed")
    )
    between, pair = gaps.gaps(beacons), ["capture", "sender"]
    yield "missed", _grouped("missed", between, pair, ([], "count_all"), ("missed", "sum"))
    yield (
        "gaps",
        _grouped("gaps", between, pair, ("unsure", "sum"), ("unfit", "sum"), ("back", "max"), ("ahead", "max")),
    )
    yield "lost", _lost(datagrams.filter(pc.and_(datagrams["heard"], datagrams["whole"])))
    yield "said", _grouped("said", _distinct(named, [*LIFE, "named"]), ["sender", "named"], ([], "count_all"))
    yield "telling", _grouped("telling", beacons, ["sender"], ("hearing", "max"))
    yield "airtime", _airtime(datagrams, messages)
    yield "channels", _channels(addressed)
    yield "retries", _retries(datagrams)
    yield "doubled", _doubled(datagrams)
    yield "later", _later(datagrams)
    yield "clashing", _clashing(datagrams)
    yield "sent", _sent(datagrams, messages, asked)
    ours = datagrams.filter(_in(datagrams["capture"], _of_hosts(asked)))
    yield "seen", _grouped("seen", _distinct(ours, SENT), ["sender"], ([], "count_all"))
    yield "carried", _carried(messages.filter(pc.is_valid(messages["event"])))
    yield (
        "shown",
        _shown(
            messages.filter(pc.is_valid(messages["event"])),
            addressed.filter(pc.is_valid(addressed["event"])),
            tables["acknowledged"],
            asked,
        ),
    )


def _joined(table: pa.Table, datagrams: pa.Table) -> pa.Table:
    """With what is known of the frame that a row is of."""
    rows = pa.array(np.searchsorted(datagrams["frame"].to_numpy(), table["frame"].to_numpy()))
    for name in datagrams.column_names:
        if name not in table.column_names:
            table = table.append_column(name, datagrams[name].take(rows))
    return table.append_column("size", datagrams["bytes"].take(rows))


def _in(column: pa.ChunkedArray, values: list[int]) -> pa.ChunkedArray:
    return pc.is_in(column, pa.array(values, pa.int64()))


def _distinct(table: pa.Table, by: list[str]) -> pa.Table:
    return table.group_by(by, use_threads=False).aggregate([])


def _grouped(name: str, table: pa.Table, by: list[str], *what: tuple[object, str]) -> pa.Table:
    """A table of SUMS: its columns are those that it is grouped by, and what is computed of each group."""
    return table.group_by(by, use_threads=False).aggregate(list(what)).rename_columns(SUMS[name].names).cast(SUMS[name])


def _lost(datagrams: pa.Table) -> pa.Table:
    """How many numbers between the first and the last of a life came and did not."""
    lives = datagrams.group_by(["capture", "sender", "epoch"], use_threads=False).aggregate(
        [("counter", "count_distinct"), ("counter", "min"), ("counter", "max")]
    )
    came = lives["counter_count_distinct"]
    missed = pc.subtract(pc.add(pc.subtract(lives["counter_max"], lives["counter_min"]), 1), came)
    rows = pa.table({"capture": lives["capture"], "sender": lives["sender"], "came": came, "missed": missed})
    return _grouped("lost", rows, ["capture", "sender"], ("came", "sum"), ("missed", "sum"))


def _airtime(datagrams: pa.Table, messages: pa.Table) -> pa.Table:
    """Many captures may have one transmission: that one counts which has it most often, with the radio's retries."""
    retry = pc.fill_null(datagrams["retry"], 0)
    tries = datagrams.append_column("first", pc.subtract(1, retry))
    tries = tries.append_column("again", pc.add(retry, datagrams["retries"]))
    for name in ("first", "again"):
        tries = tries.append_column(f"{name}_air", pc.multiply(tries[name], tries["air"]))
    sums = ("first", "again", "first_air", "again_air")
    sent = tries.group_by(["capture", *SENT], use_threads=False).aggregate(
        [*((name, "sum") for name in sums), ("frame", "min")]
    )
    once = sent.group_by(SENT, use_threads=False).aggregate(
        [*((f"{name}_sum", "max") for name in sums), ("frame_min", "min")]
    )
    rows = pc.index_in(messages["frame"], once["frame_min_min"].combine_chunks())
    of, place = messages.filter(pc.is_valid(rows)), pc.drop_null(rows)
    first, again, first_air, again_air = (once[f"{name}_sum_max"].take(place).to_numpy() for name in sums)
    times, air = first + again, first_air + again_air
    octets, size = of["bytes"].to_numpy(), of["size"].to_numpy()
    rows = pa.table({"type": of["type"], "n": times, "bytes": times * octets, "air": air * octets / size})
    return _grouped("airtime", rows, ["type"], ("n", "sum"), ("bytes", "sum"), ("air", "sum"))


def _channels(addressed: pa.Table) -> pa.Table:
    sent = addressed.group_by(["sender", "to", "epoch", "nonce", "sequence"], use_threads=False).aggregate(
        [("counter", "count_distinct")]
    )
    return _grouped("channels", sent, ["sender", "to"], ([], "count_all"), ("counter_count_distinct", "sum"))


def _retries(datagrams: pa.Table) -> pa.Table:
    tries = datagrams.append_column("again", pc.add(datagrams["retry"], datagrams["retries"]))
    sent = tries.group_by([*LIFE, "capture"], use_threads=False).aggregate([("again", "sum")])
    most = sent.group_by(LIFE, use_threads=False).aggregate([("again_sum", "max")])
    return _grouped("retries", most, ["sender"], ("again_sum_max", "sum"))


def _doubled(datagrams: pa.Table) -> pa.Table:
    once = datagrams.filter(pc.equal(pc.fill_null(datagrams["retry"], 0), 0))
    each = once.group_by(["capture", *SENT], use_threads=False).aggregate([([], "count_all")])
    again = each.append_column("again", pc.subtract(each["count_all"], 1))
    return _grouped("doubled", again, ["capture"], ([], "count_all"), ("again", "sum"))


def _later(datagrams: pa.Table) -> pa.Table:
    each = datagrams.group_by(["capture", *SENT], use_threads=False).aggregate([("time", "min")])
    both = each.join(each.group_by(SENT, use_threads=False).aggregate([("time_min", "min")]), SENT, use_threads=False)
    late = both.append_column("by", pc.subtract(both["time_min"], both["time_min_min"]))
    return _grouped("later", late.filter(pc.greater(late["by"], APART)), ["capture"], ([], "count_all"), ("by", "max"))


def _clashing(datagrams: pa.Table) -> pa.Table:
    each = datagrams.group_by(SENT, use_threads=False).aggregate([("bytes", "min"), ("bytes", "max")])
    odd = each.filter(pc.not_equal(each["bytes_min"], each["bytes_max"]))
    return _grouped("clashing", odd, ["sender"], ([], "count_all"))


def _sent(datagrams: pa.Table, messages: pa.Table, asked: Asked) -> pa.Table:
    """By a host's own captures what it sent."""
    by = {
        host: [capture for capture, of in enumerate(asked.hosts) if of == host]
        for host in asked.hosts
        if host is not None
    }
    own = [
        datagrams.filter(pc.and_(pc.equal(datagrams["sender"], host), _in(datagrams["capture"], by[host])))
        for host in pc.unique(datagrams["sender"]).to_pylist()
        if host in by
    ]
    if not own:
        return SUMS["sent"].empty_table()
    once = pa.concat_tables(own).group_by(SENT, use_threads=False).aggregate([("frame", "min")])
    sent = messages.filter(pc.is_in(messages["frame"], once["frame_min"].combine_chunks()))
    each = _grouped("sent", sent, ["sender", "type"], ([], "count_all"), ("bytes", "sum"))
    whole = once.group_by("sender", use_threads=False).aggregate([([], "count_all")])
    none = pa.nulls(len(whole))
    return pa.concat_tables(
        [each, pa.table([whole["sender"], none, whole["count_all"], none], names=SUMS["sent"].names).cast(SUMS["sent"])]
    )


def _of_hosts(asked: Asked) -> list[int]:
    return [capture for capture, host in enumerate(asked.hosts) if host is not None]


def _carried(messages: pa.Table) -> pa.Table:
    times = messages.group_by("event", use_threads=False).aggregate([("time", "min"), ("time", "max")])
    sent = _distinct(messages, ["event", *SENT]).group_by("event", use_threads=False).aggregate([([], "count_all")])
    return (
        times.join(sent, "event")
        .select(["event", "time_min", "time_max", "count_all"])
        .rename_columns(EVENTS["carried"].names)
        .cast(EVENTS["carried"])
    )


def source_of(events: pa.ChunkedArray) -> pa.ChunkedArray:
    """The host that published each."""
    return pc.list_element(pc.split_pattern(events, ".", max_splits=1), 0).cast(pa.int64())


def _shown(messages: pa.Table, addressed: pa.Table, acks: pa.Table, asked: Asked) -> pa.Table:
    sent = _distinct(messages, ["event", "sender"])
    got = _distinct(messages.filter(messages["received"]), ["event", "capture"])
    hosts = pa.array([-1 if host is None else host for host in asked.hosts], pa.int64())
    to = _distinct(addressed, ["event", "sender", "to", "nonce", "sequence"])
    most = acks.group_by(["sender", "node", "nonce"], use_threads=False).aggregate([("expected", "max")])
    answered = to.join(most, ["sender", "to", "nonce"], ["sender", "node", "nonce"], "inner")
    answered = answered.filter(pc.greater(answered["expected_max"], answered["sequence"]))
    single = ["sender", "node", "nonce", "also"]
    named = to.join(acks.select(single), ["sender", "to", "nonce", "sequence"], single, "left semi")
    found = [
        (sent["event"], sent["sender"], "forwarded"),
        (got["event"], hosts.take(got["capture"].combine_chunks()), "received"),
        (answered["event"], answered["to"], "acknowledged"),
        (named["event"], named["to"], "acknowledged"),
    ]
    shown = (
        pa.concat_tables(
            [
                pa.table({"event": event, "node": node, "how": pa.array([how] * len(event), pa.string())})
                for event, node, how in found
            ]
        )
        .group_by(EVENTS["shown"].names, use_threads=False)
        .aggregate([])
        .cast(EVENTS["shown"])
    )
    return shown.filter(pc.not_equal(shown["node"], source_of(shown["event"])))  # a flood comes back to its source
