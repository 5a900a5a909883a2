"""Which of many hosts ever meet another."""

import numpy as np

from roamcast.mobility import Movement, Trajectory
from roamcast.mobility.movement import FEW_HOSTS


def test_among_many_hosts_a_brief_meeting_counts_and_an_absent_neighbor_does_not():
    paths = [Trajectory.fixed([1000.0 * host, 0.0]) for host in range(FEW_HOSTS)]
    paths.append(Trajectory.fixed([9.0, 0.0]))
    paths.append(Trajectory(np.array([37.0, 37.02]), np.array([[1000.0, -500.0], [1000.0, 500.0]])))
    paths.append(Trajectory(np.zeros(1), np.array([[2000.0, 1.0]]), np.array([[200.0, 300.0]])))
    movement = Movement(list(map(str, range(len(paths)))), paths, 100.0)
    assert np.flatnonzero(movement.met(10.0, 10**9)).tolist() == [0, 1, FEW_HOSTS, FEW_HOSTS + 1]
