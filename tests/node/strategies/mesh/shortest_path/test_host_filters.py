"""Every node learns every host's filters, on whole brokers."""

import random
from statistics import mean, median

import pytest

from roamcast.node import wire
from roamcast.node.core.base import capacity
from roamcast.node.core.routing.announcements.versioned import MIN_WEIGHT, changes_of, weight_of
from roamcast.node.filters import Constraint, Filter, parse
from roamcast.node.filters.covering import covers
from roamcast.node.strategies.mesh.event import Event
from roamcast.node.strategies.mesh.shortest_path import host_filters
from roamcast.node.strategies.mesh.shortest_path.distances import MAX_HOSTS
from roamcast.node.types import Peer
from tests.node.support.strategies.adaptive_world import leave_tree
from tests.node.support.strategies.mesh_world import MeshWorld, announcement_of, clique

A, B = "kind = 'a'", "kind = 'b'"


def announcements(world, at):
    return world.brokers[at].routing.host_filters.announcements


def known(world, host, at=0):
    announcement = announcements(world, at).get(host)
    return set() if announcement is None else announcement.filters()


def subscribe(world, host, texts):
    """Subscribe to these filters, and return them."""
    return {world.brokers[host].subscribe("app", text) for text in texts}


def topics(count, room="room"):
    return [f"topic = 'site/{room}/{number:03}'" for number in range(count)]


def forge(world, at, message):
    world.brokers[at].hop_handlers[wire.HostFilters](Peer(9, 1), message)


def generation_of(world, host):
    return announcements(world, host)[host].generation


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


def test_nodes_that_agree_send_neither_filters_nor_serial_numbers():
    world = MeshWorld(3, range(3), subscribers={0: A, 2: B})
    world.run(70)
    assert not announcers(world)
    assert not any(message.serials for _, message in world.sent(wire.Distances))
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
    # Host 5 does not hear the others, so two hosts send two announcements each. Usually no third host does.
    assert median(copies) <= 2 * 2
    assert mean(copies) < 2 * 2.25


@pytest.mark.parametrize("other_generation", [False, True])
@pytest.mark.parametrize("filters", [[], [B]], ids=["no changes", "a filter"])
def test_a_forged_announcement_is_replaced(other_generation, filters):
    world = MeshWorld(4, range(4), subscribers={3: A})
    for _ in range(2):
        genuine = announcements(world, 3)[3]
        after = 0 if other_generation else genuine.version
        generation = genuine.generation ^ other_generation
        forge(world, 0, announcement_of(3, *filters, generation=generation, after=after, version=2**32 - 1))
        assert announcements(world, 0)[3].version == 2**32 - 1
        world.run(2)
        assert known(world, 3) == {parse(A)}
        assert announcements(world, 0)[3].version == announcements(world, 3)[3].version < 10


def test_malformed_changes_are_dropped():
    world = MeshWorld(2, (0, 1), subscribers={1: A})
    for changes in (b"noise", announcement_of(1, B).changes[:5]):
        forge(world, 0, announcement_of(1, changes=changes, version=9))
    assert known(world, 1) == {parse(A)}
    assert world.brokers[0].endpoint.traffic.unreported()[2] == {"malformed": 2}


def test_changes_after_a_gap_are_not_applied():
    world = MeshWorld(2, (0, 1), subscribers={1: A})
    forge(world, 0, announcement_of(1, B, generation=generation_of(world, 1), after=2, version=3))
    assert known(world, 1) == {parse(A)}


@pytest.mark.parametrize(("other_generation", "version", "age"), [(False, 1, 0), (True, 9, 11_000)])
def test_an_older_announcement_is_ignored(other_generation, version, age):
    world = MeshWorld(2, (0, 1), subscribers={1: A})
    generation = generation_of(world, 1) ^ other_generation
    forge(world, 0, announcement_of(1, B, generation=generation, version=version, age=age))
    assert known(world, 1) == {parse(A)}


def test_a_delayed_copy_of_its_previous_announcement_does_not_make_a_host_announce_again():
    world = MeshWorld(2, (0, 1), subscribers={1: A})
    previous = announcements(world, 1)[1].message(0, world.envs[1].now())
    world.brokers[1].unsubscribe("app", A)
    world.brokers[1].subscribe("app", B)
    world.run(3)
    world.forget()
    forge(world, 1, previous)
    world.run(2)
    assert not announcers(world)


