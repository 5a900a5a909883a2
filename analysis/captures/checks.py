"""Warnings about captures whose numbers may mislead, and about network misconfigurations that captures reveal."""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping
from os.path import commonprefix
from typing import Any

import pyarrow as pa

from roamcast.analysis.captures import datagrams
from roamcast.analysis.captures.files import Capture, CaptureSet
from roamcast.analysis.captures.headers import ENCRYPTED, LOOPBACK, MONITOR, RELAYED, is_placeholder
from roamcast.analysis.captures.links import MAX_CLOCK_OFFSET, SEQUENCE_MODULUS
from roamcast.analysis.captures.packet import DAMAGE
from roamcast.analysis.captures.summary import CaptureSummary, Row
from roamcast.analysis.definitions.messages import enumerate_briefly
from roamcast.diagnostics import Diagnostic

MIN_PAUSE = 30.0  # s without any frame, in which a sniffer may not have listened
TIME_MARGIN = 5.0  # s by which a capture may extend beyond its run
MIN_EVIDENCE = 10  # late or repeated datagrams; fewer may be a driver's glitch
MIN_DUPLICATE_SHARE = 0.1
_CAPTURE_LOSSES = {"dropped", "filtered", "unread"}  # defects of frames that were intact on the air
# These may hold events, which are not decoded.
_OPAQUE_MESSAGES = {"CHANNEL_FRAGMENT", "CHANNEL_EVENT_FRAGMENT", "BROADCAST_FRAGMENT", "ROUTED_FRAGMENT", "HANDED"}


def problem(key: str, message: str, hint: str = "") -> Diagnostic:
    """Return a warning about the capture `key`."""
    return Diagnostic("capture-problem", key, message, hint)


def check_captures(summary: CaptureSummary) -> list[Diagnostic]:
    """Return the diagnostics of a capture set."""
    diagnostics = list(check_skipped(summary.captures))
    run = summary.captures.run
    profiles = _group(summary.profile, "capture")
    links = _group(summary.links, "receiver")
    defects = _group(summary.aggregates["malformed"].to_pylist(), "capture")
    for capture in {capture.name: capture for capture in summary.captures.captures}.values():
        diagnostics += _check_damage(defects[capture.name])
        if losses := sorted({row["what"] for row in defects[capture.name]} & _CAPTURE_LOSSES):
            message = f"frames are incomplete or missing ({', '.join(losses)}), and may count as lost on the air"
            diagnostics.append(problem(capture.name, message))
        if run and capture.host is not None and capture.host not in run.hosts:
            hint = "give a sniffer's capture a name that is not a number"
            diagnostics.append(problem(capture.name, "named after a host that this run does not have", hint))
        if run is None or run.world == "field" or capture.host is None:  # an emulated world's captures are consistent
            diagnostics += _check_frames(capture, profiles[capture.name])
            diagnostics += _check_links(capture.name, links[capture.name], summary.captures)
            diagnostics += _check_clock(capture, links[capture.name], profiles[capture.name])
    return [*diagnostics, *_check_sniffers(summary), *_check_network(summary), *_check_coverage(summary)]


def check_skipped(captures: CaptureSet) -> Iterator[Diagnostic]:
    """Warn about captures that are not read."""
    if captures.skipped:
        message = f"skipped as second copies or for their extensions: {enumerate_briefly(captures.skipped)}"
        yield problem("captures", message, "unpack or rename them")


def _check_damage(malformed: Iterable[Row]) -> Iterator[Diagnostic]:
    """Name each damaged file in rows of the table `malformed`."""
    for file, rows in sorted(_group((row for row in malformed if row["what"] in DAMAGE), "file").items()):
        first = min(rows, key=lambda row: row["first_offset"])
        message = f"damaged at byte {first['first_offset']:,} ({first['example']}); the readable frames are used"
        yield problem(file, f"{message}, and the others may count as lost on the air")


def check_placeholders(key: str, signals: Iterable[int | None]) -> Iterator[Diagnostic]:
    """Warn about signals (dBm) that are not measurements."""
    if values := sorted({signal for signal in signals if signal is not None and is_placeholder(signal)}):
        yield problem(key, f"signals of {enumerate_briefly(values)} dBm count, but are probably a driver's placeholder")


def check_time_span(key: str, first: float, last: float, duration: float) -> Iterator[Diagnostic]:
    """Warn about frames from before or after the run. Times are s of the run."""
    if first < -TIME_MARGIN or last > duration + TIME_MARGIN:
        message = f"covers {first:,.0f} to {last:,.0f} s of a run of {duration:,.0f} s, and all its frames count"
        yield problem(key, message, "shift or trim the capture with `editcap`")


