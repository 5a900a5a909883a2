"""What frames alone tell, with no record at all: who heard whom, losses, airtime, retransmissions, hidden terminals,
events.

A field walk with one sniffer suffices: nodes say in their beacons whom they hear, and number beacons, datagrams and
what they send over channels. Without a field of the schema what it would tell is null, and a note. One Spark job
(job.py) reads the frames; here its sums are put together, which grow with hosts and pairs of them, not with frames.
"""

from __future__ import annotations

import re
from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping
from itertools import combinations, groupby, pairwise, product
from os.path import commonprefix
from typing import Any, NamedTuple

import numpy as np
import pyarrow as pa
import pyarrow.compute as pc

from roamcast.analysis.captures import gaps, job
from roamcast.analysis.captures.flat import BEACON, HEARD, SEQUENCE, Asked, has
from roamcast.analysis.captures.headers import (
    COOKED,
    COOKED_OUT,
    ENCRYPTED,
    LOOPBACK,
    MONITOR,
    PLACEHOLDER,
    RELAYED,
    is_placeholder,
)
from roamcast.analysis.captures.links import APART
from roamcast.analysis.captures.reached import seconds
from roamcast.analysis.io.run import some
from roamcast.analysis.quality.notes import Info
from roamcast.node import schema

HOST = re.compile("0|[1-9][0-9]*")  # a capture so named is of that host of the run; 03 is a sniffer's
UNSEEN = {"cut", "dropped", "filtered", "unread"}  # words of `malformed` for frames that were sound on the air
# Messages that may hold events, which are not read.
HIDING = {"FRAGMENT": "large events", "PART": "large events", "HANDED": "the handoffs of roaming clients"}
FEW = 10  # datagrams with a late stamp that say nothing of a clock: somebody may have replayed them
PAUSE = 30 * 10**9  # ns without any frame, in which a sniffer may not have listened; more than flat.SLOT
FASTEST = 50_000  # datagrams a second: a frame takes over 20 us
TOGETHER = 5.0  # s from one node's last frame to another's first, within which they may still have collided
PAIR = ["receiver", "sender"]


class Walk(NamedTuple):
    """The tables; docs/how-to/captures.md has their columns."""

    hearing: pa.Table  # receiver, sender: frames, signals, beacons, losses
    airtime: pa.Table  # by type of message
    channels: pa.Table  # sender, receiver: messages and how often they were sent again
    rates: pa.Table  # what each capturing radio sent, by target and rate: frames, retries, failures
    hidden: pa.Table  # pairs that never heard each other and shared a receiver
    events: pa.Table  # how far each was seen to come; of many, job.FIRST rows
    malformed: pa.Table  # by what is wrong


def notes() -> list[str]:
    """What the schema of this version does not tell."""
    return [
        f"the schema has no {BEACON}.{field}: {what} is unknown"
        for field, what in (
            (HEARD, "which neighbors the nodes report hearing"),
            (SEQUENCE, "how many beacons were lost"),
        )
        if not has(BEACON, field)
    ]


def walk(told: Mapping[str, pa.Table], asked: Asked) -> Walk:
    """The tables, of what the job told."""
    names = pa.array(asked.captures, pa.string())
    hearing = _heard(told, asked)
    rates, malformed = (_named(told[name], names, "capture") for name in ("rates", "malformed"))
    return Walk(
        hearing,
        _airtime(told),
        _channels(told),
        rates,
        _hidden(hearing, told, asked),
        job.first(told["events"]),
        malformed,
    )


def _heard(told: Mapping[str, pa.Table], asked: Asked) -> pa.Table:
    names = pa.array(asked.captures, pa.string())
    return _hearing({**told, **{name: _named(told[name], names) for name in ("signals", "missed", "lost")}}, asked)


def _named(table: pa.Table, names: pa.Array, column: str = "receiver") -> pa.Table:
    """With the name of a capture as `column`, in place of its number. Two parts of one capture have one name."""
    return table.set_column(0, column, names.take(table["capture"].combine_chunks()))


