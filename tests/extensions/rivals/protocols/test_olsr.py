"""OLSR's messages and routes, against RFC 3626. Host N subscribes to `to = N`."""

from collections import Counter

import pytest

from roamcast.extensions.rivals.protocols.olsr import MAX_PIGGYBACKED, Hello, Packet, TopologyControl
from tests.node.support.strategies.baseline_world import BaselineWorld

# Host 0 reaches host 3 over 1 and 2, or by a detour over 4, 5 and 6.
DETOUR = (0, 1, 2, 3), (0, 4, 5, 6, 3)


def network(hosts, *chains, settle=30, **config):
    subscribers = {host: f"to = {host}" for host in range(hosts)}
    return BaselineWorld("olsr", hosts, *chains, subscribers=subscribers, settle=settle, **config)


def hellos(world, host):
    return [packet.hello for sender, packet in world.control(Packet) if sender == host and packet.hello]


def topology_controls(world):
    return [(sender, message) for sender, packet in world.control(Packet) for message in packet.topology]


def counted(world, name):
    return sum(record["amount"] for record in world.of_kind("counted") if record["name"] == name)


def path(world, source, destination):
    """Send an event, and return the hosts that it is sent to."""
    world.forget()
    world.send(source, to=destination)
    return [recipient for _, recipient in world.hops()]


def tell(world, host, sender, *messages):
    world.brokers[host].core.routing.on_message(sender, Packet(None, messages))


def test_events_take_shortest_paths_without_a_search():
    world = network(7, *DETOUR)
    assert [path(world, *ends) for ends in ((0, 3), (3, 0), (1, 5), (6, 5))] == [[1, 2, 3], [2, 1, 0], [0, 4, 5], [5]]
    assert (world.delivered[3], world.delivered[0], world.delivered[5]) == ([0], [1], [2, 3])


@pytest.mark.parametrize(("selectors", "first_hop"), [((), 1), ((3,), 3), ((3, 2), 2)])
def test_among_equal_paths_a_selector_wins_and_then_the_neighbor_heard_last(selectors, first_hop):
    world = network(4, olsr_link_reports=False)
    strategy = world.brokers[0].core.routing
    for neighbor in (3, 2, 1):
        hello = Hello((0,), (9,), (), ()) if neighbor in selectors else Hello((), (0, 9), (), ())
        strategy.on_message(neighbor, Packet(hello, ()))
        world.run(0.1)
    assert strategy.next_hop(9) == first_hop


def test_only_relays_advertise_links_and_only_relays_repeat_them():
    # Host 5 hears 1 and 2, but leads nowhere, so nobody selects it.
    world = network(6, range(5), (1, 5, 2), settle=40)
    world.run(20)
    assert set(hellos(world, 0)) == {Hello((1,), (), (), ())}
    assert {(frozenset(hello.relays), hello.symmetric) for hello in hellos(world, 2)} == {(frozenset({1, 3}), (5,))}
    sent = topology_controls(world)
    advertised = {(message.originator, *sorted(message.selectors)) for _, message in sent}
    assert advertised == {(1, 0, 2, 5), (2, 1, 3, 5), (3, 2, 4)}
    assert {sender for sender, _ in sent} == {1, 2, 3}
    copies = Counter((sender, message.originator, message.sequence) for sender, message in sent)
    assert set(copies.values()) == {1}
    assert counted(world, "tc_messages") == len(sent)
    assert counted(world, "hello_messages") == sum(len(hellos(world, host)) for host in range(6))


@pytest.mark.parametrize(("hello_interval", "tc_interval"), [(2.0, 5.0), (0.5, 10.0)])
def test_jitter_shortens_the_intervals(hello_interval, tc_interval):
    world = network(3, range(3), olsr_hello_interval=hello_interval, olsr_tc_interval=tc_interval)
    world.run(100)
    jitter = hello_interval / 4
    assert 100 / hello_interval + 1 < len(hellos(world, 0)) < 100 / (hello_interval - jitter)
    assert 100 / tc_interval - 1 <= len(topology_controls(world)) <= 100 / (tc_interval - jitter) + 1


