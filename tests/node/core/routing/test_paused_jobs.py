"""A link ends up with all needed filters, whatever neighbors and reconcilers do while its jobs are paused.

Digests cannot repair these faults, because both ends agree. Tiny budgets and limits make jobs pause at every step.
"""

import itertools
import random
from collections import defaultdict

import pytest

from roamcast.extensions.papers import wire
from roamcast.extensions.papers.routing.advertisements import AdvertisedForwarding
from roamcast.node.core.base import capacity
from roamcast.node.core.routing.overrides import ALL_FILTERS
from roamcast.node.filters import Filter, covers, overlaps, parse
from roamcast.node.types import LinkId
from tests.node.support.reconcile.tree_world import TICK, TreeWorld

NARROW = parse("x = 1")
WIDE = parse("x in [0, 1, 2]")
FILLER = parse("y = 1")
OTHERS = [parse(text) for text in ("*", "x exists", "x in [0, 1]", "x = 2", "y = 1", "z = 1", "long = 1")]
ADVERTISEMENTS = [parse(text) for text in ("x = 1", "x = 2", "y = 1 and x = 9")]
REST = 10_000  # slices
RARE = ("relink", "withdraw_deferred")
MOVES = {
    "timed": (),
    "informed": ("hold", "release"),
    "path": ("hold", "release", *["rec"] * 9),
    "advertised": ("advertise",) * 9,
}


class History:
    """One broker with two links. Each move takes a link and a filter."""

    def __init__(self, rng: random.Random, forwarding: str, advertised: bool) -> None:
        more = {"strategy": AdvertisedForwarding, "advertisements": "on"} if advertised else {}
        self.core = TreeWorld(1, forwarding, **more).cores[0]
        self.core.interceptor.acknowledged_position = self.core.sent_position
        self.routing = self.core.routing
        self.rng = rng
        self.advertised = advertised
        self.link_tokens = itertools.count()
        self.filters = [WIDE, NARROW, *rng.sample(OTHERS, rng.choice((1, 1, 2, 3)))]
        self.held: dict[LinkId, dict[bytes, Filter]] = defaultdict(dict)  # by the far ends
        for far in 1, 2:
            self.routing.add_link(LinkId(0, far, next(self.link_tokens)))

    def sub(self, link: LinkId, one: Filter) -> None:
        """This move and the next two toggle: they withdraw a filter that is already present."""
        there = one.hash in self.routing.table.filters_of(link)
        self.core.receive(link, wire.Unsub((one.hash,)) if there else wire.Sub((one,), None))

    def advertise(self, link: LinkId, _: Filter) -> None:
        one = self.rng.choice(ADVERTISEMENTS)
        there = one.hash in self.routing.advertisements.table.filters_of(link)
        self.core.receive(link, wire.Unadv((one.hash,)) if there else wire.Adv((one,)))

    def subscribe(self, _: LinkId, one: Filter) -> None:
        if self.routing.table.is_local(one.hash):
            self.routing.unsubscribe("c", one.hash)
        else:
            self.routing.subscribe("c", one)

    def relink(self, link: LinkId, one: Filter, held=()) -> None:
        self.routing.remove_link(link, keep=self.rng.random() < 0.5)
        self.routing.add_link(link._replace(link_token=next(self.link_tokens)), held)

    def hold(self, link: LinkId, one: Filter) -> None:
        self.relink(link, one, self.rng.choice((ALL_FILTERS, [one.hash], [WIDE.hash])))

    def release(self, link: LinkId, one: Filter) -> None:
        self.routing.release(link, [one.hash] * self.routing.overrides.holds_everything(link))

    def withdraw_deferred(self, *_: object) -> None:
        for lost in list(self.routing.overrides.deferred):
            self.routing.withdraw_deferred(lost)

    def rec(self, link: LinkId, one: Filter) -> None:
        self.held[link][one.hash] = one
        self.routing.assume_announced(link, [one])
        self.routing.prune(link)
        self.routing.flush()

    def wait(self, slices: int) -> None:
        for _ in range(slices):
            self.core.env.time += TICK
            if not self.core.timers:
                break
            self.core.timers[0].run()
        sent, self.core.sent = self.core.sent, []
        for links, message in sent:
            for link in links:
                if type(message) is wire.Sub:
                    self.held[link] |= {one.hash: one for one in message.filters}
                elif type(message) is wire.Unsub:
                    self.held[link] = {key: one for key, one in self.held[link].items() if key not in message.filters}

    def missing(self) -> list[tuple[LinkId, Filter]]:
        routing = self.routing
        hops = ["c", *routing.links]
        return [
            (link, one)
            for link in routing.links
            for one in self.filters
            if any(one.hash in routing.table.filters_of(hop) for hop in hops if hop != link)
            and not routing.is_held(link, one.hash)
            and (
                not self.advertised
                or any(overlaps(one, o) for o in routing.advertisements.table.filters_of(link).values())
            )
            and not any(covers(wider, one) for wider in self.held[link].values())
        ]