def _grouped(table: pa.Table, by: list[str], what: dict[str, str]) -> pa.Table:
    return table.group_by(by, use_threads=False).aggregate(list(what.items())).rename_columns([*by, *what])


def _hearing(told: Mapping[str, pa.Table], asked: Asked) -> pa.Table:
    heard = _grouped(told["signals"], PAIR, {"frames": "sum", "first": "min", "last": "max"})
    signals = _percentiles(told["signals"])
    said = told["said"].set_column(0, "receiver", told["said"]["receiver"].cast(pa.string()))
    lost = told["lost"].filter(_whole_channel(told, asked))
    found = heard.join(signals, PAIR).join(told["missed"], PAIR).join(lost, PAIR)
    found = found.join(said, PAIR, join_type="full outer")
    loss = pc.divide(found["beacons_missed"].cast(pa.float64()), pc.add(found["beacons"], found["beacons_missed"]))
    found = found.append_column("loss", loss)
    for name in ("first", "last"):
        found = found.set_column(found.column_names.index(name), name, seconds(found[name], asked.began))
    return found.select(
        [
            *PAIR,
            "frames",
            "signal_median",
            "signal_weak",
            "beacons",
            "beacons_missed",
            "loss",
            "datagrams",
            "datagrams_missed",
            "said",
            "first",
            "last",
        ]
    )


def _whole_channel(told: Mapping[str, pa.Table], asked: Asked) -> pa.ChunkedArray:
    """Which rows of `lost` are of captures of the whole channel: only these have the datagrams that are for others.
    What a host captured may be what its radio took for itself, unless there is a unicast to somebody else in it."""
    captures = told["captures"]
    if not asked.of_hosts:
        return pc.is_valid(told["lost"]["sender"])
    names = pa.array(asked.captures, pa.string()).take(
        captures.filter(captures["to_others"])["capture"].combine_chunks()
    )
    return pc.is_in(told["lost"]["receiver"], names)


def _percentiles(signals: pa.Table) -> pa.Table:
    """The median and the 5th percentile: the least value that this share of frames, or more, does not exceed."""
    rows = _grouped(signals.filter(pc.is_valid(signals["signal"])), [*PAIR, "signal"], {"frames": "sum"})
    levels: dict[tuple[str, int], list[tuple[int, int]]] = defaultdict(list)
    for row in rows.to_pylist():
        levels[row["receiver"], row["sender"]].append((row["signal"], row["frames"]))
    columns: list[list[object]] = [[], [], [], []]
    for (receiver, sender), found in levels.items():
        found.sort()
        below = np.cumsum([frames for _, frames in found])
        middle, weak = (found[int(np.searchsorted(below, share * below[-1]))][0] for share in (0.5, 0.05))
        for column, value in zip(columns, (receiver, sender, middle, weak), strict=True):
            column.append(value)
    return pa.table(
        [pa.array(column, pa.string() if at == 0 else pa.int64()) for at, column in enumerate(columns)],
        names=[*PAIR, "signal_median", "signal_weak"],
    )


def doubled(told: Mapping[str, pa.Table], asked: Asked) -> Iterator[tuple[str, int, int]]:
    """Of captures, by name, how many datagrams of ours there are, and how many stand there again that no
    radio sent again: in a merge of several captures each does that several of them heard."""
    found = _grouped(told["doubled"], ["capture"], {"datagrams": "sum", "again": "sum"}).sort_by("capture")
    for row in found.to_pylist():
        yield asked.captures[row["capture"]], row["datagrams"], row["again"]


