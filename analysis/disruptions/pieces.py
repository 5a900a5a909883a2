"""Cuts each wait into consecutive pieces, each with one cause and at most one disruption. All times are in s."""

import math
from bisect import bisect_right
from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from itertools import groupby, pairwise
from operator import attrgetter

from roamcast.analysis.definitions.reasons import CAUSE_OF_REASON, OUT_OF_RANGE, SEEN_FROM_OUTSIDE, SUBSCRIBER_DOWN
from roamcast.analysis.delivery.evidence import Evidence
from roamcast.analysis.disruptions.episodes import Episode, Span
from roamcast.analysis.disruptions.waits import Circumstance, Wait

FLOW = attrgetter("wait.source", "wait.node", "wait.client")  # of a piece
_SAMENESS = attrgetter("cause", "episode", "avoidable", "path")  # Neighbors that agree in these are one piece.


@dataclass(slots=True, eq=False)
class Piece:
    """A row of the table `waits`, whose columns describe the fields without a comment."""

    wait: Wait
    began: float
    ended: float
    cause: str
    episode: Episode | None
    avoidable: bool
    path: Span | None  # Only a piece that interrupts its flow has it.
    decisive: bool = False
    interrupted_at: float = math.nan  # when the flow's interruption began, of which the piece is a part
    earliest_start: float = math.nan
    earliest_end: float = math.nan
    latest_end: float = math.nan


def cut(wait: Wait, evidence: Evidence | None, radio_known: bool) -> list[Piece]:
    """Return the pieces of a wait in order of time. Without `evidence`, the protocol's steps are unknown."""
    if not radio_known or (evidence and evidence.middleware):
        evidence = None
    lost_to = _cause_of_loss(wait, evidence, radio_known)
    # An event that was published without a path, and never came, does not show that anybody tried to deliver it.
    was_tried = wait.is_avoidable and (wait.connected or wait.came or not radio_known)
    pieces: list[Piece] = []
    latest = wait.episode
    for began, ended, now in _moments(wait):
        if now.obstacle:
            cause, episode = now.obstacle, now.episode
        elif not wait.is_avoidable:  # This path came after the event's lifetime.
            cause, episode = OUT_OF_RANGE, now.episode
        elif lost_to:
            cause, episode = lost_to, wait.episode
        else:
            episode = latest = now.episode or latest
            cause = _step(wait, episode, began, now.episode is not None, evidence)
        avoidable = wait.is_avoidable and (not wait.in_time or began >= wait.due)
        path = now.path if was_tried and not now.obstacle and began < wait.until else None
        if pieces and (cause, episode, avoidable, path) == _SAMENESS(pieces[-1]):
            pieces[-1].ended = ended
        else:
            pieces.append(Piece(wait, began, ended, cause, episode, avoidable, path))
    _decide(pieces, lost_to)
    return pieces


def _moments(wait: Wait) -> Iterator[tuple[float, float, Circumstance]]:
    """Divide the wait wherever its circumstances change, where it became due, and where its flow resumed."""
    starts = [one.began for one in wait.circumstances]
    inner = {*starts, wait.due, wait.until}
    end = wait.ended
    if wait.in_time and not wait.is_avoidable:  # It came as soon as it could, so its transit is no piece of its own.
        end = min(wait.due, end)
    times = [wait.published, *sorted(t for t in inner if wait.published < t < end), wait.ended]
    for began, ended in pairwise(times):
        yield began, ended, wait.circumstances[bisect_right(starts, began) - 1]


def _cause_of_loss(wait: Wait, evidence: Evidence | None, radio_known: bool) -> str | None:
    """Return the cause that a lost pair's `reason` names, or None if the steps of the protocol decide."""
    cause = CAUSE_OF_REASON.get(wait.reason or "")
    episode = wait.episode
    if cause == OUT_OF_RANGE:  # No moment decided that, so the longest piece does.
        return None
    if cause in SEEN_FROM_OUTSIDE and (radio_known or cause != "carrying"):
        return cause
    if evidence is None or wait.in_time:
        return None
    if episode and episode.is_return_of(wait.source, wait.node) and episode.broke <= wait.due:
        return "return"
    if cause in ("detection", "search") and episode and not episode.without_tree and wait.due < episode.closed:
        return _phase(wait, episode, wait.due, is_parted=True)  # One end may know of the break before the orphan does.
    if cause or wait.came:
        return cause
    if episode:
        return _phase(wait, episode, wait.due, is_parted=wait.due < episode.closed)
    return "search" if wait.reason == "handoff" else "unknown"


