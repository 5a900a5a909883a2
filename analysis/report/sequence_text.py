"""Repairs and handoffs as text: the phrases that the report shares, and the lists and diagrams of the terminal."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence

from roamcast.analysis.report.text import format_seconds
from roamcast.analysis.report.trace_text import Names
from roamcast.analysis.sequences.affected import Pair
from roamcast.analysis.sequences.diagram import Arrow, Diagram
from roamcast.analysis.sequences.notes import Note
from roamcast.analysis.sequences.replacements import Replacement

NO_CAPTURES = "The run has no complete captures, so the diagram shows the hosts' records without their messages."
MAX_NAMED = 3  # The line of an event names this many subscribers, and counts more.
MIN_COLUMN = 4  # This many characters hold a lifeline and the arrow that leads to the next.


def title(replacement: Replacement, names: Names) -> str:
    """Return a phrase such as "the link e–d replaces e–c"."""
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


def facts(diagram: Diagram) -> list[tuple[str, str]]:
    """Return the name and value of a diagram's times and counts."""
    replacement = diagram.replacement
    start = replacement.start

    def after(t: float) -> str:
        return f"after {format_seconds(t - start)}"

    is_repair = replacement.kind == "repair"
    given_up = "link closed" if is_repair else "detached"
    if replacement.lost is None:
        rows = [(given_up, f"at {start:.3f} s")]
    else:
        rows = [("link lost", f"at {start:.3f} s"), (given_up, after(replacement.noticed))]
    restored = "never: the client left first" if replacement.restored is None else after(replacement.restored)
    rows.append(("joined" if is_repair else "served", restored))
    if diagram.messages:
        rows.append(("duration", f"{format_seconds(diagram.messages[-1].t - start)}, to the last message"))
        rows.append(("messages", f"{len(diagram.messages):,}"))
        counts: Counter[str] = Counter()
        for message in diagram.messages:
            if message.first_sent == message.t:  # As in the papers, a message counts once on each link.
                counts[message.type] += len(message.recipients or ())
        rows.append(("updates", f"{counts['SUB'] + counts['SUB_FLUSH']:,} SUB, {counts['UNSUB']:,} UNSUB"))
    return [*rows, ("events", _effect(diagram.pairs))]


def describe_events(pairs: Sequence[Pair], names: Names, limit: int | None = None) -> list[str]:
    """Return a line for each of the pairs' first `limit` events, with the lost ones first, and one for the rest."""
    by_event = defaultdict(list)
    for pair in sorted(pairs, key=lambda pair: pair["reason"] is None):
        by_event[pair["event"]].append(pair)
    lines = [_describe_event(own, names) for own in list(by_event.values())[:limit]]
    return lines + ([f"and {len(by_event) - len(lines):,} more"] if len(lines) < len(by_event) else [])


def _describe_event(pairs: Sequence[Pair], names: Names) -> str:
    parts = []
    for reason in dict.fromkeys(pair["reason"] for pair in pairs):
        group = [pair for pair in pairs if pair["reason"] == reason]
        hosts = sorted({pair["node"] for pair in group})
        who = ", ".join(_name(host, names) for host in hosts) if len(hosts) <= MAX_NAMED else f"{len(hosts)} hosts"
        if reason is None:
            delay = max(pair["delivered"] - pair["published"] for pair in group)
            parts.append(f"reached {who} after {format_seconds(delay)}")
        else:
            parts.append(f"was lost for {who} ({reason})")
    return f"{pairs[0]['event']} from {_name(pairs[0]['source'], names)} {', and '.join(parts)}"


def format_list(rows: Sequence[tuple[Replacement, Sequence[Pair]]], names: Names) -> Iterator[str]:
    """Yield a line for each replacement, given the pairs that each has affected."""
    width = max(len(one.id) for one, _ in rows)
    for one, pairs in rows:
        duration = "" if one.restored is None else f" in {format_seconds(one.restored - one.start)}"
        yield f"  {one.id:<{width}}  {one.start:7.2f} s  {title(one, names)}{duration}; events: {_effect(pairs)}"


def format_diagram(diagram: Diagram, names: Names) -> Iterator[str]:
    """Yield the lines of a diagram, in which time runs downward, followed by its facts and affected events."""
    replacement = diagram.replacement
    yield f"{replacement.kind.capitalize()} {replacement.number}: {title(replacement, names)}"
    if diagram.messages is None:
        yield NO_CAPTURES
    headings = [_name(host, names) for host in diagram.hosts]
    width = max(MIN_COLUMN, *(len(heading) + 1 for heading in headings))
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
        yield f"{1000 * (step.t - replacement.start):z8.1f}  {''.join(cells)}{text}"
    yield ""
    yield from (f"{name:<12} {value}" for name, value in facts(diagram))
    yield from (f"  {line}" for line in describe_events(diagram.pairs, names))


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


def _effect(pairs: Sequence[Pair]) -> str:
    """An event counts as lost if any subscriber missed it."""
    lost = {pair["event"] for pair in pairs if pair["reason"] is not None}
    return f"{len({pair['event'] for pair in pairs} - lost):,} delayed, {len(lost):,} lost"


def _name(host: int, names: Names) -> str:
    return names.get(host, str(host))
