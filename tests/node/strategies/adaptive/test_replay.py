"""The events that a node sends again when it leaves the tree."""

import pytest

from roamcast.node import wire
from roamcast.node.core.parts import message_codec
from roamcast.node.strategies.adaptive.replay import REPLAY_DELAY, REPLAY_WINDOW
from roamcast.node.strategies.mesh.mpl.header import Header
from roamcast.node.wire.events import untagged
from tests.node.support.recovery.budget_nodes import Charges
from tests.node.support.strategies.adaptive_world import AdaptiveChain, leave_tree

LARGE = 5000  # Bytes of an event that is never flooded.


def replayed(network, host=0):
    return [record["event"] for record in network.of_kind("event_sent", host)]


def test_own_events_are_sent_again_latest_first():
    network = AdaptiveChain(2)
    for seconds in (4, 1, 1, 1):
        network.publish(0)
        network.run(seconds)
    leave_tree(network.brokers[0])
    network.run(15)
    assert replayed(network) == ["0.1.4", "0.1.3", "0.1.2", "0.1.1"]
    assert not replayed(network, host=1)


def test_an_event_is_sent_again_only_once_and_only_if_it_precedes_the_change():
    network = AdaptiveChain(2)
    network.publish(0, size=LARGE)
    network.publish(0, kind=1, size=LARGE)  # without subscribers
    leave_tree(network.brokers[0])
    network.run(REPLAY_DELAY / 2)
    network.publish(0, size=LARGE)
    network.run(20)
    assert sorted(replayed(network)) == ["0.1.1", "0.1.3"]


@pytest.mark.parametrize("is_connected", [True, False])
def test_an_old_event_is_sent_again_only_to_a_host_of_another_partition(is_connected):
    network = AdaptiveChain(2, backfill_window=60.0)
    if not is_connected:
        network.unlink(0, 1)
    network.publish(0)
    network.run(2 * REPLAY_WINDOW)
    leave_tree(network.brokers[0])
    network.run(10)
    network.link(0, 1)
    network.brokers[1].subscribe("app", "kind = 7")  # a later announcement is no sign of another partition
    network.run(10)
    assert replayed(network) == ([] if is_connected else ["0.1.1"])
    assert not network.missing()


@pytest.mark.parametrize("delay", [-0.5, 0.0, 1.0])
@pytest.mark.parametrize("absent", [0, 2])
def test_old_events_reach_a_partition_that_returns_just_when_the_network_leaves_the_tree(absent, delay):
    network = AdaptiveChain(3)
    network.unlink(1, absent)
    network.run(5)
    for host in range(3):
        network.publish(host)
    network.run(2 * REPLAY_WINDOW)
    if delay < 0:
        network.link(1, absent)
        network.run(-delay)
    leave_tree(network.brokers[1])
    network.run(max(delay, 0.0))
    network.link(1, absent)
    network.run(15)
    assert not network.missing()


def test_an_old_event_reaches_a_host_that_was_cut_off_before_it_noticed():
    network = AdaptiveChain(2)
    network.run(2 * REPLAY_WINDOW)
    network.unlink(0, 1)
    network.publish(0)
    network.run(REPLAY_WINDOW + 0.1)
    for broker in network.brokers.values():
        leave_tree(broker)
    network.link(0, 1)
    network.run(15)
    assert not network.missing()


def test_a_restarted_relay_keeps_a_routed_event_until_it_has_left_the_tree_again():
    network = AdaptiveChain(3)
    network.unlink(0, 1)
    network.publish(0)
    [stored] = network.brokers[0].store
    routed = wire.StrategyEvent(message_codec.encode(Header(False, (2,))), 0, wire.forwarded(untagged(stored.event)))
    network.brokers[1].routed_message((0, 1), routed)
    network.run(1)
    leave_tree(network.brokers[1])
    network.run(10)
    assert network.delivered[2] == [0]


