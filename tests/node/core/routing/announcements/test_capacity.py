"""The filter tables give their room back: after many times their capacity, they take as many filters as when new."""

from itertools import count

import pytest

from roamcast.node import wire
from roamcast.node.core.base import capacity
from roamcast.node.core.routing.announcements import barrier
from roamcast.node.core.routing.announcements.announced import WILDCARD, AnnouncedFilters
from roamcast.node.filters import parse
from roamcast.node.reconcile.timed import Timed
from tests.node.support.reconcile.lone_broker import LoneBroker
from tests.node.support.reconcile.tree_world import Env

ROOM = 4  # filters


def fresh_filters():
    """Yield filters of equal size that neither cover nor merge with each other."""
    for number in count(100):
        yield parse(f"a{number} = 1")


def limit_of(unit):
    """Return a limit that ROOM fresh filters reach in this unit."""
    one = next(fresh_filters())
    sizes = {"entries": 1, "values": one.value_count, "encoded_bytes": len(one.key)}
    return capacity.FilterLimit(1000, 1000, 100_000)._replace(**{unit: ROOM * sizes[unit]})


def fill(announced, filters):
    added = []
    while not announced.exceeded_by(one := next(filters)):
        announced.announce(one, 0.0, None)
        added.append(one)
        assert len(added) <= ROOM
    return added


@pytest.mark.parametrize("unit", capacity.FilterLimit._fields)
@pytest.mark.parametrize("limit", ["link", "shared"])
@pytest.mark.parametrize("way", ["withdraw", "assume", "recount", "close"])
def test_a_link_takes_as_many_filters_after_each_way_of_giving_them_up(monkeypatch, unit, limit, way):
    shared = capacity.FilterQuota(limit_of(unit) if limit == "shared" else capacity.ANNOUNCED_FILTERS)
    if limit == "link":
        monkeypatch.setattr(capacity, "LINK_FILTERS", limit_of(unit))
    filters = fresh_filters()
    announced = AnnouncedFilters(shared=shared)
    for _ in range(4):
        added = fill(announced, filters)
        assert len(added) == ROOM
        if way == "close":
            announced.close()
            announced = AnnouncedFilters(shared=shared)
            continue
        if way == "assume":
            announced.assume(added[0])
            announced.assume(next(filters))
        elif way == "recount":
            announced.recount()
        assert not fill(announced, filters)
        for one in added:
            announced.withdraw(one.hash)
        assert not announced.requested_since


@pytest.mark.parametrize("forwarding", ["identity", "covering", "merging"])
@pytest.mark.parametrize("limit", ["LINK_FILTERS", "ANNOUNCED_FILTERS", "TABLE_FILTERS", "TABLE_ENTRIES"])
@pytest.mark.parametrize("way", ["unsubscribe", "lose"])
def test_a_broker_needs_the_wildcard_no_earlier_after_each_overflow(monkeypatch, forwarding, limit, way):
    monkeypatch.setattr(capacity, limit, ROOM if limit == "TABLE_ENTRIES" else limit_of("entries"))
    broker = LoneBroker(Timed, forwarding=forwarding)
    filters = fresh_filters()
    outward = broker.add_link(1)
    for number in (ROOM, 3 * ROOM, ROOM, ROOM + 1, ROOM):
        batch = [next(filters) for _ in range(number)]
        inward = broker.add_link(2, *batch)
        broker.settle()
        announced = broker.core.routing.links[outward].as_sent()
        if number == ROOM:
            assert set(announced.values()) == set(batch)
        else:
            assert WILDCARD.hash in announced
        if way == "unsubscribe":
            broker.core.receive(inward, wire.Unsub(tuple(one.hash for one in batch)))
        broker.lose(inward)
        broker.settle()
        assert not broker.core.routing.links[outward].as_sent()


def test_a_barrier_holds_as_many_actions_for_as_long_each_time():
    env = Env([])
    done = []

    def on_timeout():
        gate.open()

    gate = barrier.Barrier(env, on_timeout)
    for ends_by_timeout in (False, True, False, True):
        gate.close()
        gate.close()
        for number in range(barrier.MAX_WAITING):
            gate.run(lambda number=number: done.append(number))
        assert not done
        (timer,) = env.timers
        if ends_by_timeout:
            timer.run()
        gate.run(lambda: done.append("last"))
        assert done == [*range(barrier.MAX_WAITING), "last"]
        assert not env.timers
        done.clear()