def check_disagreements(table: pa.Table) -> Iterator[Diagnostic]:
    """Summarize the table `disagreements`, without its counts by message type."""
    # A power cut loses a real node's last traffic record, so a surplus of frames is normal.
    unexpected = []
    for row in table.to_pylist():
        if row["frames"] < row["records"] or not row["what"].endswith("sent"):
            unexpected.append(row)
    for what, rows in sorted(_group(unexpected, "what").items()):
        if not what.endswith(("messages sent", "bytes sent")):
            records = _sum(rows, "records")
            frames = _sum(rows, "frames")
            message = f"frames and records disagree about {what} (nodes {_nodes(rows, 'node')})"
            yield problem("", f"{message}: {records:,} recorded, {frames:,} captured", "see `roamcast capture frames`")


def _check_frames(capture: Capture, profile: list[Row]) -> Iterator[Diagnostic]:
    name = capture.name
    ours = [row for row in profile if row["sender"] is not None]
    if not ours:
        yield problem(name, "no frame holds a Roamcast datagram", "check the channel, the interface and the time")

    encrypted = sum(row["frames"] for row in profile if row["kind"] == ENCRYPTED)
    if encrypted:
        message = f"{encrypted:,} frames are encrypted, so any datagrams in them count as foreign traffic"
        yield problem(name, message)

    relayed = sum(row["frames"] for row in ours if row["kind"] == RELAYED)
    if relayed:
        message = f"{relayed:,} datagrams have the signal of the access point or mesh point that relayed them"
        yield problem(name, message)

    interfaces = {row["interface"] for row in profile if row["kind"] not in (LOOPBACK, MONITOR)}
    if len(interfaces) > 1:
        message = f"frames from {len(interfaces)} interfaces count as one receiver and one channel"
        hint = "extract the radio's frames with `tshark -Y 'frame.interface_id == 0' -w`, or by `sll.ifindex`"
        yield problem(name, message, hint)

    looks_like_host = any(row["link"] == "ethernet" or row["reports"] for row in ours)
    if capture.host is None and looks_like_host:
        message = "looks like a host's capture, but is read as a sniffer's, so the host's own datagrams count as heard"
        yield problem(name, message, "give the run directory, with this file as captures/HOST.pcap")


def _check_links(name: str, links: list[Row], captures: CaptureSet) -> Iterator[Diagnostic]:
    levels = []
    for row in links:
        levels += [row["signal_min"], row["signal_max"]]
    yield from check_placeholders(name, levels)

    duplicates = _sum(links, "duplicates")
    originals = _sum(links, "originals")
    if duplicates >= max(MIN_EVIDENCE, MIN_DUPLICATE_SHARE * originals):
        message = f"repeats {duplicates:,} of its {originals:,} datagrams without a radio retry, and every copy counts"
        yield problem(name, message, "give the original captures instead of a merged one")

    ambiguous = _nodes(row for row in links if row["ambiguous_gaps"])
    if ambiguous:
        message = f"`beacons_missed` may be too low by multiples of {SEQUENCE_MODULUS} (nodes {ambiguous})"
        yield problem(name, message, "capture for longer")

    run = captures.run
    timed = [row for row in links if row["first"] is not None]
    if not run or not timed:
        return
    yield from check_time_span(name, *_span(timed), run.duration)
    outsiders = _nodes(row for row in timed if row["sender"] not in run.hosts)
    if outsiders:
        yield problem(name, f"the tables include nodes that are not in this run ({outsiders})")


def _check_clock(capture: Capture, links: list[Row], profile: list[Row]) -> Iterator[Diagnostic]:
    name = capture.name
    effect = "so `first` and `last` may be off by that much"
    if _sum(links, "late") > MIN_EVIDENCE:
        lag = max(row["max_lag"] or 0 for row in links)
        yield problem(name, f"the clock is up to {lag:,.1f} s ahead of another capture's, {effect}")
    if (step := max((row["step_back"] or 0 for row in links), default=0)) > MAX_CLOCK_OFFSET:
        yield problem(name, f"the clock steps back by {step:,.0f} s, {effect}")
    slots = sorted(_span(rows) for slot, rows in _group(profile, "slot").items() if slot is not None)
    pause, start = max(((after[0] - before[1], before[1]) for before, after in zip(slots, slots[1:])), default=(0, 0))
    if pause <= MIN_PAUSE:  # if only a node slept, the sniffer kept hearing the others
        return
    if steps := [row["step_ahead"] for row in links if 0 < (row["step_ahead"] or 0) < 2 * pause]:
        yield problem(name, f"the clock steps ahead by {min(steps):,.0f} s, or all nodes slept, {effect}")
    elif _sum(links, "beacons_missed"):
        message = f"no frame for {pause:,.0f} s from {start:.0f} s on; the beacons of that time count as lost"
        yield problem(name, message)


