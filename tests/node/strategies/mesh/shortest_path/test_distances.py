"""The table of distances, and the choice of next hops from it."""

import pytest

from roamcast.node.strategies.mesh.shortest_path.distances import MAX_HOSTS, DistanceTable, select_branches


class Table(DistanceTable):
    """The table of node 0, with a clock."""

    def __init__(self):
        self.time = 100.0
        super().__init__(0, lambda: self.time)

    def hear(self, neighbor, distances, link_cost=1.0):
        """Add a neighbor's vector, given its distances (s) by host."""
        distances = {neighbor: 0} | distances
        self.received(neighbor, link_cost, tuple(distances), bytes(int(4 * value) for value in distances.values()))

    def beacon(self, after=1.0):
        self.time += after
        hosts, distances = self.for_beacon()
        return {host: distance / 4 for host, distance in zip(hosts, distances, strict=True)}


def test_a_distance_is_the_best_offer_plus_its_link_and_its_age():
    table = Table()
    table.hear(1, {9: 4, 0: 0}, link_cost=1.5)
    table.hear(2, {9: 2}, link_cost=3.0)
    table.hear(3, {9: 6})
    assert table.beacon(after=2.1) == {0: 0, 1: 3.75, 2: 5.25, 3: 3.25, 9: 7.25}


@pytest.mark.parametrize(("interval", "limit"), [(0.5, 4.0), (2.0, 8.0)])
def test_a_host_is_out_of_reach_after_four_beacon_intervals_without_news(interval, limit):
    table = Table()
    table.beacon(after=interval)
    table.hear(1, {9: 2})
    table.time += limit
    table.hear(2, {9: 3 + limit})  # an echo
    assert table.is_reachable(9)
    table.time += 0.1
    assert not table.is_reachable(9)
    assert not table.is_reachable(8)


def test_another_rounding_of_old_news_does_not_keep_a_host_within_reach():
    table = Table()
    table.hear(1, {9: 2})
    table.time += 4.1
    table.hear(2, {9: 6})
    assert not table.is_reachable(9)


def test_a_silent_host_is_forgotten_after_about_a_minute():
    table = Table()
    table.hear(1, {})
    assert table.beacon(after=62.5)[1] == 63.5
    assert 1 not in table.beacon(after=0.25)
    table.hear(2, {1: 63})
    assert 1 not in table.timestamps


def test_a_full_table_is_incomplete_until_some_time_after_hosts_have_gone():
    table = Table()
    table.hear(1, dict.fromkeys(range(2, MAX_HOSTS - 1), 40))
    assert table.is_complete()
    table.hear(1, dict.fromkeys(range(200, 300), 40))
    assert (table.is_complete(), len(table.timestamps)) == (False, MAX_HOSTS)
    states = [(table.beacon(), table.is_complete())[1] for _ in range(10)]
    assert states == [False] * 9 + [True]


@pytest.mark.parametrize(("distance", "beacons", "is_complete"), [(45, 9, True), (50, 2, True), (50, 3, False)])
def test_steady_news_from_a_very_far_host_shows_that_others_may_be_unknown(distance, beacons, is_complete):
    table = Table()
    for _ in range(beacons):
        table.hear(1, {9: distance})
        table.beacon()
    assert table.is_complete() == is_complete


def test_rare_beacons_make_the_table_incomplete():
    table = Table()
    table.beacon(after=4.5)
    assert table.is_complete()
    table.beacon(after=6.0)
    assert not table.is_complete()


def test_targets_share_a_hop_only_if_that_costs_little():
    table = Table()
    table.hear(1, {7: 2, 8: 2.5, 9: 2.75})
    table.hear(2, {7: 5, 8: 2, 9: 2})
    costs = {1: 1.0, 2: 1.0, 3: 1.0}
    assert select_branches(table, costs, [7, 8]) == ({1: [7, 8]}, [])
    assert select_branches(table, costs, [8]) == ({2: [8]}, [])
    assert select_branches(table, costs, [7, 9]) == ({1: [7], 2: [9]}, [])
    assert select_branches(table, {1: 1.0, 2: 3.0}, [9]) == ({1: [9]}, [])


def test_a_neighbor_that_is_no_nearer_is_no_next_hop():
    table = Table()
    table.hear(1, {9: 2})
    table.hear(2, {9: 3})
    assert select_branches(table, {2: 1.0}, [9, 8]) == ({}, [9, 8])
    assert select_branches(table, {1: 9.0, 2: 1.0}, [9]) == ({1: [9]}, [])


def test_a_vector_lists_only_the_hosts_for_which_it_has_a_distance():
    table = Table()
    table.received(1, 1.0, (1, 8, 9), bytes([0, 4]))
    assert [table.is_known_to(1, host) for host in (1, 8, 9)] == [True, True, False]
    assert not table.is_known_to(2, 8)
    assert table.beacon(after=1.0) == {0: 0, 1: 2, 8: 3}


def test_the_neighbor_that_serves_most_targets_goes_first_and_among_equals_the_nearer():
    table = Table()
    table.hear(1, {7: 2.5, 8: 2.25})
    table.hear(2, {7: 2, 8: 2})
    table.hear(3, {8: 2.5, 9: 2.5, 10: 2.5})
    costs = dict.fromkeys([1, 2, 3], 1.0)
    assert select_branches(table, costs, [7, 8]) == ({2: [7, 8]}, [])
    assert select_branches(table, costs, [7, 8, 9, 10, 11]) == ({3: [8, 9, 10], 2: [7]}, [11])
