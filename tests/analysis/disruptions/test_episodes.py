"""The time in which an episode had a radio path."""

import math

from roamcast.analysis.disruptions.episodes import Gap, covered, times_with_path


def gap(*path_changes, closed=math.inf):
    return Gap(0, None, None, [], list(path_changes), closed)


def seconds_with_path(gaps, end):
    return covered(times_with_path(gaps, end), 0, end)


def test_a_path_lasts_until_its_contact_its_gap_or_the_run_ends():
    assert seconds_with_path([gap(1, 2, 4, 8)], 100) == 5
    assert seconds_with_path([gap(1, 2, 4, closed=6)], 100) == 3
    assert seconds_with_path([gap(1, 2, 4)], 100) == 97


def test_the_paths_of_several_gaps_count_once():
    assert seconds_with_path([gap(1, 10), gap(2, 3, 4, 12), gap(20, 21)], 100) == 12


def test_only_the_time_between_two_limits_counts():
    assert covered([(1, 10), (2, 3), (8, 12), (20, 21)], 2.5, 11) == 8.5
