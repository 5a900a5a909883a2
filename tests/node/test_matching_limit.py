"""A member's filters cannot make matching slow: beyond a limit events go to more hops, and programs notice nothing."""

from __future__ import annotations

import random
from types import SimpleNamespace

import pytest

from roamcast.node import wire
from roamcast.node.filters import Filter, parse
from roamcast.node.ids import LinkId
from roamcast.node.recovery.cache import Cache
from roamcast.node.routing.effort import A_SECOND, BURST, EACH, STEPS, Effort
from roamcast.node.routing.table import SubscriptionTable, parts
from tests.bench import bench_filters
from tests.bench.members_inputs import Stopwatch, Victim
from tests.node.near_misses import NUMBERS, SHAPES, TEXTS, long_searches, sets
from tests.node.roaming_world import DEVICE, begun
from tests.node.test_aimed import grown, say

HOSTILE, HONEST = LinkId(0, 1, 1), LinkId(0, 2, 1)


class Env(SimpleNamespace):
    def __init__(self) -> None:
        super().__init__(time=0.0, records=[])

    def now(self) -> float:
        return self.time

    def record(self, kind: str, **_: object) -> None:
        self.records.append(kind)


def limited() -> tuple[SubscriptionTable, Env]:
    table, env = SubscriptionTable(), Env()
    table.effort = Effort(env, "matching")
    return table, env


def counted(filters) -> list[None]:
    """Grows with each test of a constraint of these filters."""
    tests = []
    for constraint in {id(one): one for wanted in filters for one in wanted}.values():
        object.__setattr__(constraint, "test", lambda value, test=constraint.test: tests.append(None) or test(value))
    return tests


def refusals(world, word: str) -> int:
    return sum(word in one["what"] for one in world.of_kind("refused"))


@pytest.mark.parametrize("shape", SHAPES)
def test_near_misses_send_an_event_over_all_links_but_to_no_other_client(shape):
    (make, attributes), (table, env) = SHAPES[shape], limited()
    for number in range(1024):
        table.add(HOSTILE, make(number))
    for hop, text in ((HONEST, "z = 2"), ("@5", "z = 2"), ("@6", "z = 1"), ("no", "z = 2"), ("yes", "z = 1")):
        table.add(hop, parse(text))
    answers = [table.match(attributes) for _ in range(20)]
    assert answers[-1] == ([HOSTILE, HONEST], ["@6", "yes"]) and env.records == ["refused"]
    env.time += 1
    assert table.match({"y": 1}) == ([], [])


def test_programs_are_matched_exactly_however_long_it_takes():
    table, env = limited()
    for number in range(100):
        table.add("slow", long_searches(number))
    table.add("other", parse("z = 2"))
    assert table.match(TEXTS) == ([], [])
    assert table.match({**TEXTS, "a6": "a" * 500 + "99aa"}) == ([], ["slow"]) and not env.records


def test_what_a_leaving_device_still_wants_has_the_same_limit():
    table, _ = limited()
    filters = [Filter([*long_searches(number), *parse(f"k = {number}")]) for number in range(500)]
    for wanted in (*filters, parse("*")):
        table.add("@5", wanted)
    table.retire("@5", parse("*").hash)
    tests = counted(filters)
    assert table.match({}) == ([], [])
    assert table.match(TEXTS) == ([], ["@5"]) and len(tests) < 20


@pytest.mark.parametrize("make", [bench_filters.selective, bench_filters.ranges, bench_filters.windows])
def test_no_burst_exhausts_an_honest_table(make):
    (table, env), chance = limited(), random.Random(1)
    for number in range(10_000):
        table.add(LinkId(0, 1 + number % 8, 1), make(chance))
    for _ in range(500):
        table.match(bench_filters.event(chance))
    assert not env.records


def test_the_events_of_one_datagram_share_the_steps():
    world, got = grown((0, 1), (0, 2)), []
    broker = world.brokers[0]
    broker.attach("c", got.append)
    broker.subscribe("c", "z = 1")
    say(world, 1, 0, *(wire.Sub(part, None) for part in parts(map(sets, range(600)))))
    world.run(3)
    tests = counted(broker.routing.table.filters_of(broker.tree.links[1]).values())
    for sequence in range(1, 10):
        broker.link_message(broker.tree.links[2], wire.Event(2, 1, sequence, 0.0, 0, NUMBERS, b""))
    assert len(got) == 9 and STEPS < len(tests) <= 2 * (STEPS + 9 * EACH) and refusals(world, "all links") == 1


