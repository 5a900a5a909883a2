"""The small tables of a capture set, from the partial sums of many tasks. They grow with the links, not the frames."""

from collections import Counter

import pyarrow as pa
import pyarrow.compute as pc

from roamcast.analysis.captures import links
from roamcast.analysis.captures.columns import aggregate, each, explode, only, stack, with_columns
from roamcast.analysis.captures.reduction import WIRELESS
from roamcast.node.schema.description import all_families
from roamcast.node.schema.record_values import PURPOSES

_TIMES = ["first_attempt_airtime", "airtime"]  # s
_COSTS = ["messages", "bytes", *_TIMES]
AIRTIME = pa.schema(
    dict.fromkeys(["type", "family"], pa.string())
    | dict.fromkeys(["messages", "bytes"], pa.int64())
    | dict.fromkeys([*_TIMES, "share"], pa.float64())
)


def partial_airtime(transmissions: pa.Table) -> pa.Table:
    """Return the input of `airtime` for some transmissions. Messages share their frame's airtime by size."""
    rows = transmissions.rename_columns({"bytes": "datagram_bytes"})
    messages = explode(rows, "messages")
    share = pc.divide(messages["bytes"].cast(pa.float64()), messages["datagram_bytes"])
    times = {name: pc.multiply(messages[name], share) for name in _TIMES}
    messages = with_columns(messages, bytes=pc.multiply(messages["attempts"], messages["bytes"]), **times)
    foreign = rows.filter(pc.field("sender").is_null()).rename_columns({"foreign_kind": "type", "frame_bytes": "bytes"})
    names = ["type", "witness", "attempts", "bytes", *_TIMES, "wireless"]
    rows = stack(messages.select(names), foreign.select(names)).rename_columns({"attempts": "messages"})
    hides_nothing = pc.or_(rows["wireless"], pc.equal(rows["airtime"], 0))  # A cable has no retries to hide.
    return _sum_airtime(with_columns(rows, hides_nothing=hides_nothing))


def _sum_airtime(rows: pa.Table) -> pa.Table:
    flags = {"wireless": ("wireless", "any"), "hides_nothing": ("hides_nothing", "all")}
    return aggregate(rows, ["type", "witness"], **each("sum", _COSTS), **flags)


def airtime(partial: pa.Table) -> pa.Table:
    """Return AIRTIME: messages, bytes and airtime (s) by message type.

    `airtime` includes the radio's retries, and is null unless 802.11 captures show them.
    `first_attempt_airtime` omits them. Foreign frames cannot be matched across captures, so the largest of several
    lower bounds counts: those of each capture, and that of the hosts' own transmit reports.
    """
    types = aggregate(
        _sum_airtime(partial),
        ["type"],
        **each("max", _COSTS),
        witnesses=("witness", "count"),
        wireless=("wireless", "any"),
        hides_nothing=("hides_nothing", "all"),
    )
    rows = types.to_pylist()
    for row in rows:
        for name in _TIMES:
            row[name] = round(row[name], 9)  # The order of summation varies.
    total = sum(row["airtime"] for row in rows)
    for row in rows:
        row["family"] = _family(row["type"])
        row["share"] = row["airtime"] / total if total else None
        shows_retries = row["hides_nothing"]
        if row["witnesses"]:
            shows_retries = row["wireless"] or not row["airtime"]
        if not shows_retries:
            row["airtime"] = None
    return pa.Table.from_pylist(rows, AIRTIME)


def _family(message_type: str) -> str | None:
    name, _, kind = message_type.partition(":")
    purpose, is_own, _ = kind.partition(".")
    if is_own and purpose in PURPOSES:
        return PURPOSES[purpose]
    return all_families().get(name)


def profile(rows: pa.Table) -> pa.Table:
    """Add up rows of the part `profile`."""
    totals = each("sum", ["frames", "unrated", "reports"]) | {"first": ("first", "min"), "last": ("last", "max")}
    keys = [name for name in rows.column_names if name not in totals and name != "host"]
    return aggregate(rows, keys, **totals)


def unicasts(rows: pa.Table) -> pa.Table:
    """Add up rows of the part `unicasts`."""
    return aggregate(rows, ["sender", "target", "recipient"], **each("sum", ["frames", "retries"]))


def rates(rows: pa.Table) -> pa.Table:
    """Add up rows of the part `rates`."""
    return aggregate(rows, ["capture", "target", "rate"], **each("sum", ["frames", "retries", "failed"]))


def malformed(rows: pa.Table) -> pa.Table:
    """Add up rows of the part `malformed`. The first defect of each kind in a file is the example."""
    return aggregate(
        rows.sort_by("first_offset"),
        ["capture", "file", "what"],
        **each("sum", ["rows", "bytes"]),
        **each("first", ["first_offset", "example"]),
    )


def link_table(statistics: pa.Table, counted_unicasts: pa.Table, counted_frames: pa.Table) -> pa.Table:
    """Return a row per receiver and sender: `links.SCHEMA`, the radio's retries, and the ratios that follow.

    The arguments are the results of `links.link_statistics`, of `unicasts` and of `profile`.
    """
    rows = links.merge([*statistics.to_pylist(), *_radio_retries(counted_unicasts, counted_frames)])
    table = pa.Table.from_pylist(rows, links.SCHEMA.append(pa.field("radio_retries", pa.int64())))
    # Counter gaps are losses only in a capture that also has the unicasts to other hosts.
    is_promiscuous = pc.is_in(table["receiver"], table.filter(pc.field("promiscuous"))["receiver"])
    beacons_sent = pc.add(table["beacons"], table["beacons_missed"])
    again = pc.subtract(table["transmissions"], table["messages"])
    return with_columns(
        table,
        datagrams=only(is_promiscuous, table["datagrams"]),
        datagrams_missed=only(is_promiscuous, table["datagrams_missed"]),
        loss=pc.divide(table["beacons_missed"].cast(pa.float64()), beacons_sent),
        again=again,
        share=pc.divide(again.cast(pa.float64()), table["transmissions"]),
    )


def _radio_retries(counted_unicasts: pa.Table, counted_frames: pa.Table) -> list[links.Row]:
    """Return the 802.11 retries of each sender's unicasts to each node, whose id is in `receiver`."""
    # A MAC address belongs to the node that sends from it. If no capture has that node, the messages to it name it.
    named = counted_unicasts.filter(pc.field("recipient").is_valid())
    named = aggregate(named, ["target", "recipient"], frames=("frames", "sum")).sort_by("frames")
    is_sent = pc.field("sender").is_valid() & (pc.field("kind") == "data") & pc.field("link").isin(WIRELESS)
    senders = aggregate(counted_frames.filter(is_sent), ["station"], sender=("sender", "min"))
    owners = dict(zip(named["target"].to_pylist(), named["recipient"].to_pylist(), strict=True))
    owners.update(zip(senders["station"].to_pylist(), senders["sender"].to_pylist(), strict=True))

    retries: Counter[tuple[int, int]] = Counter()
    for row in counted_unicasts.filter(pc.field("retries").is_valid()).to_pylist():
        if row["target"] in owners:
            retries[owners[row["target"]], row["sender"]] += row["retries"]
    return [{"receiver": str(node), "sender": sender, "radio_retries": n} for (node, sender), n in retries.items()]
