"""Disruptions as text: the phrases that the report shares, and the lists and diagrams of the terminal."""

from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping, Sequence
from operator import itemgetter

from roamcast.analysis.definitions.reasons import PURPOSES, reason_name
from roamcast.analysis.report.disruption_text import OUTCOMES, describe
from roamcast.analysis.report.text import format_cost, format_duration, format_seconds
from roamcast.analysis.report.trace_text import Names
from roamcast.analysis.sequences.diagram import Arrow, Diagram
from roamcast.analysis.sequences.notes import Note
from roamcast.analysis.sequences.replacements import Replacement, Row, lacks_tree
from roamcast.util.phrases import counted

NO_CAPTURES = "The run has no complete captures, so the diagram shows the hosts' records without their messages."
NO_TREE = "Without a tree, the routing messages name no break, so the diagram shows none."
MAX_NAMED = 3  # A list names this many hosts, and counts more.
MAX_CUT_OFF = 6  # the same for the hosts that a disruption cut off
MIN_COLUMN = 4  # This many characters hold a lifeline and the arrow that leads to the next.
# The columns of `disruptions` that follow the break, with their names as facts.
_LATER_TIMES = {
    "noticed": "noticed",
    "bypassed": "bypassed",
    "restarted": "restarted",
    "joined": "joined",
    "reconciled": "routes right",
    "cleaned": "stale gone",
    "resumed": "next event",
}


def title(disruption: Row, names: Names) -> str:
    """Return a phrase such as "client fay lost its broker stand-5, until a handoff to stand-11"."""
    outcome = disruption["outcome"]
    new_host = disruption["new_host"]
    new_peer = disruption["new_peer"]
    split = " and the network split" if disruption["kind"] == "link" and is_partition(disruption) else ""
    text = f"{describe(disruption, names)}{split}, until {OUTCOMES[outcome]}"
    if outcome == "open" and disruption["bypassed"] is not None and disruption["restarted"] is None:
        return f"{describe(disruption, names)} for good, and was bypassed"
    if outcome == "formed" and disruption["host"] is not None:
        return f"{describe(disruption, names)}, until the join at {disruption['joined']:.1f} s"
    if outcome in ("handoff", "reattachment"):
        broker = new_peer if new_host == disruption["host"] else new_host
        return f"{text} to {_name(broker, names)}"
    if outcome in ("repair", "merge", "exchange"):
        return f"{text} over {_name(new_host, names)}–{_name(new_peer, names)}"
    return text


def is_partition(disruption: Row) -> bool:
    """Return whether a lost link or contact left its two sides without any radio path for some time."""
    return disruption["kind"] == "partition" or (disruption["kind"] == "link" and bool(disruption["no_path_seconds"]))


def phases(disruption: Row) -> str:
    """Return the parts of the protocol's time, such as "detection 250 ms, search unknown"."""
    names = ["search"] if disruption["cause"] == "start" else ["detection", "search"]
    if disruption["kind"] == "host" and disruption["detection_seconds"] is None:
        names = ["bypass"]  # the sum of the two
    if disruption["restarted"] is not None or disruption["return_seconds"] is not None:
        names.append("return")
    return ", ".join(f"{name} {_duration(disruption[f'{name}_seconds'])}" for name in names)


def avoidable_cost(disruption: Row) -> str:
    """Return what a better protocol could have saved, such as "2 lost pairs and 1.20 s of delay"."""
    if disruption["avoidable_pairs"] is None:
        return "unknown"
    lost = disruption["avoidable_pairs"]
    delay = disruption["avoidable_delay"]
    costs = [lost and counted(lost, "lost pair"), delay and f"{format_seconds(delay)} of delay"]
    return " and ".join(filter(None, costs)) or "nothing"


def caption(diagram: Diagram) -> str:
    """Return why a diagram has no messages, or ""."""
    if diagram.messages is not None:
        return ""
    return NO_TREE if diagram.disruption and lacks_tree(diagram.disruption) else NO_CAPTURES


def replacement_title(replacement: Replacement, names: Names) -> str:
    """Return a phrase for a repair or a handoff, such as "the link e–d replaces e–c"."""
    host = _name(replacement.host, names)
    if replacement.old_peer is None:
        return f"host {host} finds a parent"
    old_peer = _name(replacement.old_peer, names)
    if replacement.new_link is None:
        return f"host {host} loses its parent {old_peer}, and finds another"
    near, far = (_name(end, names) for end in replacement.new_link)
    if replacement.kind == "handoff":
        return f"client {host} moves from broker {old_peer} to {far}"
    return f"the link {near}–{far} replaces {host}–{old_peer}"


