"""Every node learns every host's filters, on whole brokers."""

from statistics import mean

import pytest

from roamcast.node import wire
from roamcast.node.filters import Filter, parse
from roamcast.node.strategies.mesh.shortest_path.distances import MAX_HOSTS
from roamcast.node.types import Peer
from tests.node.support.strategies.mesh_world import MeshWorld, clique

A, B = "kind = 'a'", "kind = 'b'"


def known(world, host, at=0):
    return set(world.brokers[at].routing.subscribers.get(host, ()))


def generation_of(world, host):
    return world.brokers[host].routing._host_filters.announcements[host].version[0]


def announcers(world):
    return [sender for sender, _ in world.sent(wire.HostFilters)]


def test_a_new_filter_is_flooded_without_needless_copies():
    world = MeshWorld(6, (0, 1, 2), *clique(range(2, 6)))
    world.brokers[5].subscribe("app", A)
    world.run(0.4)
    assert known(world, 5) == {parse(A)}
    world.run(10)
    assert announcers(world) == [5, 2, 1]


def test_an_overheard_copy_cancels_a_relay():
    world = MeshWorld(4, *clique(range(3)), (1, 3, 2))
    for relay, jitter in [(1, 0.3), (2, 0.7)]:  # two copies at nearly the same time could not cancel each other
        world.brokers[relay].env.random.random = lambda jitter=jitter: jitter
    world.brokers[0].subscribe("app", A)
    world.run(5)
    assert announcers(world) == [0, 1]


def test_nodes_that_agree_send_neither_filters_nor_hashes():
    world = MeshWorld(3, range(3), subscribers={0: A, 2: B})
    world.run(70)
    assert not announcers(world)
    assert not any(message.hashes for _, message in world.sent(wire.Distances))
    assert known(world, 2) == {parse(B)}


def test_a_withdrawal_waits_for_the_next_new_filter():
    world = MeshWorld(2, (0, 1), subscribers={1: A})
    world.brokers[1].unsubscribe("app", A)
    world.run(2)
    world.brokers[1].subscribe("app", B)
    world.run(0.2)
    assert (known(world, 1), announcers(world)) == ({parse(B)}, [1])
    world.brokers[1].unsubscribe("app", B)
    world.run(3.2)
    assert not known(world, 1)


def test_quick_changes_share_an_announcement():
    world = MeshWorld(2, (0, 1))
    for number in range(10):
        world.brokers[1].subscribe("app", f"x = {number}")
        world.run(0.04)
    world.run(1)
    assert (len(known(world, 1)), announcers(world)) == (10, [1, 1])


@pytest.mark.parametrize("new", [B, None])
def test_a_lost_change_is_repaired(new):
    world = MeshWorld(3, range(3), subscribers={2: A})
    world.unlink(0, 1)
    world.brokers[2].unsubscribe("app", A)
    if new:
        world.brokers[2].subscribe("app", new)
    world.run(5)
    world.link(0, 1)
    world.run(6)
    assert [known(world, 2, at) for at in (0, 1)] == [{parse(new)} if new else set()] * 2


def test_a_single_beacon_of_an_isolated_host_tells_the_network_its_filters():
    world = MeshWorld(4, range(3), subscribers={3: A})
    world.hears[3].add(2)
    while not world.sent(wire.Distances) or world.sent(wire.Distances)[-1][0] != 3:
        world.run(0.01)
    world.run(0.01)
    world.hears[3].clear()
    world.run(1)
    assert known(world, 3) == {parse(A)}


def test_the_filters_of_an_earlier_incarnation_are_withdrawn():
    world = MeshWorld(3, range(3), subscribers={2: A})
    world.crash(2)
    world.filters.clear()
    world.boot(2)
    world.run(8)
    assert not known(world, 2)


def after_restart(seed=1):
    world = MeshWorld(6, *clique(range(5)), (0, 5), subscribers={1: A, 2: B}, seed=seed)
    world.crash(0)
    world.boot(0)
    world.run(8)
    return world


def test_a_restarted_host_gets_the_announcements_and_passes_none_on():
    world = after_restart()
    assert [known(world, host) for host in (1, 2)] == [{parse(A)}, {parse(B)}]
    assert 0 not in announcers(world)


