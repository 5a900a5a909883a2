"""The recovery oracle: over a lossy radio, every lost event that is still cached is delivered exactly once.

Subscriber pull is required to recover only events that another subscriber has, and publisher pull only events of known
publishers.
"""

import pytest
from hypothesis import HealthCheck, Phase, given, settings
from hypothesis import strategies as st

from roamcast.extensions.papers.gossip.pull import Combined
from roamcast.extensions.papers.gossip.push import Push
from roamcast.node.broker.broker import Broker
from roamcast.node.core.routing.local_clients import LocalClients
from roamcast.node.core.routing_core import RECOVERIES
from tests.node.support.recovery.recovery_world import SETTLED, STEPS, RecoveryWorld, check_history, run_history
from tests.support.examples import examples

ALGORITHMS = list(RECOVERIES)
HISTORIES = st.lists(STEPS, min_size=5, max_size=30)
QUICK = {
    "deadline": None,
    "suppress_health_check": list(HealthCheck),
    "derandomize": True,
    "database": None,
    "phases": [Phase.generate],
}  # shrinking a history of complete brokers takes minutes


def check_steps(
    recovery: str, steps: list[tuple], seed: int, retransmission: bool, make=Broker, quiet=30.0
) -> RecoveryWorld:
    world = RecoveryWorld(5, recovery, make=make, seed=seed, loss=0.05, retransmission=retransmission)
    run_history(world, steps, quiet)
    assert world.violations() == []
    missing = world.missing()
    if recovery == "subscriber_pull":
        others = {(event[:3], node) for _, node, event in world.got}
        missing = [(name, node) for name, node in missing if any((name, other) in others for other in range(5))]
    if recovery == "publisher_pull":
        known = {(event.source, node) for _, node, event in world.got}
        missing = [(name, node) for name, node in missing if (name.source, node) in known]
    assert missing == []
    return world


@pytest.mark.extended
@pytest.mark.parametrize("retransmission", [True, False])
@pytest.mark.parametrize("recovery", ALGORITHMS)
def test_lost_events_are_delivered_exactly_once(recovery, retransmission):
    @settings(max_examples=examples(4), **QUICK)
    @given(HISTORIES, st.integers(0, 2**16))
    def run(steps, seed):
        check_steps(recovery, steps, seed, retransmission)

    run()


@pytest.mark.seeds(expensive=1)
@pytest.mark.parametrize("recovery", ALGORITHMS)
def test_a_random_history(recovery, seed):
    check_history(RecoveryWorld, recovery, seed)


@pytest.mark.parametrize(
    ("recovery", "seed"),
    [
        pytest.param("subscriber_pull", 114, id="the only holder has unsubscribed"),
        pytest.param("publisher_pull", 689, id="subscribed during a partition"),
        pytest.param("combined", 309, id="broken route and no other holder"),
    ],
)
@pytest.mark.extended
def test_histories_at_the_limits_of_pull(recovery, seed):
    check_history(RecoveryWorld, recovery, seed)