def cut_off(disruption: Row, names: Names) -> str:
    """Return the names of the hosts that were cut off, or their number. Those behind a fallen host come apart."""
    host, bypassed = disruption["host"], disruption["bypassed"]
    behind = [other for other in disruption["cut_off"] if other != host]
    if bypassed is None or not behind:
        return _list_hosts(disruption["cut_off"], names, MAX_CUT_OFF)
    duration = format_seconds(bypassed - disruption["broke"])
    return f"{_name(host, names)}, and for {duration} also {_list_hosts(behind, names, MAX_CUT_OFF)}"


def traffic(disruption: Row, unit: str) -> int | None:
    """Return a disruption's "messages" or "bytes" for all purposes, or None without captures."""
    counts = [disruption[f"{purpose}_{unit}"] for purpose in PURPOSES]
    return None if None in counts else sum(counts)


def facts(
    row: Row,
    losses: Mapping[int, int],
    names: Names,
    steps: Sequence[Replacement] = (),
    causes: Mapping[str, int] = {},
) -> list[tuple[str, str]]:
    """Return the names and values of a disruption's times and counts. `losses` are by host, and `causes` by cause."""
    broke = row["broke"]
    is_route = row["kind"] == "route"
    found = [("affected" if is_route else "cut off", f"{cut_off(row, names) or 'nobody'}, at {broke:.3f} s")]
    if row["no_path_seconds"]:
        state = "with the host down or out of range" if row["kind"] == "host" else "without a radio path"
        found.append(("physics", f"{format_seconds(row['no_path_seconds'])} {state}"))
    protocol = format_duration(row, "protocol_seconds")
    found.append(("protocol", protocol if row["protocol_seconds"] is None else f"{protocol}: {phases(row)}"))
    if elections := [step for step in steps if step.outcome == "elected"]:
        leaders = _list_hosts([step.host for step in elections], names)
        found.append(("new leader", f"{leaders}, after {format_seconds(elections[-1].end - broke)}"))
    for column, name in _LATER_TIMES.items():
        if column == "noticed" and row["detection_seconds"] is not None:  # The phases have the time that counts.
            continue
        if row[column] is not None:
            found.append((name, f"after {format_seconds(row[column] - broke)}"))
        elif column == "joined" and not is_route and row["outcome"] != "formed":
            found.append((name, f"not within {format_seconds(row['seconds'])}"))
        elif column == "resumed" and is_route and row["outcome"] == "open":
            found.append((name, "none until the run ended"))
    if messages := traffic(row, "messages"):
        found.append(("messages", f"{messages:,}, with {traffic(row, 'bytes'):,} B"))
    found += [("pairs", format_cost(row)), ("avoidable", avoidable_cost(row))]
    if losses:
        most = Counter(losses).most_common()
        parts = [f"{_name(host, names)} ({count:,})" for host, count in most[:MAX_NAMED]]
        if len(most) > MAX_NAMED:
            parts.append(f"and {len(most) - MAX_NAMED:,} more")
        found.append(("lost at", ", ".join(parts)))
    if causes:
        ranked = Counter(causes).most_common()
        found.append(("lost to", ", ".join(f"{reason_name(cause)} ({count:,})" for cause, count in ranked)))
    return found


def describe_events(pairs: Sequence[Row], names: Names, limit: int | None = None) -> list[str]:
    """Return a line for each of the pairs' first `limit` events, with the lost ones first, and one for the rest."""
    by_event = defaultdict(list)
    for pair in sorted(pairs, key=lambda pair: pair["in_time"]):
        by_event[pair["event"]].append(pair)
    lines = [_describe_event(own, names) for own in list(by_event.values())[:limit]]
    if len(lines) < len(by_event):
        lines.append(f"and {len(by_event) - len(lines):,} more events")
    return lines


def _describe_event(pairs: Sequence[Row], names: Names) -> str:
    by_reason = defaultdict(list)
    for pair in pairs:
        by_reason[None if pair["in_time"] else pair["reason"] or "host down"].append(pair)
    parts = []
    for reason, group in by_reason.items():
        who = _list_hosts(sorted({pair["node"] for pair in group}), names)
        if reason is None:
            delay = max(pair["delivered"] - pair["published"] for pair in group)
            parts.append(f"reached {who} after {format_seconds(delay)}")
        else:
            parts.append(f"was lost for {who} ({reason})")
    return f"{pairs[0]['event']} from {_name(pairs[0]['source'], names)} {', and '.join(parts)}"