@pytest.mark.expensive
def test_usually_one_neighbor_in_range_of_the_others_answers_a_restarted_host():
    copies = [len(announcers(after_restart(seed))) for seed in range(1, 61)]
    assert mean(copies) <= 2 * 2  # host 5 does not hear the others


@pytest.mark.parametrize("other_generation", [False, True])
def test_a_forged_announcement_is_replaced(other_generation):
    world = MeshWorld(4, range(4), subscribers={3: A})
    version = generation_of(world, 3) ^ other_generation, 2**32 - 1
    world.brokers[0].hop_handlers[wire.HostFilters](Peer(9, 1), wire.HostFilters(3, version, 0, ((parse(B), 0),)))
    assert known(world, 3) == {parse(B)}
    world.run(2)
    assert known(world, 3) == {parse(A)}


@pytest.mark.parametrize(("other_generation", "sequence", "age"), [(False, 0, 0), (True, 9, 11_000)])
def test_an_older_announcement_is_ignored(other_generation, sequence, age):
    world = MeshWorld(2, (0, 1), subscribers={1: A})
    version = generation_of(world, 1) ^ other_generation, sequence
    world.brokers[0].hop_handlers[wire.HostFilters](Peer(9, 1), wire.HostFilters(1, version, age, ()))
    assert known(world, 1) == {parse(A)}


def test_a_delayed_copy_of_its_previous_announcement_does_not_make_a_host_announce_again():
    world = MeshWorld(2, (0, 1), subscribers={1: A})
    world.brokers[1].hop_handlers[wire.HostFilters](
        Peer(0, 1), wire.HostFilters(1, (generation_of(world, 1), 0), 0, ())
    )
    world.run(2)
    assert not announcers(world)


def test_a_forgery_with_its_current_number_makes_a_host_announce_again():
    world = MeshWorld(2, (0, 1), subscribers={1: A})
    version = world.brokers[1].routing._host_filters.announcements[1].version
    world.brokers[1].hop_handlers[wire.HostFilters](Peer(0, 1), wire.HostFilters(1, version, 0, ()))
    world.run(1)
    assert announcers(world) == [1]


def test_a_filter_older_than_its_field_can_state_is_still_announced():
    world = MeshWorld(2, (0, 1))
    routing = world.brokers[1].routing
    routing.announce([parse(A)], world.brokers[1].env.now() - 1e6)
    world.run(1)
    assert known(world, 1) == {parse(A)}


def test_the_filters_of_a_host_that_has_gone_expire():
    world = MeshWorld(2, (0, 1), subscribers={1: A})
    world.crash(1)
    world.run(55)
    assert known(world, 1)
    world.run(15)
    assert not known(world, 1)


@pytest.mark.parametrize("filters", [[f"x = {n}" for n in range(65)], [f"x = '{letter * 250}'" for letter in "abcd"]])
def test_a_host_with_too_many_filters_asks_for_all_events(filters):
    world = MeshWorld(2, (0, 1))
    for text in filters:
        world.brokers[1].subscribe("app", text)
    world.run(1)
    assert known(world, 1) == {Filter()}


def test_many_announcements_are_sent_in_several_datagrams():
    subscribers = {host: f"x = '{host:250}'" for host in range(1, 9)}
    world = MeshWorld(9, *clique(range(1, 9)), subscribers=subscribers)
    world.link(0, 1)
    while not world.brokers[0].routing.subscribers:
        world.run(0.05)
    world.run(0.4)
    assert len(world.brokers[0].routing.subscribers) == 8


def test_too_many_announcements_cause_floods_until_they_expire():
    world = MeshWorld(2, (0, 1))
    for host in range(10, 10 + 2 * MAX_HOSTS):
        world.brokers[0].hop_handlers[wire.HostFilters](Peer(9, 1), wire.HostFilters(host, (0, 0), 0, ((parse(B), 0),)))
    assert len(world.brokers[0].routing.subscribers) < MAX_HOSTS
    world.publish(0, wait=70)
    world.publish(0)
    assert world.hops() == [(0, None)]