def test_a_forgery_with_its_current_number_makes_a_host_announce_again():
    world = MeshWorld(2, (0, 1), subscribers={1: A})
    forge(world, 1, announcement_of(1, B, generation=generation_of(world, 1)))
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


@pytest.mark.extended
def test_all_filters_that_a_client_may_have_arrive_even_if_they_are_incompressible():
    rng = random.Random(1)
    world = MeshWorld(4, range(3))
    filters = subscribe(world, 2, [f"x = '{rng.randbytes(20).hex()}'" for _ in range(capacity.FILTERS_PER_CLIENT)])
    world.run(10)
    assert known(world, 2) == filters
    world.link(0, 3)  # a host that has missed the flood
    world.run(15)
    assert known(world, 2, at=3) == filters
    assert not world.of_kind("limit_reached")


@pytest.mark.parametrize("strategy", ["shortest_path", "adaptive"])
@pytest.mark.parametrize("config", [{}, {"secret": "emulated", "signatures": True}], ids=["plain", "signed"])
def test_a_filter_longer_than_a_datagram_arrives(strategy, config):
    rng = random.Random(1)
    world = MeshWorld(3, range(3), strategy=strategy, settle=5.0, **config)
    if strategy == "adaptive":
        leave_tree(world.brokers[0])
    for _ in range(2):
        values = {name: rng.randbytes(1000) for name in "abcd"}
        world.brokers[2].subscribe("app", Filter(Constraint(name, "=", [value]) for name, value in values.items()))
        world.run(5)
        world.brokers[0].publish("app", values | {"n": len(world.delivered[2])})
        world.run(1)
    assert world.delivered[2] == [0, 1]
    assert not world.broadcasters()


def test_one_changed_filter_among_many_sends_only_that_change():
    world = MeshWorld(3, range(3), settle=5.0)
    filters = subscribe(world, 2, topics(200))
    world.run(5)
    for old, new in zip(topics(2), topics(2, "hall"), strict=True):
        world.forget()
        world.brokers[2].unsubscribe("app", old)
        filters ^= {parse(old), *subscribe(world, 2, [new])}
        world.run(5)
        assert known(world, 2) == filters
        sent = [change.filter for _, message in world.sent(wire.HostFilters) for change in changes_of(message, 0.0)]
        assert sent == [parse(new)] * 2


def test_only_the_missed_changes_are_repaired():
    world = MeshWorld(2, (0, 1), settle=5.0)
    filters = subscribe(world, 1, topics(200))
    world.run(5)
    world.loss = 1.0
    filters |= subscribe(world, 1, [A])
    world.run(0.3)
    world.loss = 0.0
    world.forget()
    world.run(5)
    assert known(world, 1) == filters
    assert {len(changes_of(message, 0.0)) for _, message in world.sent(wire.HostFilters)} == {1}


@pytest.mark.extended
def test_slots_are_reused_over_many_cycles():
    world = MeshWorld(2, (0, 1))
    for cycle in range(30):
        filters = subscribe(world, 1, topics(10, cycle))
        world.run(1)
        assert known(world, 1) == filters
        for one in filters:
            world.brokers[1].unsubscribe("app", one)
        world.run(cycle % 2 * (host_filters.WITHDRAWAL_DELAY + 1))
    assert not known(world, 1)
    assert len(announcements(world, 0)[1].slots) == 10


def share_capacity(monkeypatch, filters):
    """Let all hosts together announce this many short filters."""
    monkeypatch.setattr(host_filters, "CAPACITY", filters * MIN_WEIGHT)
    monkeypatch.setattr(host_filters, "MAX_WEIGHT", 2 * filters * MIN_WEIGHT)


@pytest.mark.extended
def test_hosts_beyond_their_share_announce_wider_filters_and_settle(monkeypatch):
    share_capacity(monkeypatch, 60)
    world = MeshWorld(4, range(4))
    modest = subscribe(world, 1, topics(5))
    greedy = {host: subscribe(world, host, topics(100, host)) for host in (2, 3)}
    world.run(20)
    assert known(world, 1) == modest
    assert {(one["node"], one["name"]) for one in world.of_kind("limit_reached")} == {
        (host, "announced_filters") for host in greedy
    }
    for host, filters in greedy.items():
        announced = known(world, host)
        assert announced == known(world, host, at=host)
        assert 15 * MIN_WEIGHT < sum(map(weight_of, announced)) < 40 * MIN_WEIGHT
        assert all(any(covers(wide, one) for wide in announced) for one in filters)
        assert all(covers(parse(f"topic prefix 'site/{host}/0'"), wide) for wide in announced)
    world.forget()
    world.run(30)
    assert not announcers(world)


