"""The mean speed of a movement, and its place in the summary."""

from math import inf

import numpy as np
import pytest

from roamcast.mobility import LinkTable, Movement, Trajectory
from roamcast.mobility.contacts import CONTACT
from roamcast.mobility.geo import Origin


def path(*waypoints, presence=None):
    """Return a trajectory through waypoints (time, x, y) or (time, x, y, z)."""
    table = np.array(waypoints, float)
    return Trajectory(table[:, 0], table[:, 1:], presence)


def movement(*trajectories, duration=10.0, tail=0.0):
    return Movement([str(host) for host in range(len(trajectories))], trajectories, duration, tail=tail)


WALK = path((0, 0, 0), (10, 30, 40))  # 5 m/s
SPEEDS = {
    "one leg": (movement(WALK), 5),
    "a host that stands": (movement(WALK, Trajectory.fixed((0, 0))), 2.5),
    "a pause at the end": (movement(WALK, duration=20), 2.5),
    "heights": (movement(path((0, 0, 0, 0), (10, 30, 40, 99))), 5),
    "a start before 0": (movement(path((-10, 0, 0), (5, 30, 0), (10, 30, 0))), 1),
    "a leg beyond the end": (movement(path((0, 0, 0), (5, 0, 0), (20, 30, 0))), 1),
    "a tail": (movement(path((0, 0, 0), (6, 12, 0), (10, 13, 0)), tail=4), 2),
    "less than a second": (movement(WALK, duration=0.5), 5),
    "a late arrival": (movement(path((0, 900, 0), (6, 0, 0), (10, 8, 0), presence=[(6, inf)])), 2),
    "a jump at the arrival": (movement(path((6, 900, 0), (6, 0, 0), (10, 8, 0), presence=[(6, inf)])), 2),
    "an early departure": (movement(path((0, 0, 0), (4, 8, 0), (10, 900, 0), presence=[(-inf, 4)])), 2),
}


@pytest.mark.parametrize("given, speed", SPEEDS.values(), ids=SPEEDS)
def test_the_mean_speed_is_the_horizontal_distance_per_time_in_which_hosts_exist(given, speed):
    assert given.mean_speed() == pytest.approx(speed)


def test_there_is_no_mean_speed_without_positions_time_or_hosts():
    contacts = np.array([(0, 1, 0.0, 5.0)], dtype=CONTACT)
    assert Movement.of_contacts(["a", "b"], contacts, 10.0).mean_speed() is None
    assert movement(WALK, duration=0).mean_speed() is None
    assert movement(path((0, 0, 0), presence=[(20, 30)])).mean_speed() is None


def test_the_summary_gives_the_mean_speed_on_request_and_the_time_that_it_covers():
    assert movement(WALK).summary(with_speed=False) == "1 host, 10 s, 30 x 40 m"
    assert movement(WALK).summary() == "1 host, 10 s, 30 x 40 m, mean speed 5 m/s"
    assert movement(WALK, tail=4).summary() == "1 host, 6 s, 30 x 40 m, mean speed 5 m/s"


def test_a_window_and_the_first_hosts_keep_the_origin_and_their_part_of_the_link_table():
    table = LinkTable([(6, 1, 0, 0.5, np.nan), (1, 0, 2, 0.25, np.nan)])
    whole = movement(WALK, WALK, WALK).replace(origin=Origin(50, 7), link_table=table)
    part = whole.first(2).window(4, 5)
    assert (part.names, part.origin, part.duration) == (["0", "1"], (50, 7), 5)
    assert part.link_table.rows[["time", "sender", "receiver", "ratio"]].tolist() == [(2, 1, 0, 0.5)]


def test_a_part_of_a_contact_trace_has_the_contacts_of_its_hosts_and_its_time():
    contacts = np.array([(1, 0, 1, 6), (0, 1, 8, 30), (1, 2, 5, 7), (0, 1, 40, 50)], dtype=CONTACT)
    whole = Movement.of_contacts("abc", contacts, 60)
    assert whole.first(2).window(4, 9).links.tolist() == [(0, 1, 0, 2), (0, 1, 4, 9)]
    assert whole.summary() == "3 hosts, 60 s, 4 contacts"


def test_a_link_table_is_a_graph_only_if_it_never_changes():
    def of(*rows):
        return Movement.of_link_table("ab", LinkTable([(time, 0, 1, ratio, np.nan) for time, ratio in rows]), 9)

    assert of((0, 0.5)).is_graph
    assert not of((0, 0.5), (4, 0.9)).is_graph
    assert of((0, 0.5)).summary() == "2 hosts, 1 directed link with delivery ratio 0.5"