def doubts(told: Mapping[str, pa.Table], asked: Asked) -> Iterator[str]:
    """Notes on captures whose numbers may not mean what the tables say."""
    kinds, signals, bad = (defaultdict[int, list[dict[str, Any]]](list) for _ in range(3))
    for by_capture, name in ((kinds, "kinds"), (signals, "signals"), (bad, "malformed")):
        for row in told[name].to_pylist():
            by_capture[row["capture"]].append(row)
    for capture, name in enumerate(asked.captures):
        rows = kinds[capture]
        if count := sum(row["frames"] for row in rows if row["kind"] == ENCRYPTED):
            yield f"{name} has {count:,} encrypted frames: any datagrams of Roamcast in them count as foreign"
        if count := sum(row["frames"] for row in rows if row["kind"] == RELAYED and row["ours"]):
            yield (
                f"{name} has {count:,} datagrams that an access point or a mesh point relayed: they count as heard "
                "from their sender, but their signal is the relay's"
            )
        if len(channels := {row["frequency"] for row in rows} - {None}) > 1:
            yield (
                f"{name} has frames on {len(channels)} channels: if the sniffer hopped between them, what it missed "
                "meanwhile counts as lost"
            )
        if any(row["ours"] and row["link"] == "ethernet" for row in rows) and asked.hosts[capture] is None:
            yield (
                f"{name} has Ethernet frames, but is read as a sniffer's: if a host captured it, its own datagrams "
                "count as heard, and unicasts between others are lacking"
            )
        yield from _interfaces(name, rows)
        if count := sum(row["frames"] for row in signals[capture] if is_placeholder(row["signal"])):
            yield f"{name} has {count:,} frames {PLACEHOLDER}"
        if unseen := sorted({row["what"] for row in bad[capture]} & UNSEEN):
            yield (
                f"{name} lacks frames or parts of them ({', '.join(unseen)}, under Malformed): these have no airtime, "
                "and may count as lost although they were received"
            )
    for capture in sorted(set(told["rates"]["capture"].to_pylist())):
        if asked.hosts[capture] is None:
            yield (
                f"{asked.captures[capture]} has frames that its own radio sent, but is read as a sniffer's: they count "
                "as heard, and unicasts between others may count in `datagrams_missed`"
            )
    yield from _elsewhere(kinds, asked)
    yield from _radios(told)
    yield from _left_out(told, asked)
    yield from _in_turn(told, asked)
    yield from _misfits(told, asked)
    yield from _pauses(told, asked)
    yield from _strays(told, asked)
    yield from _gaps(told, asked)
    yield from _steps(told, asked)
    yield from _pieces(signals, asked)


def _interfaces(name: str, kinds: list[dict[str, Any]]) -> Iterator[str]:
    """Notes on a capture of several interfaces."""
    split = "give each a file of its own (`tshark -Y 'frame.interface_id == 0' -w`)"
    if any(row["link"] in (COOKED, COOKED_OUT) for row in kinds):
        split = "keep only the radio's (`tshark -Y 'sll.ifindex == 3' -w`)"
    kinds = [row for row in kinds if row["kind"] not in (LOOPBACK, MONITOR)]
    if len(ours := {row["interface"] for row in kinds if row["ours"]}) > 1:
        yield f"{name} has datagrams from {len(ours)} interfaces: they count as one receiver; if they are not, {split}"
    if ours and (count := sum(row["frames"] for row in kinds if row["interface"] not in ours)):
        yield (
            f"{name} has {count:,} frames from interfaces without a datagram of Roamcast: they count as airtime of the "
            f"same channel; if they are not, {split}"
        )


def _elsewhere(kinds: Mapping[int, list[dict[str, Any]]], asked: Asked) -> Iterator[str]:
    """Notes on captures that may be of another channel, interface or day than the others."""
    ours = {capture for capture, rows in kinds.items() if any(row["ours"] for row in rows)}
    channels: dict[frozenset[int], str] = {}
    for capture, name in enumerate(asked.captures):
        rows = kinds.get(capture, [])
        if own := frozenset(row["frequency"] for row in rows) - {None}:
            channels.setdefault(own, f"{name} ({', '.join(map(str, sorted(own)))} MHz)")
        if ours and capture not in ours and asked.hosts[capture] is None:
            count = sum(row["frames"] for row in rows)
            effect = f": its {count:,} frames may count as airtime; leave it out if it is of another channel or time"
            yield f"{name} has no datagram of Roamcast{effect if count else ', nor any other frame'}"
    if len(channels) > 1:
        yield f"the captures are of different channels, {some(list(channels.values()))}: the airtime mixes them"


