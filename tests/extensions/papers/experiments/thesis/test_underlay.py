"""The generator of underlays: its graphs, the laws that they follow, and the delays between brokers."""

import math

import numpy as np
import pytest
from scipy.sparse.csgraph import floyd_warshall

from roamcast.extensions.papers.experiments.thesis import underlay


def test_the_thesis_underlay_has_two_links_per_node_on_both_levels():
    found = underlay.generate(np.random.default_rng(1))
    domains = found.links // 100
    across = domains[:, 0] != domains[:, 1]
    assert found.places.shape == (10_000, 2)
    assert 0 <= found.places.min()
    assert found.places.max() < 1000
    assert np.bincount(domains[~across, 0]).tolist() == [200] * 100
    assert len({frozenset(pair) for pair in domains[across].tolist()}) == across.sum() == 200
    assert len({(a, b) for a, b in np.sort(found.links).tolist() if a != b}) == 20_200
    assert np.bincount(found.links.ravel()).min() == 2


@pytest.mark.parametrize("domains, routers", [(3, 3), (4, 9), (12, 5)])
def test_distances_are_those_of_the_shortest_paths(domains, routers):
    for seed in range(5):
        found = underlay.generate(np.random.default_rng(seed), domains, routers)
        direct = np.zeros((domains * routers,) * 2)
        for a, b in found.links:
            direct[a, b] = direct[b, a] = math.dist(found.places[a], found.places[b])
        chosen = np.arange(domains * routers)[::-2]
        expected = floyd_warshall(direct)[np.ix_(chosen, chosen)]
        assert np.isfinite(expected).all(), seed
        assert found.distances(chosen) == pytest.approx(expected), seed


def test_a_near_node_is_preferred_by_waxmans_law():
    places = np.array([[0.0, 0], [500, 0], [900, 0], [100, 0]])
    chance = np.random.default_rng(1)
    first = [next(b for a, b in underlay._waxman(chance, places) if a == 3) for _ in range(3000)]
    weights = np.exp(-np.array([100, 400, 800]) / (0.2 * 1000 * math.sqrt(2)))
    assert np.bincount(first) / 3000 == pytest.approx(weights / weights.sum(), abs=0.03)


def test_the_nodes_in_a_square_follow_paretos_law():
    chance = np.random.default_rng(1)
    first = np.array([(underlay._place(chance, 100) < 100).all(axis=1).sum() for _ in range(2000)])
    assert [(first >= k).mean() for k in (1, 2, 5, 20)] == pytest.approx([1, 1 / 2, 1 / 5, 1 / 20], abs=0.03)


def test_delays_between_brokers_form_a_metric_and_depend_on_the_seed():
    delays = underlay.between_brokers(7, 30, 0.1, 6, 5)
    assert delays.max() == 0.1
    assert (delays == delays.T).all()
    assert ((delays == 0) == np.eye(30)).all()
    assert (delays[:, None, :] <= delays[:, :, None] + delays[None] + 1e-12).all()
    assert (delays == underlay.between_brokers(7, 30, 0.1, 6, 5)).all()
    assert (delays != underlay.between_brokers(8, 30, 0.1, 6, 5)).any()
