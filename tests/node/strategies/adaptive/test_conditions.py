"""When nodes leave the tree and return, by their own measurements."""

from itertools import combinations

import pytest

from tests.node.support.strategies.adaptive_world import AdaptiveChain


def cell(hosts, **config):
    network = AdaptiveChain(hosts, **config)
    for pair in combinations(range(hosts), 2):
        network.link(*pair)
    network.run(15)
    return network


def causes(network):
    changes = network.of_kind("mode_changed")
    return {change["cause"] for change in changes if change["mode"] == "broadcast"} - {"neighbor"}


@pytest.mark.parametrize(("hosts", "loss", "mode"), [(7, 0.04, "t"), (7, 0.15, "b"), (2, 0.15, "t")])
def test_lost_beacons_end_the_tree_unless_they_are_rare_or_the_network_is_tiny(hosts, loss, mode):
    network = cell(hosts)
    network.loss = loss
    network.run(25)
    assert network.modes() == mode * hosts
    assert causes(network) == ({"losses"} if mode == "b" else set())


@pytest.mark.extended
def test_the_tree_returns_only_when_the_loss_is_well_below_the_limit():
    network = cell(7)
    for loss, seconds, mode in [(0.3, 15, "b"), (0.07, 60, "b"), (0.0, 40, "t")]:
        network.loss = loss
        network.run(seconds)
        assert network.modes() == mode * 7, loss


@pytest.mark.extended
def test_losses_under_load_count_as_collisions():
    network = cell(7, base_rate=4e5, data_rate=1e5)
    for step in range(120):
        network.loss = 0.15 if step > 40 else 0.0
        network.publish(0, size=400)
        network.run(0.25)
    assert not network.of_kind("mode_changed")


@pytest.mark.parametrize(("interval", "expected"), [(1.0, {"breaks"}), (20.0, set())])
def test_links_that_break_often_end_the_tree(interval, expected):
    network = cell(7)
    for pair in list(combinations(range(7), 2))[::2][: int(20 / interval)]:
        network.unlink(*pair)
        network.run(interval)
    assert causes(network) == expected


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
