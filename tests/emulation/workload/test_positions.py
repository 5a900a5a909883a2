"""The positions that a moving host's node is given."""

from types import SimpleNamespace

from roamcast.emulation.scheduler import Clock
from roamcast.emulation.workload.positions import STEP, PositionSource
from roamcast.mobility import Trajectory


def fixes(times, xs, end=100.0, up_from=0.0):
    """Return the time and x of each position of a node that moves along the x axis."""
    clock = Clock()
    locator = SimpleNamespace(point=None)
    given = []

    def set_position(position):
        locator.point = position.x, position.y
        given.append((round(clock.now(), 6), position.x))

    node = SimpleNamespace(clients=SimpleNamespace(locator=locator), set_position=set_position)
    trajectory = Trajectory(times, [(x, 7.0) for x in xs])
    PositionSource(clock, trajectory, end, lambda: node if clock.now() >= up_from else None)
    clock.run(200.0)
    return given


def test_a_node_gets_a_position_after_each_step_and_at_each_waypoint_but_not_while_it_stands():
    given = fixes([0, 10, 35, 60], [0, 0, 2.5 * STEP, 2.5 * STEP])
    assert given == [(0, 0), (20, STEP), (30, 2 * STEP), (35, 2.5 * STEP)]


def test_positions_go_on_after_an_outage_and_end_with_the_run():
    assert [t for t, _ in fixes([0, 100], [0, 10 * STEP], end=45, up_from=15)] == [20, 30, 40]
