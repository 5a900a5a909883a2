"""Beacons keep to their share of the channel, and neighbors follow the announced interval."""

import pytest

from roamcast.node import wire
from roamcast.node.config import NodeConfig
from roamcast.node.core.link.airtime import broadcast_cost
from roamcast.node.core.link.discovery.beacon_backoff import BEACON_SHARE, BeaconBackoff
from tests.node.support.lossy_air import Air, Host
from tests.node.support.radio_world import RadioWorld, chain


def cell(air: Air, *nodes: int, idle: bool = False, **config) -> list[Host]:
    hosts = [Host(air, node, hello_interval=0.5, **config) for node in nodes]
    for host in hosts:
        host.is_idle = idle
        host.neighbors.start()
    return hosts


def interval(host: Host) -> float:
    return host.sent[-1][0] - host.sent[-2][0]


@pytest.mark.parametrize(("count", "rate"), [(4, 5e4), (12, 5e4), pytest.param(50, 1e6, marks=pytest.mark.expensive)])
def test_beacons_keep_to_their_share_and_nobody_is_suspected(count, rate):
    air = Air()
    hosts = cell(air, *range(count), base_rate=rate)
    air.run(60.0)
    sizes = [wire.encoded_size(messages[0]) for host in hosts for time, _, messages in host.sent if time > 20]
    share = sum(broadcast_cost(wire.overhead() + size, rate) for size in sizes) / 40
    assert BEACON_SHARE / 2 < share < BEACON_SHARE
    for host in hosts:
        assert [change[1] for change in host.changes] == ["up"] * (count - 1)
        assert not host.suspicions


@pytest.mark.parametrize("config", [{"beacon_backoff": False}, {"tree": "colored"}, {"tree": "fixed"}], ids=str)
def test_some_settings_keep_the_interval(config):
    air = Air()
    first, _ = cell(air, 1, 2, idle=True, base_rate=1e4, **config)
    air.run(20.0)
    assert interval(first) == pytest.approx(0.5, rel=0.1)


@pytest.mark.parametrize(("neighbors", "seconds"), [(8, 1.0), (9, 1.5), (12, 2.0), (16, 2.0)])
def test_an_idle_node_waits_longer_among_many_neighbors(neighbors, seconds):
    air = Air()
    first, *_ = cell(air, *range(1, neighbors + 2), idle=True)
    air.run(30)
    assert interval(first) == pytest.approx(seconds, rel=0.1)


def test_only_an_idle_node_doubles_its_interval():
    air = Air()
    (idle,) = cell(air, 1, idle=True)
    (busy,) = cell(air, 2)
    air.run(50.0)
    assert [interval(idle), interval(busy)] == pytest.approx([1.0, 0.5], rel=0.1)
    (newcomer,) = cell(air, 3)
    air.run(54.5)
    assert 1 in newcomer.two_way()


@pytest.mark.parametrize("seed", range(5))
def test_lost_announcements_take_no_neighbor_down(seed):
    air = Air(seed, loss=0.3)
    hosts = cell(air, 1, 2, 3, idle=True)
    air.run(100.0)
    for host in hosts:
        assert interval(host) > 0.8
        assert [change[1] for change in host.changes] == ["up", "up"]


@pytest.mark.parametrize("needed_at", [50.0, 50.5, 51.0, 51.5])
def test_a_break_is_noticed_quickly_once_the_link_is_needed(needed_at):
    air = Air()
    observer, leaver = cell(air, 1, 2, idle=True)
    air.run(needed_at)
    leaver.is_idle = False
    air.run(needed_at + 0.6)
    leaver.neighbors.stop()
    air.run(needed_at + 1.25)
    assert observer.suspicions


@pytest.mark.parametrize(
    ("config", "alone"),
    [({}, 0.5), ({"carry": "epidemic"}, 4.0), ({"carry": "epidemic", "beacon_backoff": False}, 0.5)],
    ids=str,
)
def test_an_isolated_carrier_backs_off_until_it_hears_a_node(config, alone):
    air = Air()
    (host,) = cell(air, 1, **config)
    air.run(30.0)
    assert interval(host) == pytest.approx(alone, rel=0.1)
    (newcomer,) = cell(air, 2)
    air.run(32.0)
    assert 1 in newcomer.two_way()
    air.run(50.0)
    assert interval(host) == pytest.approx(0.5, rel=0.1)
    newcomer.running = False
    air.run(70.0)
    assert interval(host) == pytest.approx(alone, rel=0.1)


def test_four_beacons_announce_each_doubling_of_the_interval_and_a_shorter_one_applies_at_once():
    backoff = BeaconBackoff(NodeConfig())
    announced = {}
    for tick in range(1, 18):
        if backoff.tick(idle=tick < 17):
            announced[tick] = backoff.factor
            backoff.sent(10, neighbors=12)
    assert announced == {1: 2, 2: 2, 3: 2, 4: 2, 6: 4, 8: 4, 10: 4, 12: 4, 16: 4, 17: 1}


