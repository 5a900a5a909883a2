"""The events that a node sends again when it leaves the tree, and when it returns."""

from itertools import pairwise

import pytest

from roamcast.node import wire
from roamcast.node.routing import message_codec
from roamcast.node.routing.propagation import REPAIR_WINDOW
from roamcast.node.strategies.adaptive.mode import Mode
from roamcast.node.strategies.adaptive.replay import SPECULATIVE_DELAY
from roamcast.node.strategies.mesh.mpl.header import Header
from roamcast.node.wire.events import untagged
from tests.node.support.recovery.budget_nodes import Charges
from tests.node.support.strategies.adaptive_world import AdaptiveChain, destabilize, shorten_absences

LARGE = 5000  # Bytes of an event that is never flooded.


def replayed(network, host=0):
    return [record["event"] for record in network.of_kind("event_sent", host)]


def leave_tree(network, host=0, seconds=60.0):
    destabilize(network.brokers[host], seconds)
    while network.brokers[host].routing.mode() != "broadcast":
        network.run(0.05)


def test_own_events_are_sent_again_latest_first():
    network = AdaptiveChain(2)
    for seconds in (4, 1, 1, 1):
        network.publish(0)
        network.run(seconds)
    leave_tree(network)
    network.run(15)
    assert replayed(network) == ["0.1.4", "0.1.3", "0.1.2", "0.1.1"]
    assert not replayed(network, host=1)


def test_recent_events_are_sent_again_at_their_original_pace():
    network = AdaptiveChain(2)
    for _ in range(3):
        network.publish(0)
        network.run(1.5)
    leave_tree(network)
    network.run(15)
    times = [record["t"] for record in network.of_kind("event_sent", 0)]
    assert [later - earlier for earlier, later in pairwise(times)] == pytest.approx([1.5, 1.5], abs=0.01)


def test_the_events_of_the_last_moment_are_sent_again_within_a_moment():
    network = AdaptiveChain(2)
    for _ in range(2):
        network.publish(0)
        network.run(0.2)
    unstable = wire.Mode(Mode.BROADCAST, 0, 0, 0)
    network.brokers[0].hop_handlers[wire.Mode](network.brokers[1].local, unstable)
    network.run(0.5)
    assert replayed(network) == ["0.1.2", "0.1.1"]


def test_a_recent_event_is_not_sent_once_more_with_the_older_ones():
    network = AdaptiveChain(2)
    network.publish(0, size=LARGE)
    leave_tree(network)
    network.run(SPECULATIVE_DELAY + 2)
    assert replayed(network) == ["0.1.1"]


def test_an_old_event_is_sent_again_soon_because_it_would_expire_at_its_original_pace():
    network = AdaptiveChain(2, backfill_window=30.0)
    network.publish(0)
    network.run(20)
    leave_tree(network)
    network.run(5)
    assert replayed(network) == ["0.1.1"]


def test_older_events_wait_for_room_to_speculate_and_then_reach_another_partition():
    network = AdaptiveChain(3)
    network.unlink(1, 2)
    network.publish(0)
    network.run(10)
    network.publish(0)
    network.brokers[0].budget.charge_speculative(1.0)
    leave_tree(network)
    network.link(0, 2)
    network.run(6)
    assert set(replayed(network)) == {"0.1.2"}
    network.run(20)
    assert set(replayed(network)) == {"0.1.1", "0.1.2"}
    assert not network.missing()


def with_an_older_event():
    """Return two hosts that have just left the tree, long after the first has published an event."""
    network = AdaptiveChain(2)
    network.publish(0, size=LARGE)
    network.run(REPAIR_WINDOW + 1)
    leave_tree(network)
    return network


def test_an_older_event_waits_for_the_routes_and_counts_as_speculation_of_the_node_and_its_neighbor():
    network = with_an_older_event()
    broker = network.brokers[0]
    charges = Charges(broker.budget)
    network.run(SPECULATIVE_DELAY - 0.1)
    assert not replayed(network)
    airtime = broker.load.unicast_airtime(LARGE)
    network.run(0.2)
    assert replayed(network) == ["0.1.1"]
    assert charges.recovery == pytest.approx(airtime, rel=0.05)
    assert charges.speculation == pytest.approx(2 * charges.recovery)


