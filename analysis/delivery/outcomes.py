"""A task's events judged whole: what was expected of each and what became of it, safety, misrouted messages.

Runs where the tasks run, and so imports no more than it needs; every task has a copy of what is NetworkState.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable
from typing import NamedTuple

import numpy as np
import pyarrow as pa

from roamcast.analysis.delivery.event import Event, Published, events
from roamcast.analysis.delivery.expected import Pair
from roamcast.analysis.delivery.loss_causes import Loss, Losses, Signs, blamed
from roamcast.analysis.delivery.pairs import Outcome, deliveries, outcome
from roamcast.analysis.delivery.safety import SAYS, Breach, Safety, _together
from roamcast.analysis.delivery.state import NetworkState
from roamcast.analysis.metrics import misrouted
from roamcast.analysis.network.attachments import Attached
from roamcast.analysis.network.fragments import Hop, Pieces
from roamcast.analysis.network.routes import Routes
from roamcast.analysis.network.timeline import moment
from roamcast.analysis.quality.unrecorded import Numbered

_TEXT, _WHOLE, _REAL, _FLAG = pa.string(), pa.int64(), pa.float64(), pa.bool_()
OUTCOMES = pa.schema(
    [  # docs/concepts/delivery.md has what they mean
        ("event", _TEXT),
        ("node", _WHOLE),
        ("client", _TEXT),
        ("source", _WHOLE),
        ("published", _REAL),
        ("kind", _TEXT),
        ("local", _FLAG),
        ("node_down", _FLAG),
        ("source_down", _FLAG),
        ("delivered", _REAL),
        ("hops", _WHOLE),
        ("recovered", _FLAG),
        ("times", _WHOLE),
        ("bound", _REAL),
        ("connected", _FLAG),
        ("in_time", _FLAG),
        ("latency", _REAL),
        ("clocks_apart", _REAL),
        ("reason", _TEXT),
        ("detail", _TEXT),
        ("near", _WHOLE),
        ("far", _WHOLE),
    ]
)

NO_LOSS = (None, None, None, None)  # in the place of a Loss


class EventResults(NamedTuple):
    """Some events judged."""

    outcomes: pa.Table  # the table of that name
    totals: EventTotals


class EventTotals(NamedTuple):
    """What is told of some events beside their outcomes; it adds up."""

    breaches: dict[str, tuple[int, list[Breach]]]  # Safety.found
    # `sent`, `misrouted` messages; `remote`, `local` deliveries; events published `twice`, `foreign`, `doubled`;
    # Safety.across_lives; remote pairs whose client `left` before the deadline, and those `left_served` by then
    sums: Counter[str]
    lives: dict[tuple[int, int], Numbered]  # by source and epoch
    # row of the attachments -> first event (s, inf for none) and duplicates meanwhile
    attachments: dict[int, tuple[float, int]]
    spoiled: set[float]  # s: when events were published that corruption lost, or reached the wrong client

    @classmethod
    def merge(cls, parts: Iterable[EventTotals]) -> EventTotals:
        """Return the totals of several disjoint sets of events."""
        total = cls({rule: (0, []) for rule in SAYS}, Counter(), {}, {}, set())
        for part in parts:
            total.sums.update(part.sums)
            total.spoiled.update(part.spoiled)
            for rule in SAYS:
                total.breaches[rule] = _together(total.breaches[rule], part.breaches[rule])
            for life, numbered in part.lives.items():
                total.lives[life] = total.lives.get(life, Numbered()).plus(numbered)
            for row, (first, again) in part.attachments.items():
                before = total.attachments.get(row, (np.inf, 0))
                total.attachments[row] = (min(before[0], first), before[1] + again)
        return total


def evaluate_events(state: NetworkState, tables: Iterable[tuple[str, pa.Table]]) -> EventResults:
    """Evaluate the events whose records are in `tables`, given as (kind, result of `event_columns`)."""
    return Judge(state).judge(events(tables))


class Judge:
    """Judges events, given in the order of publication."""

    def __init__(self, known: NetworkState) -> None:
        self._known = known
        self._routes = Routes(known.graph, known.forest, known.rules.deadline)
        pieces = Pieces(known.forest, known.standings, known.evidence.ended)
        self._losses = Losses(known.rules, known.evidence, known.wishes.lived, known.graph, pieces, known.attached)
        self._safety = Safety(known.wishes, known.ends)
        self._spoiled: set[float] = set()
        self._rows: list[tuple[object, ...]] = []
        self._sums: Counter[str] = Counter()
        self._lives: dict[tuple[int, int], Numbered] = {}
        self._came: dict[int, tuple[float, int]] = {}

    def judge(self, events: Iterable[Event]) -> EventResults:
        known = self._known
        for event in events:
            filters = known.filters.matching(event.attributes) if event.at is not None else []
            self._spoiled.update(self._safety.check(event, filters))
            if isinstance(event, Published) and known.rules.window[0] <= event.at <= known.rules.window[1]:
                self._expect(event, filters)
            self._count(event, filters)
            if known.attached is not None:
                self._stays(event, known.attached)
        columns = zip(*self._rows, strict=True) if self._rows else [()] * len(OUTCOMES)
        outcomes = pa.table(
            [pa.array(column, field.type) for column, field in zip(columns, OUTCOMES, strict=True)], schema=OUTCOMES
        )
        self._sums["across_lives"] = self._safety.across_lives
        return EventResults(
            outcomes, EventTotals(self._safety.found, self._sums, self._lives, self._came, self._spoiled)
        )

    def _expect(self, event: Published, filters: list[str]) -> None:
        """The rows of an event in the window."""
        rules, wishes = self._known.rules, self._known.wishes
        start, end = moment(event.at - rules.grace), moment(event.at + rules.deadline)
        pairs = wishes.expected(filters, start, end)
        source_down, got, kind = not wishes.lived(event.source, event.at, end), deliveries(event), event.kind
        for client in wishes.leaving(filters, event.at, end):
            if client[0] != event.source:
                self._sums.update(left=1, left_served=int(any(t <= end for t, _, _ in got.get(client, ()))))
        remote = any(pair.node != event.source for pair in pairs)
        arrivals = self._routes.arrivals(event.source, event.at) if remote else np.zeros(0)
        ways: tuple[dict[int, list[Hop]], Signs] | None = None  # looked for when a pair was lost
        for pair in pairs:
            local = pair.node == event.source
            arrival = event.at if local else arrivals[pair.node]
            became = outcome(rules, event, pair, got.get((pair.node, pair.client), []), arrival, source_down)
            loss: tuple[object, ...] = NO_LOSS
            if not became.in_time and not pair.node_down:
                if ways is None:
                    ways = self._routes.paths(event.source, event.at), Signs(event)
                paths, signs = ways
                loss = self._why(event, filters, signs, pair, became, paths.get(pair.node))
            self._rows.append(
                (
                    event.name,
                    pair.node,
                    pair.client,
                    event.source,
                    event.at,
                    kind,
                    local,
                    pair.node_down,
                    source_down,
                    became.delivered,
                    became.hops,
                    became.recovered,
                    became.times,
                    became.bound,
                    became.connected,
                    became.in_time,
                    became.latency,
                    became.clocks_apart,
                    *loss,
                )
            )

    def _why(
        self, event: Published, filters: list[str], signs: Signs, pair: Pair, became: Outcome, path: list[Hop] | None
    ) -> Loss:
        loss = self._losses.why(event, signs, pair, became, path)
        if self._known.gaps is not None:
            loss = blamed(loss, self._known.gaps, filters, signs, pair, path or [])
        if loss.reason == "corrupted":
            self._spoiled.add(event.at)
        return loss

    def _count(self, event: Event, filters: list[str]) -> None:
        source, made, came = event.namesake, event.of("published"), event.of("delivered")
        known = self._known
        wanting = () if known.sessions is None or event.at is None else known.wishes.wanting(filters, event.at)
        sent, wasted = misrouted.messages(event, known.attached, known.sessions, wanting, known.unseen)
        clients = {(node, client) for _, node, client, *_ in came}
        local = sum(node == source for node, _ in clients)
        self._sums.update(
            sent=sent,
            misrouted=wasted,
            local=local,
            remote=len(clients) - local,
            twice=len(made) > 1,
            foreign=any(node != source for _, node, *_ in made),
            doubled=len({one["name"] for one in event.attributes}) < len(event.attributes),
        )
        if event.told.keys() - {"limit_reached", "refused"}:
            life = (source, int(event.life.partition(".")[2]))
            beyond = event.number > self._known.ends.numbers.get(event.life, 0)
            one = Numbered(event.number, bool(made), bool(came) and not made, beyond)
            self._lives[life] = self._lives.get(life, Numbered()).plus(one)

    def _stays(self, event: Event, attached: Attached) -> None:
        """What came to clients that roam, by their attachments."""
        for kind in ("delivered", "duplicate"):
            for t, node, *_ in event.of(kind):
                # its own events come to it at once, with or without a broker
                for stay in attached.of(node) if node != event.namesake else ():
                    if stay.up <= t <= stay.down:
                        first, again = self._came.get(stay.row, (np.inf, 0))
                        self._came[stay.row] = (min(first, t), again) if kind == "delivered" else (first, again + 1)
