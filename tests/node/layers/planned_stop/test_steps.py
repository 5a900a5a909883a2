"""A planned stop in the simulator, with the default settings but without backfill."""

import pytest

from roamcast.node.host.control.status import mode_of
from roamcast.node.layers.planned_stop.steps import DEADLINE
from tests.node.support.stop_world import StopWorld, grid, ring
from tests.node.support.strategies.adaptive_world import leave_tree


def check_drain(world, stops=1):
    assert world.received == world.expected  # once each, and in order
    assert [(stop["links"], stop["timed_out"]) for stop in world.records["planned_stop"]] == [(0, False)] * stops
    assert len(world.records["node_stopped"]) == stops
    assert len({tree.leader for tree in world.trees().values()}) == 1


@pytest.mark.extended
@pytest.mark.expensive_after(2)
@pytest.mark.parametrize(("side", "seed"), [(3, 1), *((5, seed) for seed in range(5))])
def test_stopping_an_inner_broker_of_a_grid_loses_no_event(side, seed):
    world = StopWorld(grid(side), seed)
    world.stop_under_traffic(world.random.choice(world.inner_hosts()))
    check_drain(world)
    assert world.records["exchange_started"]


@pytest.mark.expensive_after(1)
@pytest.mark.extended
@pytest.mark.parametrize("positions", [grid(4), grid(5, spacing=10), ring(24)], ids=["grid", "cell", "ring"])
def test_stopping_the_leader_loses_no_event(positions):
    world = StopWorld(positions)
    leader = world.trees()[1].leader
    assert leader in world.inner_hosts()
    world.stop_under_traffic(leader)
    check_drain(world)


@pytest.mark.extended
def test_a_cycle_that_is_longer_than_the_gap_between_heights_waits_for_the_next_beacon():
    positions = ring(24)
    world = StopWorld([(positions[0][0] + 90, 0), *positions])  # the leader hangs on host 1 of the ring
    world.sim.stop(1)
    world.run(DEADLINE)
    outcomes = [record["outcome"] for record in world.records["exchange_ended"] if record["initiator"]]
    assert (outcomes[0], outcomes[-1]) == ("refused", "done")


@pytest.mark.extended
def test_a_parent_and_its_child_can_stop_together():
    world = StopWorld(grid(5))
    world.stop_under_traffic(12, world.trees()[12].parent)
    check_drain(world, stops=2)


@pytest.mark.extended
def test_all_brokers_can_stop_together():
    world = StopWorld(grid(4))
    for host in world.hosts:
        world.sim.stop(host)
    world.run(DEADLINE)
    assert not world.trees()


@pytest.mark.parametrize("mode", ["tree", "broadcast"])
def test_the_last_events_of_the_stopping_broker_arrive(mode):
    world = StopWorld(grid(2))
    if mode == "broadcast":
        leave_tree(world.sim.brokers[0])
        world.run(4)
    assert mode_of(world.sim.brokers[3].routing) == mode
    for _ in range(10):
        world.publish(3, 0)
    world.sim.stop(3)
    world.run(DEADLINE)
    assert world.lost() == 0
    assert 3 not in world.trees()


def test_a_cut_vertex_gives_up_before_the_deadline():
    world = StopWorld([(0, 0), (90, 0), (180, 0)])
    world.sim.stop(1)
    world.run(DEADLINE)
    assert [(stop["links"], stop["timed_out"]) for stop in world.records["planned_stop"]] == [(1, False)]


def test_a_broker_whose_child_never_answers_stops_at_the_deadline():
    world = StopWorld([(0, 0), (90, 0), (180, 0)])
    world.sim.brokers[2].core.link_filters.append(lambda link, message: message.name == "REPARENT")
    world.sim.stop(1)
    world.run(DEADLINE)
    assert [stop["timed_out"] for stop in world.records["planned_stop"]] == [True]


def test_a_start_cuts_the_drain_short():
    world = StopWorld(grid(2))
    host = world.inner_hosts()[0]
    world.sim.stop(host)
    world.sim.start(host)
    world.run(DEADLINE + 1)
    assert [record["epoch"] for record in world.records["node_stopped"]] == [1]
    assert world.trees()[host].links


def test_with_the_published_preset_a_broker_stops_at_once():
    world = StopWorld(grid(2), preset="published")
    world.sim.stop(world.inner_hosts()[0])
    assert world.records["node_stopped"]
    assert not world.records["planned_stop"]