def _radios(told: Mapping[str, pa.Table]) -> Iterator[str]:
    """Notes on nodes with several addresses, and on groups of nodes that ignore each other."""
    for sender, radios in _sets(told, "sender", "station").items():
        if len(radios) > 1:
            yield (
                f"the datagrams of node {sender} came from {len(radios)} addresses: they count as one node's, but two "
                "devices may share this id"
            )
    if len(cells := _sets(told, "cell", "sender")) > 1:
        named = some([f"{cell} ({some(sorted(nodes))})" for cell, nodes in cells.items()])
        yield (
            f"the nodes sent in {len(cells)} ad hoc cells, {named}: they hear each other only while they share one, "
            "so pairs that never did are left out of the hidden terminals; see docs/how-to/real-radios.md"
        )
    if len(keyed := _sets(told, "authenticated", "sender")) > 1:
        yield (
            f"some nodes sent with a group key ({some(sorted(keyed[True]))}) and some without "
            f"({some(sorted(keyed[False]))}): they drop each other's datagrams, so such pairs are left out of the "
            "hidden terminals; give all nodes the same key"
        )
    if len(networks := _sets(told, "everyone", "sender")) > 1:
        named = some([f"{address} ({some(sorted(nodes))})" for address, nodes in networks.items()])
        yield (
            f"the nodes broadcast to {len(networks)} IP addresses, {named}: they may not hear each other, so such "
            "pairs are left out of the hidden terminals; give all nodes the same `family` and subnet"
        )
    if shared := _shared_addresses(told):
        named = some([f"{address} ({some(sorted(nodes))})" for address, nodes in shared.items()])
        yield (
            f"some nodes share an IP address, {named}: they drop each other's datagrams, so such pairs are left out "
            "of the hidden terminals; give each its own"
        )


def _shared_addresses(told: Mapping[str, pa.Table]) -> dict[str, set[int]]:
    """The nodes of each IP address that several nodes used, on different radios."""
    radios = _sets(told, "source", "station")
    nodes = _sets(told, "source", "sender")
    return {address: own for address, own in nodes.items() if len(own) > 1 and len(radios.get(address, ())) > 1}


def _sets(told: Mapping[str, pa.Table], by: str, what: str) -> dict[Any, set[Any]]:
    """The values of one column of `stations` for each value of another, in the order of these."""
    found = defaultdict[Any, set[Any]](set)
    for row in told["stations"].select([by, what]).drop_null().sort_by(by).to_pylist():
        found[row[by]].add(row[what])
    return dict(found)


def _pieces(signals: Mapping[int, list[dict[str, Any]]], asked: Asked) -> Iterator[str]:
    """Notes on sniffers' captures that begin after another has ended. Of several such others, the one with the most
    similar name is named, and of those the latest."""
    spans = sorted(
        (min(row["first"] for row in timed), max(row["last"] for row in timed), asked.captures[capture])
        for capture, rows in signals.items()
        if (timed := [row for row in rows if row["first"] is not None]) and asked.hosts[capture] is None
    )
    for begin, _, late in spans:
        if ended := [(len(commonprefix([name, late])), end, name) for _, end, name in spans if end < begin]:
            *_, early = max(ended)
            yield (
                f"{early} ends before {late} begins: they count as two receivers, and of foreign frames only the "
                "fuller one's count; if they are pieces of one capture, join them with `mergecap -a`"
            )