def test_events_wait_for_room_to_speculate_and_then_reach_another_partition():
    network = AdaptiveChain(3)
    network.unlink(1, 2)
    network.publish(0)
    network.run(10)
    network.publish(0)
    network.brokers[0].budget.charge_speculative(1.0)
    leave_tree(network.brokers[0])
    network.link(0, 2)
    network.run(6)
    assert not replayed(network)
    network.run(20)
    assert set(replayed(network)) == {"0.1.1", "0.1.2"}
    assert not network.missing()


def with_an_older_event():
    """Return two hosts that have just left the tree, long after the first has published an event."""
    network = AdaptiveChain(2)
    network.publish(0, size=LARGE)
    network.run(5)
    leave_tree(network.brokers[0])
    return network


def test_an_event_waits_for_the_routes_and_counts_as_speculation_of_the_node_and_its_neighbor():
    network = with_an_older_event()
    broker = network.brokers[0]
    charges = Charges(broker.budget)
    network.run(REPLAY_DELAY - 0.1)
    assert not replayed(network)
    airtime = broker.load.unicast_airtime(LARGE)
    network.run(0.2)
    assert replayed(network) == ["0.1.1"]
    assert charges.recovery == pytest.approx(airtime, rel=0.05)
    assert charges.speculation == pytest.approx(2 * charges.recovery)


def test_an_event_that_a_flood_brings_before_its_turn_is_not_replayed():
    network = with_an_older_event()
    broker = network.brokers[0]
    [stored] = broker.store
    flooded = wire.StrategyEvent(message_codec.encode(Header(False)), 0, untagged(stored.event))
    broker.hop_handlers[wire.StrategyEvent](network.brokers[1].local, flooded)
    charges = Charges(broker.budget)
    network.run(REPLAY_DELAY + 1)
    assert charges.speculation == 0


def test_the_replay_waits_for_the_budget():
    network = AdaptiveChain(2)
    network.publish(0)
    network.brokers[0].budget.charge(8.0)
    leave_tree(network.brokers[0])
    network.run(4)
    assert not replayed(network)
    network.run(20)
    assert replayed(network) == ["0.1.1"]


def test_a_long_replay_takes_several_turns():
    network = AdaptiveChain(2, base_rate=1e6, data_rate=1e6)
    for _ in range(20):
        network.publish(0, size=LARGE)
    network.brokers[0].budget.charge(2.0)  # until the subscriber is known
    leave_tree(network.brokers[0])
    while not replayed(network) and network.time < 20:
        network.run(0.01)
    assert 0 < len(replayed(network)) < 10
    network.run(30)
    assert len(set(replayed(network))) == 20


def test_an_event_that_expires_before_its_turn_is_not_sent_again():
    network = AdaptiveChain(2, backfill_window=5.0)
    network.publish(0)
    network.brokers[0].budget.charge(8.0)
    leave_tree(network.brokers[0])
    network.run(24)
    assert network.brokers[0].budget.has_credit()
    assert not replayed(network)


@pytest.mark.extended
def test_the_change_does_not_multiply_the_load_of_a_loaded_tree():
    def bytes_sent(seconds):
        """Let each host publish for its successor, and return the bytes that all hosts transmit meanwhile."""
        sizes.clear()
        for _ in range(2 * seconds):
            for host in hosts:
                network.publish(host, kind=1 + (host + 1) % len(hosts), size=900)
            network.run(0.5)
        return sum(sizes)

    def counting(send):
        def count_and_send(*arguments):
            sizes.append(len(arguments[-1]))
            send(*arguments)

        return count_and_send

    hosts = range(6)
    sizes = []
    network = AdaptiveChain(len(hosts), base_rate=2.5e5, data_rate=5e5)
    for host in hosts:
        network.toggle_subscription(host, 1 + host)
        network.envs[host].broadcast = counting(network.envs[host].broadcast)
        network.envs[host].unicast = counting(network.envs[host].unicast)
    bytes_sent(30)  # fills the stores
    on_tree = bytes_sent(5)
    assert network.modes() == "t" * len(hosts)
    leave_tree(network.brokers[0])
    after = [bytes_sent(5) for _ in range(12)]
    assert max(after) < 2 * on_tree
    assert after[-1] < 1.25 * on_tree
    network.run(10)
    assert not network.missing()