def play(seed: int, forwarding: str, kind: str, patch) -> None:
    rng = random.Random(seed)
    sizes = len(WIDE.key), len(WIDE.key) + len(NARROW.key), 999
    patch(capacity, "LINK_FILTERS", capacity.FilterLimit(rng.choice((1, 2, 99, 99)), 99, rng.choice(sizes)))
    patch(capacity, "PENDING_CHANGES", rng.choice((1, 256)))
    history = History(rng, forwarding, kind == "advertised")
    log = []
    history.core.work.budget = rng.choice((2, 10, 30, 100))
    moves = [move for move in RARE + MOVES[kind] if rng.random() < 0.6] + ["sub", "subscribe"] * rng.choice((3, 9))
    pauses = [0, 0, 1, 2, 4, 8] * rng.choice((0, 1, 2)) + [0, REST]
    for _ in range(100):
        link = rng.choice(list(history.routing.links))
        one = rng.choice(history.filters)
        log.append((move := rng.choice(moves), link, one, slices := rng.choice(pauses)))
        getattr(history, move)(link, one)
        history.wait(slices)
        if slices == REST:
            assert not history.core.timers, (seed, "never at rest", log)
            assert not history.missing(), (seed, history.missing(), log)


CASES = [*itertools.product(("identity", "covering"), MOVES), ("merging", "timed"), ("merging", "advertised")]


@pytest.mark.seeds(3, extended=11, expensive=30)
@pytest.mark.parametrize(("forwarding", "kind"), CASES)
def test_an_idle_link_has_all_needed_filters(forwarding, kind, seed, monkeypatch):
    play(seed, forwarding, kind, monkeypatch.setattr)


def full_link(monkeypatch, held=()) -> tuple[History, LinkId, LinkId]:
    """Return a history, a link that is too full for WIDE, and a link that subscribes to WIDE and NARROW."""
    monkeypatch.setattr(capacity, "LINK_FILTERS", capacity.FilterLimit(99, 99, len(WIDE.key)))
    history = History(random.Random(0), "covering", False)
    history.core.work.budget = 2
    history.relink(next(iter(history.routing.links)), WIDE, held)
    other, full = history.routing.links
    for one in FILLER, WIDE, NARROW:
        history.sub(other, one)
    for _ in "subscribe", "unsubscribe":  # a local client's filter is not held back
        history.subscribe(full, WIDE)
        history.wait(REST)
    assert history.routing.links[full].overflowed
    return history, full, other


@pytest.mark.parametrize("slices", range(12))
def test_a_rec_that_lists_a_cover_being_withdrawn_hides_no_filter(slices, monkeypatch):
    history, full, other = full_link(monkeypatch)
    history.sub(other, WIDE)
    history.wait(slices)
    history.rec(full, WIDE)
    history.wait(REST)
    assert not history.missing()


def test_a_cover_that_is_held_back_again_hides_no_filter(monkeypatch):
    history, _, other = full_link(monkeypatch, [WIDE.hash])
    history.sub(other, FILLER)
    history.wait(REST)
    assert not history.missing()