@pytest.mark.extended
def test_a_host_announces_its_own_filters_again_when_there_is_room(monkeypatch):
    share_capacity(monkeypatch, 60)
    world = MeshWorld(3, range(3))
    filters = subscribe(world, 1, topics(50))
    for _ in range(2):
        others = subscribe(world, 2, topics(50))
        world.run(10)
        assert known(world, 1) != filters
        for one in others:
            world.brokers[2].unsubscribe("app", one)
        world.run(10)
        assert known(world, 1) == filters


def test_forged_filters_beyond_the_capacity_are_ignored_and_events_are_flooded(monkeypatch):
    share_capacity(monkeypatch, 60)
    world = MeshWorld(2, (0, 1), subscribers={1: A})
    for batch in range(20):
        forge(world, 0, announcement_of(10 + batch, *topics(20)))
    assert sum(one.weight for one in announcements(world, 0).values()) <= host_filters.MAX_WEIGHT + 20 * MIN_WEIGHT
    world.publish(0)
    assert (world.hops(), world.delivered[1]) == ([(0, None)], [0])


def test_many_announcements_are_sent_in_several_datagrams():
    subscribers = {host: f"x = '{random.Random(host).randbytes(250).hex()}'" for host in range(1, 9)}
    world = MeshWorld(9, *clique(range(1, 9)), subscribers=subscribers)
    world.link(0, 1)
    while len(announcements(world, 0)) == 1:
        world.run(0.05)
    world.run(0.8)
    assert all(known(world, host) for host in subscribers)


def test_too_many_announcements_cause_floods_until_they_expire():
    world = MeshWorld(2, (0, 1))
    for host in range(10, 10 + 2 * MAX_HOSTS):
        forge(world, 0, announcement_of(host, B))
    assert len(announcements(world, 0)) == MAX_HOSTS
    world.publish(0, wait=70)
    world.publish(0)
    assert world.hops() == [(0, None)]


def random_filter(rng):
    number = rng.randrange(1000)
    equality = f"topic = 'site/{number}/{rng.randbytes(6).hex()}'"
    return rng.choice([equality, f"topic prefix 'site/{number}/'", f"x >= {number} and x < {number + 5}"])


@pytest.mark.seeds(0, extended=3, expensive=40)
def test_after_a_random_history_every_node_has_exactly_the_filters_of_every_host(seed):
    rng = random.Random(seed)
    hosts = range(6)
    world = MeshWorld(len(hosts), hosts, seed=seed, loss=rng.choice([0, 0.1, 0.3]), settle=3.0)
    filters = {host: set() for host in hosts}
    for action in rng.choices(["subscribe", "unsubscribe", "link", "unlink", "restart"], [8, 6, 3, 4, 2], k=50):
        host, other = rng.sample(hosts, 2)
        count = rng.choice([1, 1, 5, 150])
        if action == "subscribe":
            filters[host] |= subscribe(world, host, [random_filter(rng) for _ in range(count)])
        elif action == "unsubscribe":
            for one in rng.sample(sorted(filters[host], key=str), min(count, len(filters[host]))):
                world.brokers[host].unsubscribe("app", one)
                filters[host].remove(one)
        elif action == "restart":
            world.crash(host)
            world.run(0.2)
            world.boot(host)
            filters[host].clear()
        else:
            getattr(world, action)(host, other)
        world.run(rng.choice([0, 0.03, 0.6, 2.5]))
    world.loss = 0.0
    world.link(*rng.sample(hosts, len(hosts)))
    world.run(25)
    for at in hosts:
        assert {host: known(world, host, at) for host in hosts} == filters
        for number in rng.sample(range(1000), 20):
            attributes = {"topic": f"site/{number}/a", "x": number}
            event = Event(wire.Event(at, 1, 1, 0.0, 0, attributes, b""), 0.0)
            targets = [host for host in hosts if host != at and any(one.matches(attributes) for one in filters[host])]
            assert world.brokers[at].routing.host_filters.matching(event) == targets
    world.forget()
    world.run(10)
    assert not announcers(world)
