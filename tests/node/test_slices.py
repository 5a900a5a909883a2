"""Inputs that handle a whole table or all recent events: each does bounded work, and slicing changes no outcome."""

from __future__ import annotations

from collections import Counter, defaultdict
from random import Random

import pytest

from roamcast.node import wire
from roamcast.node.exchange import coordinated
from roamcast.node.exchange.course import Course
from roamcast.node.filters import Constraint, Filter, Index, parse, zones
from roamcast.node.ids import LinkId
from roamcast.node.optimize.environment import BROKERS
from roamcast.node.roaming.session import Session
from roamcast.node.roaming.sessions import SWEPT
from roamcast.node.routing import backlog
from roamcast.node.routing.table import MAX_FILTERS_PER_LINK, SubscriptionTable, parts
from tests.bench import members_crowd, members_inputs
from tests.bench.members_inputs import Stopwatch, Victim
from tests.node import optimize_world
from tests.node.exchange_histories import History, sweep
from tests.node.exchange_world import ExchangeWorld
from tests.node.test_associativity import Network, chain
from tests.node.tree_world import TreeWorld

MANY = [parse(f"x = {number}") for number in range(2 * MAX_FILTERS_PER_LINK + 128)]


# ---- bounded work ------------------------------------------------------------------------------------------
class Counting(Stopwatch):
    """Counts steps instead of time."""

    steps = 0

    def timed(self, step, action):
        self.steps = 0
        action()
        self.longest[step] = max(self.longest[step], self.steps)


@pytest.fixture
def watch(monkeypatch):
    watch = Counting()

    def count(owner, name, steps):
        real = getattr(owner, name)

        def counted(*arguments):
            watch.steps += steps
            return real(*arguments)

        monkeypatch.setattr(owner, name, counted)

    for name in ("add", "remove"):
        count(SubscriptionTable, name, 16)
    count(Constraint, "to_wire", 4)
    count(Index, "match", 4)
    count(Filter, "matches", 1)
    count(zones, "_overlaps", 4)
    return watch


def test_no_input_of_the_benchmark_does_more_than_a_few_slices_of_work(watch, monkeypatch):
    monkeypatch.setattr(members_inputs, "Stopwatch", lambda: watch)
    longest = members_inputs.attack("identity", MANY[:4095], quick=True)
    assert {step: longest[step] for step in members_inputs.STEPS if longest[step] > 3 * backlog.STEPS} == {}
    assert longest.keys() >= set(members_inputs.STEPS)


def snapshot(victim, filters, last=True):
    pieces = list(parts(filters))
    for number, piece in enumerate(pieces):
        message = wire.Snapshot(number, last and number == len(pieces) - 1, piece)
        victim.receive("snapshot", victim.links[0], [message], 0.02)
    victim.do("snapshot", lambda: None, 1.0)


def test_a_snapshot_replaces_a_full_table_in_slices(watch):
    victim, (old, new) = Victim(watch), (MANY[:4096], MANY[4096:8192])
    table, link = victim.broker.routing.table, victim.links[0]
    victim.fill("held", link, old)
    assert list(table.filters_of(link).values()) == old
    snapshot(victim, new)
    assert table.distinct() == list(table.filters_of(link).values()) == new
    assert max(watch.longest.values()) <= 3 * backlog.STEPS
    (healed,) = victim.world.of_kind("table_healed")
    assert healed["added"] == healed["removed"] == 4096
    assert not [one for one in victim.world.of_kind("refused") if "told over" not in one["what"]]


def test_snapshots_that_never_end_fill_twice_the_room_and_the_next_whole_one_frees_it():
    victim = Victim(Stopwatch())
    table = victim.broker.routing.table
    for start in (0, 4000, 4300):
        snapshot(victim, MANY[start:][:4000], last=False)
    assert len(table) == 2 * MAX_FILTERS_PER_LINK + 1  # and the umbrella
    snapshot(victim, MANY[-1:])
    assert table.distinct() == MANY[-1:]


def test_retired_entries_do_not_pile_up_while_no_slice_runs():
    world = TreeWorld(2, edges=[(0, 1)])
    core, (link,) = world.cores[0], world.links.values()
    for part in parts(MANY[:2048]):
        core.receive(link, wire.Snapshot(0, True, part))
    assert len(core.routing.table) <= 64