def _misfits(told: Mapping[str, pa.Table], asked: Asked) -> Iterator[str]:
    """Notes on times and counters that contradict each other."""
    late = _grouped(told["later"], ["capture"], {"datagrams": "sum", "most": "max"}).sort_by("capture")
    for row in late.filter(pc.greater(late["datagrams"], FEW)).to_pylist():
        yield (
            f"{asked.captures[row['capture']]} stamped {row['datagrams']:,} datagrams up to {row['most'] / 1e9:,.1f} s "
            "later than another capture: their clocks differ, so `first` and `last` are off by that much"
        )
    if len(clashing := told["clashing"]):
        yield (
            f"some nodes ({some(sorted(clashing['sender'].to_pylist()))}) used one counter for different datagrams "
            f"({pc.sum(clashing['counters']).as_py():,} times): the captures are of different runs, a node lost its "
            "state file, or datagrams are forged; the tables mix them up"
        )
    pair = ["capture", "sender"]
    heard = _grouped(told["signals"], pair, {"first": "min", "last": "max"}).drop_null()
    for row in heard.join(told["lost"], pair, join_type="inner").sort_by([(n, "ascending") for n in pair]).to_pylist():
        if row["datagrams_missed"] > FASTEST * (1 + (row["last"] - row["first"]) / 1e9):
            yield (
                f"by their counters, {asked.captures[row['capture']]} missed more datagrams of node {row['sender']} "
                "than a radio can send: one was forged or damaged, so `datagrams_missed` is too high"
            )


def _pauses(told: Mapping[str, pa.Table], asked: Asked) -> Iterator[str]:
    """Notes on sniffers that missed beacons, and for a long time captured nothing at all."""
    missing = {row["capture"] for row in told["missed"].to_pylist() if row["beacons_missed"]}
    for capture, own in _silences(told).items():
        if capture not in missing:
            continue
        lasts, since = max(own)
        yield (
            f"{asked.captures[capture]} has no frame at all for {lasts / 1e9:,.0f} s, from "
            f"{(since - asked.began) / 1e9:.0f} s on{f' (the longest of {len(own):,} pauses)' * (len(own) > 1)}: what "
            "it missed meanwhile counts as lost, even if the sniffer slept or a piece of the capture is missing"
        )


def _strays(told: Mapping[str, pa.Table], asked: Asked) -> Iterator[str]:
    """Notes on a sniffer's first or last frame, if a pause parts it from all others. No step back shows a wrong stamp
    there, and no beacon need be missing. `_pauses` has the captures where some are."""
    missed = _grouped(told["missed"], ["capture"], {"beacons": "sum", "beacons_missed": "sum"}).to_pylist()
    whole = {row["capture"] for row in missed if row["beacons"] > FEW and not row["beacons_missed"]}
    heard = _grouped(told["signals"], ["capture", "sender"], {"first": "min", "last": "max"}).drop_null().to_pylist()
    for capture, own in _silences(told).items():
        spans = [(row["first"], row["last"]) for row in heard if row["capture"] == capture and capture in whole]
        for lasts, since in own if len(own) <= 2 else ():  # with more, the beacons are that rare
            if any(a == since < b or a < since + lasts == b for a, b in spans):
                yield (
                    f"{asked.captures[capture]} has no frame at all for {lasts / 1e9:,.0f} s after a node's first "
                    "datagram or before its last: if that stamp is wrong, so is `first` or `last`"
                )


def _silences(told: Mapping[str, pa.Table]) -> dict[int, list[tuple[int, int]]]:
    """Sniffer -> the long times without any frame (ns): how long, and from when on."""
    found = defaultdict[int, list[tuple[int, int]]](list)
    for before, after in pairwise(told["busy"].sort_by([("capture", "ascending"), ("slot", "ascending")]).to_pylist()):
        if before["capture"] == after["capture"] and after["first"] - before["last"] > PAUSE:
            found[before["capture"]].append((after["first"] - before["last"], before["last"]))
    return found