def test_a_one_way_link_is_listed_as_heard_and_carries_nothing():
    world = network(3, range(3), settle=0)
    world.hears[2].add(0)
    world.run(30)
    assert hellos(world, 0)[-1] == Hello((1,), (), (2,), ())
    assert (path(world, 0, 2), path(world, 2, 0)) == ([1, 2], [1, 0])


def test_a_link_that_becomes_one_way_is_reported_as_lost_to_its_other_end():
    world = network(2, (0, 1))
    world.hears[0].remove(1)
    world.run(8.1)  # the hold time, and one more HELLO
    assert hellos(world, 1)[-1] == Hello((), (), (), (0,))
    assert path(world, 0, 1) == []
    world.run(10)
    assert hellos(world, 1)[-1] == Hello((), (), (), ())


def test_without_reports_a_broken_link_stays_in_use_for_the_hold_time():
    world = network(7, *DETOUR, olsr_link_reports=False)
    world.unlink(0, 1)
    world.run(3)
    assert path(world, 0, 3) == [1]
    world.run(3)
    assert path(world, 0, 3) == [4, 5, 6, 3]
    assert world.delivered[3] == [1]


def test_a_report_ends_a_link_at_once_and_hellos_restore_it():
    world = network(7, *DETOUR, olsr_hello_interval=10.0, settle=80)
    for _ in range(2):
        world.unlink(0, 1)
        world.forget()
        world.send(0, wait=5, to=3)
        assert counted(world, "link_breaks") == 1
        assert path(world, 0, 3) == [4, 5, 6, 3]
        world.link(0, 1)
        world.run(60)
        assert path(world, 0, 3) == [1, 2, 3]


def test_a_reported_loss_of_a_selector_is_advertised_early():
    world = network(4, range(4), olsr_hello_interval=10.0, olsr_tc_interval=1000.0, settle=1010)
    world.unlink(2, 3)
    world.send(0, wait=15, to=3)
    assert [(sender, message.selectors) for sender, message in topology_controls(world)] == [(2, (1,)), (1, (1,))]
    assert (path(world, 0, 3), counted(world, "no_route")) == ([], 1)


def test_a_former_relay_withdraws_its_links_and_then_falls_silent():
    world = network(3, range(3))
    world.link(0, 2)
    world.run(35)
    assert topology_controls(world)[-1][1].selectors == ()
    world.forget()
    world.run(20)
    assert topology_controls(world) == []


def test_an_overtaken_advertisement_is_ignored_and_the_latest_one_expires():
    world = network(3, range(3))
    tell(world, 0, 1, TopologyControl(2, 1, 8, 1, (8,)), TopologyControl(2, 1, 7, 1, (7,)))
    assert (path(world, 0, 7), path(world, 0, 8)) == ([], [1])
    world.run(13)
    assert path(world, 0, 8) == [1]
    world.run(1)
    assert path(world, 0, 8) == []


def test_the_advertisements_after_a_reboot_count_at_once():
    world = network(3, range(3))
    tell(world, 0, 1, TopologyControl(2, 1, 1, 1, (7,)), TopologyControl(2, 1, 2, 1, (7,)))
    tell(world, 0, 1, TopologyControl(2, 2, 1, 1, (8,)))
    assert (path(world, 0, 7), path(world, 0, 8)) == ([], [1])


def test_an_advertisement_counts_only_from_a_symmetric_neighbor():
    world = network(4, range(3))
    world.hears[3].add(0)
    world.run(5)
    message = TopologyControl(2, 1, 1, 1, (7,))
    tell(world, 0, 3, message)
    assert path(world, 0, 7) == []
    tell(world, 0, 1, message)
    assert path(world, 0, 7) == [1]


def test_waiting_messages_share_packets_and_end_with_their_ttl():
    world = network(3, range(3), olsr_tc_interval=1000.0)
    tell(world, 1, 0, *(TopologyControl(100 + index, 1, 1, 2, (7,)) for index in range(MAX_PIGGYBACKED + 3)))
    tell(world, 1, 0, TopologyControl(99, 1, 1, 1, (7,)))
    world.run(1)
    assert [len(packet.topology) for _, packet in world.control(Packet) if packet.topology] == [MAX_PIGGYBACKED, 3]