def test_sessions_with_many_filters_expire_in_turn():
    victim = Victim(Stopwatch(), client_age=1.0)
    broker, sessions = victim.broker, victim.broker.sessions
    for device in (8, 9):
        link, session = LinkId.between(0, device, 9), Session(broker.station, broker.links, device, 1, b"")
        sessions.of[device] = sessions.hops[session.hop] = sessions.links[link] = session
        sessions.device_messages[wire.Want](link, wire.Want(tuple(MANY[:SWEPT])))
    victim.world.run(1.0)
    sessions._sweep()
    assert len(sessions.of) == 1
    victim.world.run(2 * broker.config.hello_interval)
    assert not sessions.of and not len(broker.routing.table)


# ---- the same outcome --------------------------------------------------------------------------------------
POOL = [parse(text) for text in ("x exists", "x > 2", "x < 4", *(f"x = {n}" for n in range(7)))]


@pytest.mark.parametrize("forwarding", ["identity", "simple", "covering"])
def test_a_program_that_returns_under_its_name_gets_only_what_it_wants_now(forwarding, monkeypatch):
    monkeypatch.setattr(backlog, "STEPS", 30)
    retired = 0
    for seed in range(10):
        chance, world, own = Random(seed), TreeWorld(2, forwarding, edges=[(0, 1)]), defaultdict(set)
        near, far = world.cores
        for client in "abp":
            near.attach(client)
        for _ in range(60):
            client, some = chance.choice("ab"), chance.sample(POOL, 3)
            if chance.random() < 0.4:
                near.clients.detach(client)
                near.attach(client)
                own[client].clear()
            own[client].update(near.clients.subscribe(client, one) for one in some[: chance.randrange(4)])
            retired += bool(near.routing.table.leaving)
            near.delivered.clear()
            near.clients.publish("p", event := {"x": chance.randrange(7)})
            due = [client for client in "ab" if any(one.matches(event) for one in own[client])]
            assert [client for client, _ in near.delivered] == due, seed
            world.step(chance.randrange(64))
        world.settle()
        assert set(near.routing.table.distinct()) == own["a"] | own["b"], seed
        for x in range(7):
            wanted = any(one.matches({"x": x}) for one in own["a"] | own["b"])
            assert bool(far.routing.table.match({"x": x})[0]) == wanted, seed
    assert retired > 100


def test_a_replay_in_slices_brings_each_missed_event_once_and_none_over_a_lost_link(monkeypatch):
    monkeypatch.setattr(backlog, "STEPS", 5)
    for seed in range(20):
        chance, world = Random(seed), TreeWorld(3, edges=[(0, 1), (0, 2)], replay_window=60)
        core, links, asked = world.cores[0], sorted(world.links.values()), defaultdict(set)
        core.attach("p")
        core.acknowledged_position = core.sent_position
        values = [chance.randrange(12) for _ in range(30)]
        for x in values:
            core.clients.publish("p", {"x": x})
        for link in links * 3:
            some = chance.sample(MANY[:24], chance.choice([1, 2, 10]))
            core.receive(link, wire.Sub(tuple(some), 6000))
            asked[link].update(some)
            assert core.timers, "the search takes several slices"
            core.clients.publish("p", {"y": 1})
            core.env.time += backlog.PAUSE
            core.timers[0].run()
        core.routing.remove_link(links[1])
        before = len(core.sent)
        world.settle()
        late = [message.event.sequence for to, message in core.sent if type(message) is wire.Late and links[0] in to]
        due = [number for number, x in enumerate(values, 1) if MANY[x] in asked[links[0]]]
        assert sorted(late) == due and not [to for to, _ in core.sent[before:] if links[1] in to], seed


class UmbrellaHistory(History):
    """With covering, tiny slices put up umbrellas. They leave the cycle, and bring a fresh client some events before
    its own subscription works."""

    def _check_deliveries(self, first):
        if self.world.config.forwarding == "covering":
            self.topics.clear()
        super()._check_deliveries(first)

    def _check_messages(self, churn):
        super()._check_messages(churn or self.world.config.forwarding == "covering")


SWEEPS = [pytest.param(faults, 600, marks=pytest.mark.slow) for faults in ("", "links", "brokers")]