@pytest.mark.parametrize("strategy", ["subscription", "leased", "wrapped"])
def test_a_neighbors_costly_events_have_a_rate_and_all_arrive(strategy, monkeypatch):
    monkeypatch.setattr("roamcast.node.routing.effort.BURST", BURST // 20)
    victim, got = Victim(Stopwatch(), strategy=strategy), []
    (member, honest, onward), broker = victim.links, victim.broker
    broker.attach("c", got.append)
    broker.subscribe("c", "z = 1")
    victim.fill("", member, [*map(sets, range(300))])
    victim.receive("", onward, [wire.Sub((parse("z = 1"),), None)], 0.0)
    tests = counted(broker.routing.snapshot()[member].values())

    def cost(link: LinkId, sequence: int) -> int:
        tests.clear()
        victim.world.time += 0.001
        broker.link_message(link, wire.Event(link.high, 1, sequence, 0.0, 0, NUMBERS, b""))
        return len(tests)

    costs = [cost(member, sequence) for sequence in range(1, 101)]
    assert sum(costs) <= 2 * (BURST // 20 + A_SECOND // 10 + STEPS + 100 * EACH) < 100 * costs[0]
    assert cost(honest, 1) == costs[0], "another neighbor has its own rate"
    assert len(got) == sum(str(onward) in one["to"] for one in victim.world.of_kind("forwarded")) == 101


def test_a_rate_outlasts_its_link_and_recovers():
    table, env = limited()
    for number in range(1024):
        table.add(HOSTILE, sets(number))
    for _ in range(BURST // STEPS + 5):
        env.time += 1e-6
        table.match(NUMBERS, HOSTILE)
    for pause, steps in ((1e-6, EACH), (STEPS / A_SECOND, STEPS)):
        env.time += pause
        table.effort.next_event(HOSTILE._replace(nonce=2))
        assert table.effort.left == steps


def test_a_device_sorts_out_what_it_gets_beyond_the_limit():
    world = begun()
    table = world.sim.brokers[0].routing.table
    for number in range(100):
        table.add("@9", long_searches(number))
    events = [world.publish(0, kind=kind, a0="a" * 1024, a1="a" * 1024, a2="a" * 1024, a3="a" * 1024) for kind in "ab"]
    world.run(2)
    assert [one[3] for one in world.taken] == events and world.got(DEVICE) == events[:1]


def test_replay_searches_within_the_limit():
    world = grown((0, 1))
    broker = world.brokers[0]
    broker.attach("c", print)
    for _ in range(40):
        broker.publish("c", {"a0": "a" * 1024})
    filters = [long_searches(31 * number) for number in range(8)]
    tests = counted(filters)
    broker.routing.replay(broker.tree.links[1], filters, 0.0)
    assert 0 < len(tests) < 20
    world.run(2)
    assert len(tests) == 40 * 8 and not world.of_kind("replayed")
    broker.routing.replay(broker.tree.links[1], [long_searches(31 * number) for number in range(20)], 0.0)
    world.run(3)
    assert sum(len(one["events"]) for one in world.of_kind("replayed")) == 40 and refusals(world, "for replay") == 1


def test_push_searches_its_cache_over_several_rounds():
    world = grown((0, 1), recovery="push")
    broker, wanted = world.brokers[0], long_searches(0)
    broker.attach("c", print)
    for _ in range(40):
        broker.publish("c", {"a0": "a" * 1024})
    tests = counted([wanted])
    broker.routing.table.add(broker.tree.links[1], wanted)
    broker.recovery.start_round()
    assert 0 < len(tests) < 20 and refusals(world, "for recovery") == 1


def test_a_cache_goes_on_where_the_steps_ended():
    env, wanted = Env(), long_searches(0)
    cache, effort = Cache(1 << 20, 100.0, "fifo", env.now, random.Random(1)), Effort(env, "")
    for sequence in range(30):
        cache.add(wire.Event(1, 1, sequence, 0.0, 0, {"a0": "a" * 1000 + "0aa"}, b""), True)
    found = []
    for _ in range(4):
        effort.refill()
        found.append([name.sequence for name in cache.matching(wanted, effort)])
    assert 0 < len(found[0]) < len(found[1]) and found[-1] == list(range(30))


@pytest.mark.parametrize("withdrawn", [False, True])
def test_a_pull_tags_an_event_within_the_limit(withdrawn):
    world = grown((0, 1), recovery="subscriber_pull")
    broker, filters = world.brokers[0], [long_searches(number) for number in range(200)]
    tests = counted(filters)
    for wanted in filters:
        broker.recovery.withdrawn(wanted) if withdrawn else broker.routing.table.add(broker.tree.links[1], wanted)
    broker.attach("c", print)
    broker.publish("c", TEXTS)
    assert len(tests) < 40 and refusals(world, "for recovery") == 1