def _step(wait: Wait, episode: Episode | None, t: float, is_parted: bool, evidence: Evidence | None) -> str:
    """Return what the protocol was waiting for at `t`, although a path existed."""
    if evidence is None:
        return "unknown"
    is_return = episode is not None and episode.is_return_of(wait.source, wait.node)
    if not is_return and _is_congested(wait, evidence):
        return "congestion"
    if episode:
        return _phase(wait, episode, t, is_parted)
    is_on_tree = evidence.forest.path(wait.source, wait.node, wait.published) is not None
    return "radio" if is_on_tree else "unknown"  # An intact tree has nothing to wait for but its retransmissions.


def _phase(wait: Wait, episode: Episode, t: float, is_parted: bool) -> str:
    if episode.is_return_of(wait.source, wait.node) or (is_parted and t >= episode.restarted):
        return "return"
    if episode.without_tree:
        return "unknown"
    if t >= episode.broke and not is_parted:
        return "routes"
    return "search" if t >= episode.search_began else "detection"


def _is_congested(wait: Wait, evidence: Evidence) -> bool:
    """A node's queue also grows behind a dead link, so in a disruption only a full channel counts."""
    radios, _, queues = evidence.congestion
    if not radios and not queues:
        return False
    path = evidence.forest.path(wait.source, wait.node, wait.published) or []
    hosts = {wait.source, wait.node, *(hop.near for hop in path)}
    span = wait.published, wait.ended
    return radios.overlap(hosts, *span) or (wait.episode is None and queues.overlap(hosts, *span))


def _decide(pieces: list[Piece], lost_to: str | None) -> None:
    """Mark the first piece with the cause of the loss, or else the longest piece of the cause that took longest."""
    wait = pieces[0].wait
    decisive = next((piece for piece in pieces if piece.cause == lost_to), None)
    if decisive is None and lost_to and wait.is_avoidable:  # Its only path was one-way, or lasted for an instant.
        decisive = next(piece for piece in reversed(pieces) if piece.began <= wait.due)
        decisive.cause = lost_to
    if decisive is None:
        if wait.is_avoidable and not wait.in_time:  # It could have come in time, so the protocol's part decided.
            pieces = [piece for piece in pieces if piece.cause not in (OUT_OF_RANGE, SUBSCRIBER_DOWN)] or pieces
        seconds: Counter[str] = Counter()
        for piece in pieces:
            seconds[piece.cause] += round(1e6 * (piece.ended - piece.began))
        decisive = max(pieces, key=lambda piece: (seconds[piece.cause], piece.ended - piece.began))
    decisive.decisive = True


def add_interruptions(pieces: Sequence[Piece], breaks: Sequence[float], ended: float) -> None:
    """Find the interruptions, and bound them. The `pieces` are by flow.

    `breaks` are the ascending times at which radio contacts ended, and `ended` is the end of the run.
    """
    for _, own in groupby(pieces, FLOW):
        stopped_at = stopped_until = -math.inf
        for piece in sorted(own, key=attrgetter("began")):
            if piece.path is None:
                continue
            if piece.began > stopped_until:
                stopped_at = piece.began
            piece.interrupted_at = stopped_at
            stopped_until = max(stopped_until, piece.ended)
            _add_bounds(piece, piece.path, breaks, ended)


def _add_bounds(piece: Piece, path: Span, breaks: Sequence[float], ended: float) -> None:
    """A delayed event shows how long its flow stood still. A lost one shows only that it did at the publication."""
    wait = piece.wait
    opened, closed = path
    piece.earliest_start = piece.began
    piece.earliest_end = piece.ended
    if not wait.came:
        count = bisect_right(breaks, wait.last_came)
        first_break = breaks[count] if count < len(breaks) else math.inf
        piece.earliest_start = min(max(first_break, opened), piece.began)
        last_failure = wait.last_published if math.isinf(wait.resumed) else wait.published
        piece.earliest_end = min(max(last_failure, piece.began), piece.ended)
    if wait.resumed < math.inf or closed < ended:
        piece.latest_end = min(wait.resumed, closed)
