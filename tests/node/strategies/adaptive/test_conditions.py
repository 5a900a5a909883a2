"""When nodes leave the tree, by their own measurements."""

from itertools import combinations, cycle, islice

import pytest

from roamcast.node.core.link.channel_load import SATURATION
from roamcast.node.strategies.adaptive.mode import COSTLY_LOAD, MAX_EVIDENCE
from tests.node.support.radio_world import RadioWorld
from tests.node.support.strategies.adaptive_world import AdaptiveChain


def cell(hosts, **config):
    network = AdaptiveChain(hosts, **config)
    for pair in combinations(range(hosts), 2):
        network.link(*pair)
    network.run(15)
    return network


def causes(network):
    return {change["cause"] for change in network.of_kind("mode_changed")}


def run_with_load(network, seconds):
    """Let host 0 publish two events per second."""
    for _ in range(round(2 * seconds)):
        network.publish(0, size=3000)
        network.run(0.5)


@pytest.mark.extended
@pytest.mark.parametrize(("hosts", "loss", "mode"), [(7, 0.04, "t"), (7, 0.15, "b"), (2, 0.15, "t")])
def test_lost_beacons_end_the_tree_unless_they_are_rare_or_the_network_is_tiny(hosts, loss, mode):
    network = cell(hosts)
    network.loss = loss
    network.run(75)
    assert network.modes() == mode * hosts
    assert causes(network) == ({"losses"} if mode == "b" else set())


@pytest.mark.extended
def test_the_tree_does_not_return_when_the_loss_ends():
    network = cell(7)
    for loss, seconds in [(0.3, 35), (0.0, 120)]:
        network.loss = loss
        network.run(seconds)
        assert network.modes() == "b" * 7
    assert len(network.of_kind("mode_changed")) == 7


@pytest.mark.extended
def test_losses_under_load_count_as_collisions():
    network = cell(7, base_rate=4e5, data_rate=1e5)
    for step in range(120):
        network.loss = 0.15 if step > 40 else 0.0
        network.publish(0, size=400)
        network.run(0.25)
    assert not network.of_kind("mode_changed")


@pytest.mark.extended_after(1)
@pytest.mark.parametrize(("links", "expected"), [(6, {"breaks"}), (1, set())])
def test_links_that_keep_breaking_end_the_tree_unless_they_are_few(links, expected):
    network = cell(7)
    pairs = cycle(combinations(range(7), 2))
    for _ in range(3 + round(MAX_EVIDENCE / 4)):
        broken = list(islice(pairs, 0, 2 * links, 2))
        for pair in broken:
            network.unlink(*pair)
        network.run(6)
        for pair in broken:
            network.link(*pair)
    assert causes(network) == expected


@pytest.mark.expensive_after(2)
@pytest.mark.extended
@pytest.mark.parametrize(
    ("has_breaks", "is_loaded", "expected"), [(True, True, {"breaks"}), (True, False, set()), (False, True, set())]
)
def test_the_breaks_among_walkers_end_only_a_loaded_tree(has_breaks, is_loaded, expected):
    network = cell(7, base_rate=1e6, data_rate=1e6)
    for pair in list(combinations(range(7), 2))[::3]:  # one in ten seconds, which is a third of the limit
        if has_breaks:
            network.unlink(*pair)
        for _ in range(20):
            if is_loaded:
                network.publish(0, size=3000)
            network.run(0.5)
        network.link(*pair)
    assert causes(network) == expected


@pytest.mark.extended_after(2)
@pytest.mark.parametrize("uptime", [2.0, 20.0])
@pytest.mark.parametrize("victim", [0, 1], ids=["leader", "member"])
@pytest.mark.parametrize("hosts", [3, 5, 8])
def test_one_crash_does_not_end_the_tree(hosts, victim, uptime):
    network = RadioWorld(hosts)
    for pair in combinations(range(hosts), 2):
        network.link(*pair)
    network.run(uptime)
    network.crash(victim)
    network.run(30)
    assert network.of_kind("neighbor_down")
    assert not causes(network)


@pytest.mark.extended
def test_one_host_that_crashes_again_and_again_does_not_end_the_tree():
    network = cell(5)
    for _ in range(5):
        network.crash(4)
        network.run(5)
        network.boot(4)
        network.run(5)
    assert not causes(network)


@pytest.mark.extended
def test_one_crash_does_not_end_a_loaded_tree():
    network = cell(7, base_rate=1e6, data_rate=1e6)
    run_with_load(network, 10)
    assert COSTLY_LOAD < network.brokers[0].load.neighborhood().total() < SATURATION
    network.crash(6)
    run_with_load(network, 30)
    assert not causes(network)


@pytest.mark.parametrize(("seconds", "expected"), [(0.5, set()), (10 + MAX_EVIDENCE, {"load"})])
def test_a_tree_that_saturates_the_channel_ends_unless_that_is_a_burst(seconds, expected):
    network = cell(3, base_rate=1e5, data_rate=1e5)
    for _ in range(round(4 * seconds)):
        for host in range(3):
            network.publish(host, size=900)
        network.run(0.25)
    network.run(15)
    assert causes(network) == expected