def _gaps(told: Mapping[str, pa.Table], asked: Asked) -> Iterator[str]:
    """Notes on gaps between beacons whose length is unknown, or whose time does not fit their numbers."""
    silences, rows = _silences(told), told["gaps"].sort_by([("capture", "ascending"), ("sender", "ascending")])
    for capture, group in groupby(rows.to_pylist(), key=lambda row: row["capture"]):
        name, own = asked.captures[capture], list(group)
        if unsure := [row["sender"] for row in own if row["unsure"]]:
            yield (
                f"{name} has gaps between short beacons of some nodes ({some(unsure)}), and no times or interval to "
                f"measure them by: `beacons_missed` may be too low by multiples of {gaps.TURN}"
            )
        if unfit := [row["sender"] for row in own if row["unfit"] > FEW]:
            yield (
                f"by the times of {name}, most beacons of some nodes ({some(unfit)}) came far faster or slower "
                "than their interval: its clock or unit of time is wrong, the nodes stalled, or beacons were forged, "
                "so `first`, `last` and `beacons_missed` may be wrong"
            )
        if (back := max(row["back"] for row in own)) > APART / 1e9:
            yield (
                f"the times of {name} step back by {back:,.0f} s from a beacon to the next: its clock was set, or old "
                "beacons were replayed, so `first` and `last` may be off by that much"
            )
        # a node may sleep, but then the sniffer goes on hearing others
        longest = max((lasts / 1e9 for lasts, _ in silences.get(capture, ())), default=0.0)
        if ahead := [row["ahead"] for row in own if 0 < row["ahead"] < 2 * longest]:
            yield (
                f"the times of {name} leap ahead by {min(ahead):,.0f} s from a beacon to the next: its clock was set, "
                "or the nodes slept, so `first` and `last` may be off by that much"
            )


def _steps(told: Mapping[str, pa.Table], asked: Asked) -> Iterator[str]:
    """Notes on captures whose frames are out of order in time, unless their beacons have shown it."""
    shown = {row["capture"] for row in told["gaps"].to_pylist() if row["back"] > APART / 1e9}
    backs: dict[int, int] = {}
    latest: dict[tuple[int, int], int] = {}
    for row in told["steps"].sort_by("batch").to_pylist():
        capture, interface = row["capture"], row["interface"]
        between = latest.get((capture, interface), row["first"]) - row["first"]
        backs[capture] = max(backs.get(capture, 0), row["back"], between)
        latest[capture, interface] = row["last"]
    for capture, back in sorted(backs.items()):
        if back > APART and capture not in shown:
            yield (
                f"the times of {asked.captures[capture]} step back by {back / 1e9:,.0f} s from a frame "
                "to the next: a stamp is damaged, the clock was set, or captures were appended to each other, so "
                "`first` and `last` may be off by that much"
            )


def _left_out(told: Mapping[str, pa.Table], asked: Asked) -> Iterator[str]:
    """Notes on nodes and events that were on the air, and that the tables lack."""
    beaconing, known = set(told["telling"]["node"].to_pylist()), _known(told, asked)
    if unknown := sorted(beaconing - known):
        yield Info(
            f"only short beacons were captured from some nodes ({some(unknown)}), or lists that name their neighbors "
            "by turns and not all yet: these nodes are left out of the hidden terminals; capture for longer"
        )
    if mute := sorted(set(told["signals"]["sender"].to_pylist()) - beaconing - known):
        yield f"no beacon was captured from some nodes ({some(mute)}): they are left out of the hidden terminals"
    if types := hiding(told):
        lacking = " and ".join(dict.fromkeys(HIDING[name] for name in types))
        yield f"events inside {' and '.join(types)} messages are not read: the table of events lacks {lacking}"


def hiding(told: Mapping[str, pa.Table]) -> list[str]:
    """Those of HIDING that were on the air."""
    return sorted(set(told["airtime"]["type"].to_pylist()) & set(HIDING))


def _airtime(told: Mapping[str, pa.Table]) -> pa.Table:
    """Foreign frames cannot be matched across captures, so the larger of two lower bounds counts: what all hosts
    report as sent, and what the fullest capture holds."""
    sums = dict.fromkeys(("messages", "bytes", "airtime"), "sum")
    bounds = [_grouped(told["others_sent"], ["type"], sums), told["others"].select(["type", *sums])]
    others = _grouped(pa.concat_tables(bounds), ["type"], dict.fromkeys(sums, "max"))
    ours = _grouped(told["airtime"], ["type"], sums)
    found = pa.concat_tables([ours, others])
    families = {table.name: table.family for table in schema.messages().values()}
    family = pa.array([families.get(name) for name in found["type"].to_pylist()], pa.string())
    share = pc.divide(found["airtime"], pc.sum(found["airtime"]))
    return found.add_column(1, "family", family).append_column("share", share)