def _check_sniffers(summary: CaptureSummary) -> Iterator[Diagnostic]:
    captures = summary.captures
    has_sniffer = any(capture.host is None for capture in captures.captures)
    is_emulated = captures.run is not None and captures.run.world != "field"
    if (has_sniffer or not is_emulated) and len(channels := summary.distinct("capture", by="frequency")) > 1:
        message = f"the airtime mixes {len(channels)} channels, in MHz: {_describe(channels)}"
        yield problem("", message, "keep all sniffers on the network's channel")
    timed = (row for row in summary.profile if row["slot"] is not None and row["sender"] is not None)
    spans = {name: _span(rows) for name, rows in sorted(_group(timed, "capture").items())}
    for name, (start, _) in spans.items():
        earlier = [(len(commonprefix([name, other])), end, other) for other, (_, end) in spans.items() if end < start]
        if earlier:
            message = f"begins after {max(earlier)[2]} ends, but counts as another receiver"
            yield problem(name, message, "join the pieces of one capture with `mergecap -a`")


def _check_network(summary: CaptureSummary) -> Iterator[Diagnostic]:
    for node, radios in summary.distinct("station", by="sender").items():
        if len(radios) > 1:
            yield problem("", f"node {node} sent from {len(radios)} MAC addresses", "give each device its own id")
    for column, difference, hint in (
        ("cell", "their ad hoc cell", "see docs/how-to/deploy/real-radios.md"),
        ("authenticated", "using a group key", "give all nodes the same key"),
        ("broadcast_address", "their broadcast address", "give all nodes the same `family`, and no `broadcast`"),
    ):
        if len(groups := summary.distinct("sender", by=column)) > 1:
            yield problem("", f"nodes that differ in {difference} do not hear each other: {_describe(groups)}", hint)
    if conflicts := summary.address_conflicts:
        message = f"nodes that share an IP address do not hear each other: {_describe(conflicts)}"
        yield problem("", message, "give each node its own address")
    if nodes := _nodes(row for row in summary.links if row["counter_conflicts"]):
        hint = "check that the captures are of one run, and that no node lost its state file"
        yield problem("", f"different datagrams have the same counter (nodes {nodes})", hint)


def _check_coverage(summary: CaptureSummary) -> Iterator[Diagnostic]:
    captured = summary.aggregates["airtime"]["type"].to_pylist()
    if datagrams.TRUNCATED in captured:
        message = "the snap length has cut datagrams, so the tables lack their beacons, events and message types"
        yield problem("", message, "capture whole frames, as with `tcpdump -s 0`")
    elif datagrams.ENCRYPTED in captured:
        how = "encrypted with another key" if summary.captures.secrets else "encrypted"
        message = f"datagrams are {how}, so the tables lack their beacons, events and message types"
        yield problem("", message, "give the network's key file with --keys")
    elif nodes := _nodes(row for row in summary.profile if row["sender"] not in {None, *summary.known_neighborhoods}):
        message = f"the hidden terminals leave out nodes whose full neighbor list was not captured ({nodes})"
        yield Diagnostic("capture-info", "", message, "capture for longer")
    if types := sorted(_OPAQUE_MESSAGES.intersection(captured)):
        message = f"events inside {' and '.join(types)} messages are not decoded, so the counts of events lack them"
        yield Diagnostic("capture-info", "", message)


def _group(rows: Iterable[Row], column: str) -> defaultdict[Any, list[Row]]:
    groups = defaultdict(list)
    for row in rows:
        groups[row[column]].append(row)
    return groups


def _sum(rows: list[Row], column: str) -> int:
    return sum(row[column] or 0 for row in rows)


def _span(rows: list[Row]) -> tuple[float, float]:
    return min(row["first"] for row in rows), max(row["last"] for row in rows)


def _nodes(rows: Iterable[Row], column: str = "sender") -> str:
    return enumerate_briefly(sorted({row[column] for row in rows}))


def _describe(groups: Mapping[Any, set[Any]]) -> str:
    return enumerate_briefly(f"{key} ({enumerate_briefly(sorted(members))})" for key, members in groups.items())