@pytest.mark.parametrize(("is_stopped", "events"), [(False, ["0.1.1"]), (True, [])])
def test_an_older_event_waits_for_the_budget_unless_the_replay_is_stopped(is_stopped, events):
    network = with_an_older_event()
    network.brokers[0].budget.charge(5.0)
    network.run(SPECULATIVE_DELAY + 1)
    assert not replayed(network)
    if is_stopped:
        network.brokers[0].routing._mesh.stop()
    network.run(4)
    assert replayed(network) == events


def test_an_event_that_a_flood_brings_before_its_turn_is_not_replayed():
    network = with_an_older_event()
    broker = network.brokers[0]
    [stored] = broker.store
    flooded = wire.StrategyEvent(message_codec.encode(Header(False)), 0, untagged(stored.event))
    broker.hop_handlers[wire.StrategyEvent](network.brokers[1].local, flooded)
    charges = Charges(broker.budget)
    network.run(SPECULATIVE_DELAY + 1)
    assert charges.speculation == 0


def test_the_replay_waits_for_the_budget():
    network = AdaptiveChain(2)
    network.publish(0)
    network.brokers[0].budget.charge(8.0)
    leave_tree(network)
    network.run(4)
    assert not replayed(network)
    network.run(20)
    assert replayed(network) == ["0.1.1"]


def test_a_long_replay_takes_several_turns():
    network = AdaptiveChain(2, base_rate=1e6, data_rate=1e6)
    for _ in range(20):
        network.publish(0, size=LARGE)
    network.brokers[0].budget.charge(2.0)  # until the subscriber is known
    leave_tree(network)
    while not replayed(network) and network.time < 20:
        network.run(0.01)
    assert 0 < len(replayed(network)) < 10
    network.run(10)
    assert len(set(replayed(network))) == 20


def test_an_event_that_expires_before_its_turn_is_not_sent_again():
    network = AdaptiveChain(2, backfill_window=5.0)
    network.publish(0)
    network.brokers[0].budget.charge(8.0)
    leave_tree(network)
    network.run(24)
    assert network.brokers[0].budget.has_credit()
    assert not replayed(network)


def test_the_replay_ends_when_the_tree_has_returned(monkeypatch):
    shorten_absences(monkeypatch)
    network = AdaptiveChain(2)
    network.publish(0)
    network.brokers[0].budget.charge(30.0)
    leave_tree(network, seconds=2.0)
    network.run(3)
    network.unlink(0, 1)  # so that the subscriber cannot withdraw its filter
    network.run(22)
    assert network.modes() == "tt"
    assert not network.brokers[0].budget.has_credit()
    network.run(40)
    assert network.brokers[0].budget.has_credit()
    assert not replayed(network)


def test_a_tree_that_forms_again_does_not_backfill_the_routed_events(monkeypatch):
    shorten_absences(monkeypatch, 12.0)
    network = AdaptiveChain(3)
    network.toggle_subscription(1, 1)
    leave_tree(network, seconds=2.0)
    network.run(5)
    network.publish(0, kind=1, size=LARGE)
    network.run(1)
    assert network.delivered[1] == [0]
    network.unlink(0, 1)
    network.run(20)
    assert network.modes() == "ttt"
    network.link(0, 2)
    network.run(6)
    assert len(network.leaders()) == 1
    assert not network.of_kind("backfilled")


@pytest.mark.parametrize("size", [0, LARGE], ids=["flooded", "held"])
def test_a_tree_that_forms_again_backfills_the_events_that_had_no_route(size, monkeypatch):
    shorten_absences(monkeypatch, 20.0)
    network = AdaptiveChain(2)
    leave_tree(network, seconds=2.0)
    network.run(5)
    network.unlink(0, 1)
    network.run(5)
    network.publish(0, size=size)
    network.run(25)
    assert network.modes() == "tt"
    assert network.missing()
    network.link(0, 1)
    network.run(6)
    assert [record["events"] for record in network.of_kind("backfilled")] == [["0.1.1"]]
    assert not network.missing()