def partitioned(recovery: str, exclusive: int = 0, make=Broker, **config) -> RecoveryWorld:
    """Partition six publishing brokers for a minute. `exclusive` events have one subscriber, in the other half."""
    world = RecoveryWorld(6, recovery, make=make, seed=3, **config)
    world.link(0, 1, 2, 3, 4, 5)
    for node in range(6):
        world.subscribe(node, "ab"[node % 2])
    world.subscribe(5, "c")
    world.run(SETTLED)
    for node in range(6):
        for kind in "abc":
            world.publish(node, kind)
    world.run(2.0)
    world.unlink(2, 3)
    for _ in range(10):
        world.run(6.0)
        for node in range(6):
            world.publish(node, "ab"[node // 3])
    for _ in range(exclusive):
        world.publish(0, "c")
    world.link(2, 3)
    world.run(40.0)
    assert world.violations() == []
    return world


@pytest.mark.extended
@pytest.mark.expensive_after(1)
@pytest.mark.parametrize("recovery", ALGORITHMS)
def test_partitions_exchange_their_missed_events(recovery):
    assert len(partitioned("none").missing()) == 60
    assert partitioned(recovery).missing() == []


@pytest.mark.parametrize("recovery", ALGORITHMS)
@pytest.mark.extended
def test_recovery_is_limited_by_the_cache(recovery):
    world = partitioned(recovery, cache_bytes=4000)
    assert 5 < len(world.missing()) < 55
    recovered = [record for record in world.records if record["kind"] == "event_recovered"]
    assert all(record["received_from"] != record["node"] and record["rounds"] >= 1 for record in recovered)
    assert all(broker.core.recovery.cache.store.bytes <= 4000 for broker in world.brokers.values())


@pytest.mark.extended
def test_pull_needs_counters_for_withdrawn_patterns():
    """Shows why publishers keep counting a withdrawn filter for one cache lifetime."""

    class Forgetful(Combined):
        def link_unsubscribed(self, pattern):
            pass

    assert partitioned("combined", exclusive=5).missing() == []
    assert len(partitioned("combined", exclusive=5, make=broker_with(Forgetful)).missing()) == 5


def test_large_events_are_recovered():
    world = RecoveryWorld(4, "combined", seed=2)
    world.link(0, 1, 2, 3)
    for node in range(4):
        world.subscribe(node, "a")
    world.run(SETTLED)
    world.publish(0, "a")
    world.run(2.0)
    world.unlink(1, 2)
    world.run(20.0)
    name = world.brokers[0].publish("c", {"kind": "a"}, bytes(range(256)) * 100)
    world.published[name] = world.time, "a", 0
    world.run(5.0)
    world.link(1, 2)
    world.run(30.0)
    assert world.violations() == []
    assert world.missing() == []
    assert [event.payload for _, node, event in world.got if node == 3][-1] == bytes(range(256)) * 100


def test_a_client_gets_nothing_from_before_it_subscribed():
    world = RecoveryWorld(4, "push", seed=2)
    world.link(0, 1, 2, 3)
    for node in range(3):
        world.subscribe(node, "a")
    world.run(SETTLED)
    for _ in range(5):
        world.publish(0, "a")
    world.run(5.0)
    world.subscribe(3, "a")
    world.run(30.0)
    assert world.violations() == []
    assert not [event for _, node, event in world.got if node == 3]


# ---- tests of the oracle


def broker_with(recovery):
    """Build brokers that use this recovery algorithm instead of the configured one."""

    def make(node, epoch, config, env, decode):
        kept = dict(RECOVERIES)
        RECOVERIES[config.recovery] = recovery
        try:
            return Broker(node, epoch, config, env, decode)
        finally:
            RECOVERIES.update(kept)

    return make


class PushThatDeliversTwice(Push):
    """Does not check the tree's copy against the recovered events."""

    def process_event(self, event, in_link, clients, published_at=None):
        return super().process_event(event, in_link, [], published_at)[0], clients


class PushThatTakesEveryAnswer(Push):
    def has_received(self, name, published_at=None):
        return self._seen.contains(*name)


class CombinedThatIgnoresTheLastLoss(Combined):
    def _detect_losses(self, counter, number, received):
        super()._detect_losses(counter, number, received=True)


class CombinedThatNeverAnswers(Combined):
    def _reply(self, route, event):
        pass


class CombinedThatKeepsNothing(Combined):
    def process_event(self, event, in_link, clients, published_at=None):
        self.cache.store.max_bytes = 0
        return super().process_event(event, in_link, clients, published_at)


@pytest.fixture
def unfiltered_clients(monkeypatch):
    """The papers' simulators have no duplicate filter at their clients, so gossip must not rely on one."""
    deliver = LocalClients.deliver
    monkeypatch.setattr(LocalClients, "deliver", lambda *arguments, known_new: deliver(*arguments, known_new=True))


MUTANTS = [
    (PushThatTakesEveryAnswer, "push"),
    (CombinedThatIgnoresTheLastLoss, "combined"),
    (CombinedThatNeverAnswers, "combined"),
    (CombinedThatKeepsNothing, "combined"),
]


@pytest.mark.expensive_after(2)
@pytest.mark.parametrize(("mutant", "recovery"), MUTANTS, ids=lambda one: getattr(one, "__name__", one))
@pytest.mark.extended
def test_oracle_detects_the_mutant(mutant, recovery, unfiltered_clients):
    @settings(max_examples=12, **QUICK)
    @given(HISTORIES, st.integers(0, 2**16))
    def run(steps, seed):
        check_steps(recovery, steps, seed, False, broker_with(mutant))

    with pytest.raises(AssertionError):
        run()


def slow_path(mutant=None) -> RecoveryWorld:
    """Delay the tree's copy of an event in a queue until after the event is recovered."""
    world = RecoveryWorld(3, "push", make=broker_with(mutant) if mutant else Broker, seed=1)
    world.link(0, 1, 2)
    for node in range(3):
        world.subscribe(node, "a")
    world.run(SETTLED)
    world.publish(0, "a")
    held = []
    strategy = world.brokers[1].routing
    strategy.link_handlers = dict(strategy.link_handlers)
    received = strategy._event_received
    world.brokers[1].core.link_handlers = {**world.brokers[1].core.link_handlers}
    for kind in list(strategy.link_handlers):
        if strategy.link_handlers[kind] == received:
            world.brokers[1].core.link_handlers[kind] = lambda *what: held.append(what)
    world.publish(0, "a")
    world.run(10.0)
    for link, event in held:
        received(link, event)
    world.run(2.0)
    return world


def test_late_tree_copy_is_forwarded_but_not_delivered(unfiltered_clients):
    world = slow_path()
    assert world.violations() == []
    assert world.missing() == []
    assert [r for r in world.records if r["kind"] == "duplicate" and r["node"] == 1]
    assert slow_path(PushThatDeliversTwice).violations() != []


def test_oracle_detects_events_from_before_the_subscription():
    def make(node, epoch, config, env, decode):
        broker = Broker(node, epoch, config, env, decode)
        broker.clients._has_subscription = lambda client, attributes, published_at: True
        return broker

    world = RecoveryWorld(3, "push", make=make, seed=1)
    world.link(0, 1, 2)
    world.subscribe(0, "a")
    world.subscribe(1, "a")
    world.run(SETTLED)
    world.publish(0, "a")
    world.run(3.0)
    world.subscribe(2, "a")
    world.run(20.0)
    assert any("not subscribed" in what for what in world.violations())