def describe_waits(pieces: Sequence[Row], names: Names) -> Iterator[str]:
    """Yield a line for each pair among these rows of `waits`, with its pieces in order of time."""
    by_pair = defaultdict(list)
    for piece in sorted(pieces, key=itemgetter("node", "client", "published", "began")):
        during = f" in {piece['disruption']}" if piece["disruption"] else ""
        text = f"{reason_name(piece['cause'])} {format_seconds(piece['seconds'])}{during}"
        by_pair[piece["node"], piece["client"], piece["published"]].append(text)
    for (node, client, _), texts in by_pair.items():
        yield f"{client} at host {_name(node, names)} waited: {', then '.join(texts)}"


def format_disruptions(rows: Sequence[Row], names: Names) -> Iterator[str]:
    """Yield a line for each row of `disruptions`."""
    width = max(len(row["id"]) for row in rows)
    for row in rows:
        when = f"{row['broke']:7.2f} s  protocol {format_duration(row, 'protocol_seconds'):>8}"
        cost = format_cost(row)
        if row["lost_pairs"] and row["avoidable_pairs"] is not None:
            cost += f"; avoidable losses: {row['avoidable_pairs']:,}"
        yield f"  {row['id']:<{width}}  {when}  {title(row, names)}; pairs: {cost}"


def format_replacements(replacements: Sequence[Replacement], names: Names) -> Iterator[str]:
    """Yield a line for each repair or handoff, which names its disruption. Those outside the window have no id."""
    ids = [one.id if one.number else "–" for one in replacements]
    width = max(map(len, ids))
    for name, one in zip(ids, replacements, strict=True):
        part = f", in {one.disruption}" if one.disruption else ""
        yield f"  {name:<{width}}  {one.start:7.2f} s  {replacement_title(one, names)}{part}"


def format_diagram(diagram: Diagram, names: Names) -> Iterator[str]:
    """Yield the lines of a diagram, in which time runs downward, and the number of its routing updates."""
    if diagram.messages is None:
        yield caption(diagram)
    headings = [_name(host, names) for host in diagram.hosts]
    width = max([MIN_COLUMN, *(len(heading) + 1 for heading in headings)])
    columns = {host: index * width + (width - 1) // 2 for index, host in enumerate(diagram.hosts)}
    yield ""
    centered = (heading.rjust((width + 1) // 2 + len(heading) // 2).ljust(width) for heading in headings)
    yield f"{'ms':>8}  {''.join(centered)}".rstrip()
    for step in diagram.steps:
        cells = [" "] * (width * len(columns))
        for column in columns.values():
            cells[column] = "|"
        if isinstance(step, Note):
            cells[columns[step.host]] = "*"
            text = f"{_name(step.host, names)} {step.text}"
        else:
            _draw_arrow(cells, step, columns)
            text = step.label + (", not received" if step.missed and not step.received else "")
        yield f"{1000 * (step.t - diagram.start):z8.1f}  {''.join(cells)}{text}"
    yield ""
    if diagram.messages:
        counts: Counter[str] = Counter()
        for message in diagram.messages:
            if message.first_sent == message.t:  # As in the papers, a message counts once on each link.
                counts[message.type] += len(message.recipients or ())
        yield f"{'updates':<12} {counts['SUB'] + counts['SUB_FLUSH']:,} SUB, {counts['UNSUB']:,} UNSUB"


def _draw_arrow(cells: list[str], arrow: Arrow, columns: dict[int, int]) -> None:
    origin = columns[arrow.sender]
    targets = {columns[host]: host in arrow.missed for host in (*arrow.received, *arrow.missed) if host in columns}
    for column in range(min([origin, *targets]), max([origin, *targets])):
        if column not in targets:
            cells[column] = "-"
    cells[origin] = "o"
    for column, is_missed in targets.items():
        head, step = (">", -1) if column > origin else ("<", 1)
        cells[column + step] = "x" if is_missed else head


def _duration(seconds: float | None) -> str:
    return "unknown" if seconds is None else format_seconds(seconds)


def _list_hosts(hosts: Sequence[int], names: Names, limit: int = MAX_NAMED) -> str:
    return ", ".join(_name(host, names) for host in hosts) if len(hosts) <= limit else f"{len(hosts):,} hosts"


def _name(host: int, names: Names) -> str:
    return names.get(host, str(host))
