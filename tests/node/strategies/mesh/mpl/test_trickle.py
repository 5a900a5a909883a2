"""Trickle's intervals and suppression (RFC 6206, section 4.2)."""

from roamcast.node.strategies.mesh.mpl.trickle import Trickle


def transmissions(trickle, beacons):
    return [beacon for beacon in range(1, beacons + 1) if trickle.tick()]


def test_the_interval_doubles_up_to_its_maximum_and_restarts_after_a_reset():
    trickle = Trickle(redundancy=2, max_interval=4)
    assert transmissions(trickle, 16) == [1, 3, 7, 11, 15]
    trickle.reset()
    assert transmissions(trickle, 3) == [1, 3]


def test_enough_consistent_neighbors_suppress_one_transmission():
    trickle = Trickle(redundancy=2, max_interval=1)
    trickle.heard_consistent()
    assert trickle.tick()
    trickle.heard_consistent()
    trickle.heard_consistent()
    trickle.reset()  # does nothing in the shortest interval
    assert transmissions(trickle, 2) == [2]


def test_a_reset_forgets_the_neighbors_of_a_long_interval():
    trickle = Trickle(redundancy=1, max_interval=4)
    transmissions(trickle, 4)
    trickle.heard_consistent()
    trickle.reset()
    assert trickle.tick()