@pytest.mark.parametrize(("faults", "histories"), [("", 27), ("links", 9), ("brokers", 9), *SWEEPS])
def test_exchanges_in_tiny_slices_keep_every_promise(faults, histories, monkeypatch):
    monkeypatch.setattr(backlog, "STEPS", 40)
    monkeypatch.setattr("roamcast.node.routing.table.MAX_PART", 1)
    seen, move = Counter(), Course._move

    def watched(course):
        seen.update(overtaken=course._crossed_early, behind=bool(course._behind))
        move(course)

    monkeypatch.setattr(Course, "_move", watched)
    monkeypatch.setattr("tests.node.exchange_histories.History", UmbrellaHistory)
    counts = sweep(range(histories), faults)
    assert counts["done"] > 5 and (faults or seen["overtaken"] and seen["behind"])


def test_unlock_overtakes_no_withdrawal_that_waits_at_a_broker_beyond_the_old_end(monkeypatch):
    """The new link was told a filter of its own far side, which then went through the whole tree and was withdrawn."""
    monkeypatch.setattr(backlog, "STEPS", 40)
    monkeypatch.setattr("roamcast.node.routing.table.MAX_PART", 1)
    assert History(39).run()["done"]


def test_a_request_for_replay_that_meets_the_shut_old_link_is_not_lost(monkeypatch):
    """It had passed the new end before LOCK, so the new link was told the filter without it."""
    monkeypatch.setattr(backlog, "STEPS", 40)
    monkeypatch.setattr("roamcast.node.routing.table.MAX_PART", 1)
    assert History(27, "brokers").run()["done"]


@pytest.mark.parametrize("metric", ["intersection", "share"])
def test_associativity_in_tiny_slices_survives_lost_links_and_brings_the_like_minded_together(metric, monkeypatch):
    monkeypatch.setattr(backlog, "STEPS", 40)
    for seed in range(4):
        chance = Random(seed)
        network = Network(chain(5), {0: (0, 4), 2: (10, 14), 4: (0, 4)}, metric, seed=seed)
        for _ in range(20):  # a link is lost and comes back, in the midst of measurements
            network.wait(chance.uniform(0, 0.3))
            tree = network.tree
            network.tree = tree - {chance.choice(sorted(tree))}
            network.change(tree)
        assert (0, 4) in network.settle().tree, seed


# ---- rates -------------------------------------------------------------------------------------------------
def test_locks_that_are_aborted_repeat_filters_only_at_a_rate(monkeypatch):
    monkeypatch.setattr(coordinated, "FORGIVEN", 1000)  # as with ever new links; the rest would hide the rate
    world = ExchangeWorld(3, [(0, 1), (1, 2)], paces=(0.001,))
    world.cores[0].routing.refresh(("program", one) for one in MANY[:2000])
    world.settle()
    world.sent.clear()
    victim, link, seconds = world.cores[1], world.script.neighbors[1][2], 10
    for nonce in range(1, 16 * seconds):  # as fast as the allowance permits; the old link is between 1 and 0
        victim.link_message(link, wire.Lock(nonce, (2, 1, 0), 1))
        world.run(1 / 32)
        victim.link_message(link, wire.Abort(nonce, "timeout", True))
        world.run(1 / 32)
    table = sum(len(one.key) for one in MANY[:2000])
    told = [message for sender, _, message in world.sent if sender == 0 and type(message) in (wire.Sub, wire.Snapshot)]
    repeated = sum(len(one.key) for message in told for one in message.filters)
    assert table < repeated <= coordinated.WASTED + seconds * coordinated.WASTED_A_SECOND + 2 * table
    assert "fell back" in world.of_kind("refused")[0]["what"]
    world.run(10.0)
    outcome = world.exchange((0, 1, 2), 0)
    world.settle()
    assert outcome == ["done"]


def test_requests_for_costs_have_a_rate_for_each_neighbor():
    problem = optimize_world.Problem([1.0] * 3, dict.fromkeys([(0, 1), (1, 2), (0, 2)], 1.0), [])
    world = optimize_world.World("mst", problem, {(0, 1), (1, 2)})
    for sender, times in (0, 3 * BROKERS), (2, 1):
        request = wire.CostRequest((sender, 1, 2 - sender), (1.0,) * 3, (1.0,) * 3, (0.0,) * 3)
        for _ in range(times):
            world.members[1].receive(LinkId.between(sender, 1, 0), request)
    assert world.sent["COST_REQUEST"] == 2 * BROKERS + 1 and world.dropped == {"many_cost_requests": BROKERS}
    assert [record["kind"] for record in world.records] == ["refused"]


@pytest.mark.parametrize("setting", members_crowd.SETTINGS)
def test_the_benchmark_of_a_crowd_of_links_still_runs(setting):
    assert "lost link" in members_crowd.attack(members_crowd.SETTINGS[setting], 4)