@pytest.mark.parametrize(("neighbors", "factor"), [(21, 2), (22, 3)])
def test_the_budget_counts_the_node_itself_and_a_quarter_of_one_long_beacon(neighbors, factor):
    backoff = BeaconBackoff(NodeConfig(base_rate=1e6))
    backoff.sent(500, neighbors)  # 5.2 ms after 1.2 ms average 2.2 ms, of 25 ms per interval
    assert backoff.budget_factor == factor


@pytest.mark.parametrize(("hello_interval", "factor"), [(0.1, 8), (1.0, 4), (1.5, 2), (9.0, 1)])
def test_a_backoff_ends_at_eight_intervals_or_four_seconds(hello_interval, factor):
    backoff = BeaconBackoff(NodeConfig(hello_interval=hello_interval, base_rate=1e4))
    backoff.sent(1000, neighbors=200)
    assert backoff.budget_factor == factor


def ticks_until_the_mode_changes(backoff, neighbors):
    was_sparse = backoff.sparse
    backoff.sent(10, neighbors)
    for tick in range(1, 100):
        backoff.tick(idle=False)
        if backoff.sparse != was_sparse:
            return tick
    return None


def test_sparse_mode_begins_after_eight_seconds_alone_and_ends_after_two_minutes_of_contact_each_time():
    backoff = BeaconBackoff(NodeConfig(carry="epidemic"))
    ticks = [ticks_until_the_mode_changes(backoff, neighbors) for neighbors in (0, 1, 0, 1)]
    assert ticks == [8 / 0.5 + 1, 120 / 4 + 1] * 2


def test_brief_contacts_do_not_add_up():
    backoff = BeaconBackoff(NodeConfig(carry="epidemic"))
    ticks_until_the_mode_changes(backoff, 0)
    for neighbors in ([1] * 20 + [0]) * 3:
        backoff.sent(10, neighbors)
        assert (backoff.tick(idle=False), backoff.sparse) == (True, True)


@pytest.mark.parametrize(
    ("config", "is_ended", "stays"),
    [
        ({"carry": "epidemic"}, False, True),
        ({"carry": "epidemic"}, True, False),
        ({"carry": "epidemic", "strategy": "flood"}, False, False),
        ({"carry": "spray_and_wait"}, False, False),
    ],
)
def test_only_an_epidemic_carrier_with_a_tree_stays_sparse_after_a_few_quick_beacons(config, is_ended, stays):
    backoff = BeaconBackoff(NodeConfig(**config, hello_up=2))
    assert ticks_until_the_mode_changes(backoff, 0)
    backoff.wake(is_ended)
    steps = [backoff.step for _ in range(4) if backoff.tick(idle=False)]
    assert (backoff.sparse, steps) == (stays, [1, 1, 8, 8] if stays else [1] * 4)


def test_a_sender_is_sparse_only_with_the_longest_interval_few_neighbors_and_no_parent():
    hello = wire.Hello(1, 4000, (), 4, 7, 0, False, ())
    changes = [{}, {"interval": 3999}, {"heard_count": 5}, {"depth": 1}]
    backoff = BeaconBackoff(NodeConfig(carry="epidemic"))
    assert [backoff.sender_is_sparse(hello._replace(**one)) for one in changes] == [True, False, False, False]


def announced(world: RadioWorld, *links: tuple[int, int]) -> list[float]:
    """Return the beacon interval of each link's first host, as the second knows it."""
    return [world.brokers[receiver].neighbors.beacon_interval(sender) for sender, receiver in links]


def test_only_a_leaf_backs_off_and_only_while_its_neighborhood_is_steady():
    world = RadioWorld(4)
    world.link(0, 1, 2)
    world.run(28)
    hosts = [(0, 1), (1, 2), (2, 1)]
    assert announced(world, *hosts) == [0.5] * 3
    world.run(10)
    is_leaf = [host != 1 and world.brokers[host].tree.parent is not None for host in range(3)]
    steady = [1.0 if one else 0.5 for one in is_leaf]
    leaf = is_leaf.index(True)
    for _ in range(2):
        assert announced(world, *hosts) == steady
        world.link(3, leaf)
        world.run(1.2)
        assert announced(world, (leaf, 1)) == [0.5]
        world.unlink(3, leaf)
        world.run(28)
        assert announced(world, (leaf, 1)) == [0.5]
        world.run(15)


@pytest.mark.parametrize("config", [{"beacon_backoff": False}, {"preset": "published"}, {"carry": "epidemic"}], ids=str)
def test_some_settings_keep_the_interval_of_a_steady_leaf(config):
    world = chain(3, settle=60, **config)
    assert announced(world, (0, 1), (1, 2), (2, 1)) == [0.5] * 3
