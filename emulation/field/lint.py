"""The sentences of `collect` on what is wrong with the files of one node."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterator, Sequence

from roamcast.emulation.field.clocks.alignment import Clock, LifeId
from roamcast.emulation.field.clocks.suspend import Sleeps
from roamcast.emulation.field.logs import Life, Survey
from roamcast.node.ids import NodeId

NAMED = 6  # kinds, lives or files that a sentence names
UNKNOWN = "its activity in that time is unknown, and counts as lost or as never sent"


def file_notes(node: NodeId, found: Survey, clocks: dict[LifeId, Clock]) -> Iterator[str]:
    """Notes on pieces and lines that are missing, repeated or unknown."""
    if found.begun_late:
        yield (
            f"node {node}: its oldest records were removed to keep within its disk limit, or were not copied; {UNKNOWN}"
        )
    if found.missing:
        yield (
            f"node {node}: {several([f'{found.path.name}.{k}' for k in found.missing])} missing among the pieces of "
            f"its records; {UNKNOWN}"
        )
    if found.misplaced:
        yield (
            f"node {node}: the first line of {several(found.misplaced)} does not fit its place among the pieces: "
            f"records before it are missing, or the pieces are of different times; {UNKNOWN}"
        )
    if found.covered:
        yield (
            f"node {node}: {several(found.covered)} not read: a joined piece has the same number, but other records; "
            "if they are of another walk, collect them apart"
        )
    yield from _damage_notes(node, found, [life for life in found.lives if life.name in clocks])
    if found.doubtful:
        yield (
            f"node {node}: lines stand twice at one instant ({_kinds(found.doubtful)}): all count, because a node "
            "can write the same lines as a bad copy"
        )
    if found.lost:
        yield f"node {node}: {counted(found.lost, 'record')} could not be written; their content is unknown"
    for twin in sorted(found.twins):
        yield f"node {twin}: node {node} found two running nodes with this id; records about them are mixed up"
    if found.unknown:
        yield (
            f"node {node}: {counted(found.unknown.total(), 'record')} from another version of Roamcast "
            f"({several(sorted(found.unknown))}): anything unknown to this version is ignored"
        )


def _damage_notes(node: NodeId, found: Survey, lives: list[Life]) -> Iterator[str]:
    """Notes on records that are kept, though no node writes them so."""
    if inconsistent := sum((life.inconsistent for life in lives), Counter[str]()):
        yield (
            f"node {node}: records contradict themselves ({_kinds(inconsistent)}), so the file is damaged: a filter "
            "counts by its constraints and its hash, and traffic and links as written"
        )
    if words := sum((life.words for life in lives), Counter[str]()):
        yield (
            f"node {node}: records have unknown words ({_kinds(words)}), so they are damaged or of another version: "
            "what depends on these words may be counted wrongly"
        )
    if found.missing or found.misplaced or found.lost:  # that is said, and explains the rest
        return
    if unpaired := sum((life.mispaired for life in lives), Counter[str]()):
        yield (
            f"node {node}: records end what has not begun, begin it twice or lack its end ({_kinds(unpaired)}): lines "
            "are missing or repeated, so the times of its subscriptions, links, repairs, exchanges or moves may be "
            "wrong"
        )
    plain = (life for life in lives if not (life.thinned or life.late or life.made & {"session_opened", "moved_in"}))
    if hopless := sum(life.hopless for life in plain):
        yield (
            f"node {node}: {counted(hopless, 'delivery', 'deliveries')} of other nodes' events after 0 hops: the lines "
            "are damaged or the events forged, and the hops count as written"
        )
    if mistimed := sum((life.mistimed for life in lives if not (life.thinned or life.late)), Counter[str]()):
        yield (
            f"node {node}: the seconds of records are not the time since their beginning ({_kinds(mistimed)}): lines "
            "are damaged or missing, and the seconds count as written"
        )


def hop_notes(node: NodeId, found: Survey, clocks: dict[LifeId, Clock], lives: int) -> Iterator[str]:
    """A note on events that came a longer way than there is among so many `lives`. Each life passes an event on once,
    and recovery adds a route that is no longer."""
    counts = sum((life.hops for life in found.lives if life.name in clocks), Counter[tuple[int, bool]]())
    if far := {key: count for key, count in counts.items() if key[0] > lives * (1 + key[1])}:
        yield (
            f"node {node}: {counted(sum(far.values()), 'delivery', 'deliveries')} after up to {max(far)[0]} hops, but "
            f"the records know only {counted(lives, 'life', 'lives')} of nodes: files are missing, the lines are "
            "damaged or the events forged, and the hops count as written"
        )


def hole_notes(node: NodeId, found: Survey, clocks: dict[LifeId, Clock], sleeps: Sleeps, usual: float) -> Iterator[str]:
    """Notes on altered lines, on times without any record, and on missing reports on traffic."""
    lives = [life for life in found.lives if life.name in clocks]

    def spans(of: Callable[[Life, float], list[tuple[float, float]]]) -> str:
        holes = [
            [clocks[life.name].run_time(sleeps.time(life.name, t)) for t in hole]
            for life in lives
            for hole in of(life, usual)
        ]
        some = ", ".join(f"{a:.1f} to {b:.1f} s" for a, b in holes[:NAMED])
        return some + (f" and {len(holes) - NAMED} more times" if len(holes) > NAMED else "")

    if altered := spans(lambda life, _: life.altered):
        yield (
            f"node {node}: its checksums do not fit from {altered}: lines there were lost, changed or added, so what "
            "depends on them may be wrong; copy the file again"
        )
    if paused := spans(found.pauses):
        yield f"node {node}: no records from {paused}: it stalled, or records are missing, and {UNKNOWN}"
    if skipped := spans(found.skipped):
        yield (
            f"node {node}: no report on traffic from {skipped}: it stalled, or lines are missing and its traffic is "
            "counted too low"
        )
    unreported = sum(life.unreported for life in lives if not (life.thinned or life.late))
    if unreported and not (paused or skipped or found.missing):
        yield (
            f"node {node}: by its counter it sent at least {counted(unreported, 'datagram')} more than it reported: "
            "lines are missing or damaged, and its traffic is counted too low"
        )


def checksum_notes(surveys: dict[NodeId, Survey], clocks: dict[LifeId, Clock]) -> Iterator[str]:
    """A note on records that no checksum covers."""
    lives = (life for found in surveys.values() for life in found.lives if life.name in clocks)
    if nodes := sorted({life.name[0] for life in lives if life.lacks_checksums}):
        yield (
            f"{of_nodes(nodes)}: records lack checksums, because an older version wrote them or they were cut or "
            "edited; lost and changed lines may go unnoticed"
        )


def _kinds(counts: Counter[str]) -> str:
    return several([f"{kind[:60]} {count:,}" for kind, count in sorted(counts.items())])


def counted(number: int, one: str, more: str = "") -> str:
    return f"1 {one}" if number == 1 else f"{number:,} {more or one + 's'}"


def of_nodes(nodes: Sequence[NodeId]) -> str:
    return f"node {nodes[0]}" if len(nodes) == 1 else "nodes " + several(nodes)


def several(names: Sequence[object]) -> str:
    some = [f"node {name[0]}, life {name[1]}" if isinstance(name, tuple) else str(name) for name in names[:NAMED]]
    return ", ".join(some) + (f" and {len(names) - NAMED} more" if len(names) > NAMED else "")