def _channels(told: Mapping[str, pa.Table]) -> pa.Table:
    sent = told["channels"]
    again = pc.subtract(sent["transmissions"], sent["messages"])
    share = pc.divide(again.cast(pa.float64()), sent["transmissions"])
    return (
        sent.append_column("again", again)
        .append_column("share", share)
        .join(told["retries"], "sender")
        .select([*sent.column_names, "again", "share", "radio_retries"])
    )


def _known(told: Mapping[str, pa.Table], asked: Asked) -> set[int]:
    """The nodes of which it is known whom they heard: by beacons that list them all, or by their own capture."""
    listed = Counter(told["said"]["receiver"].to_pylist())
    known = {row["node"] for row in told["telling"].drop_null().to_pylist() if row["hearing"] <= listed[row["node"]]}
    names = (asked.captures[capture] for capture in told["captures"]["capture"].to_pylist())
    return known | {int(name) for name in names if asked.of_hosts and HOST.fullmatch(name)}


def _hidden(hearing: pa.Table, told: Mapping[str, pa.Table], asked: Asked) -> pa.Table:
    """Pairs a < b of whom it is known that neither heard the other, though one receiver or more heard both."""
    links = set(zip(hearing["receiver"].to_pylist(), hearing["sender"].to_pylist(), strict=True))
    met = told["channels"]  # only neighbors open a channel, though no captured beacon may list them
    talked = set(zip(met["sender"].to_pylist(), met["receiver"].to_pylist(), strict=True))
    known, beaconing = _known(told, asked), set(told["telling"]["node"].to_pylist())
    heard: dict[str, list[int]] = defaultdict(list)
    for receiver, sender in links:
        if sender in known:
            heard[receiver].append(sender)
    shared: dict[tuple[int, int], list[str]] = defaultdict(list)
    for receiver, senders in heard.items():
        for a, b in combinations(sorted(senders), 2):
            # roaming clients send only to their brokers, so two of them hear nothing of each other at any distance
            if {a, b} & beaconing and (str(a), b) not in links and (str(b), a) not in links:
                shared[a, b].append(receiver)
    twins = _shared_addresses(told).values()
    pairs = [pair for pair in sorted(shared) if talked.isdisjoint((pair, pair[::-1]))]
    pairs = [pair for pair in pairs if not any(nodes.issuperset(pair) for nodes in twins)]
    for what in ("cell", "authenticated", "everyone"):  # nodes that differ in these miss each other at any distance
        of = _sets(told, "sender", what)
        pairs = [(a, b) for a, b in pairs if a not in of or b not in of or of[a] & of[b]]
    return pa.table(
        [
            pa.array([a for a, _ in pairs], pa.int64()),
            pa.array([b for _, b in pairs], pa.int64()),
            pa.array(
                [sorted(shared[pair], key=lambda name: (len(name), name)) for pair in pairs], pa.list_(pa.string())
            ),
        ],
        names=["a", "b", "receivers"],
    )


def _in_turn(told: Mapping[str, pa.Table], asked: Asked) -> Iterator[str]:
    """A note on hidden terminals that no capture heard at one time. They stay listed, because a sniffer may move."""
    hearing = _heard(told, asked)
    spans = defaultdict[int, dict[str, tuple[float, float]]](dict)  # by sender and capture
    for row in hearing.select([*PAIR, "first", "last"]).drop_null().to_pylist():
        spans[row["sender"]][row["receiver"]] = row["first"], row["last"]
    apart = []
    for row in _hidden(hearing, told, asked).to_pylist():
        a, b = spans[row["a"]], spans[row["b"]]
        both = [(a[one], b[one]) for one in a if one in b] or list(product(a.values(), b.values()))
        if both and all(max(x[0], y[0]) - min(x[1], y[1]) > TOGETHER for x, y in both):
            apart.append(f"{row['a']} and {row['b']}")
    if apart:
        yield f"some hidden terminals were captured only one after the other ({some(apart)}): they may never collide"
