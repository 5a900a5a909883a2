"""An ended subscription is owed the events up to its end, and no later ones."""

import pytest

from roamcast.node.core.routing.local_clients import RequestError
from roamcast.node.filters import parse
from roamcast.node.layers.durable import claims
from roamcast.node.layers.durable.participant import HEARTBEAT_INTERVAL
from roamcast.node.layers.durable.program import Claim
from tests.node.support.recovery.durable_world import READER, chain

OLD, WIDER, OTHER = "n > 30", "n > 25", "n < 0"
CATCH_UP_TIME = 2 * HEARTBEAT_INTERVAL


def parted(has_met=True, hosts=2):
    """Return a world, and the program of host 1, which has subscribed to OLD and is out of host 0's range."""
    world = chain(hosts)
    program = world.subscribe(1, OLD)
    world.run(2)
    if has_met:
        world.publish(n=40)
        world.run(4)
        assert program.events.pop()
    world.unlink(0, 1)
    world.run(10)
    return world, program


def publish_some(world, host=0):
    events = [world.publish(host, n=40) for _ in range(20)]
    world.run(3)
    return events


def meet(world):
    world.link(0, 1)
    world.run(CATCH_UP_TIME)


@pytest.mark.extended_after(4)
@pytest.mark.parametrize("has_met", [True, False])
@pytest.mark.parametrize("successor", [WIDER, OTHER, None])
@pytest.mark.parametrize("restarts", [False, True])
def test_the_events_up_to_the_end_arrive_and_later_ones_only_for_another_filter(successor, has_met, restarts):
    world, program = parted(has_met)
    before = publish_some(world)
    if successor is not None:
        program.subscribe(successor)
    program.unsubscribe(OLD, keeps_claim=True)
    world.run(3)
    after = publish_some(world)
    if restarts:
        world.crash(1)
        world.boot(1)
    meet(world)
    assert (program.ids, program.gaps) == (before + after * (successor == WIDER), [])


def test_no_event_arrives_from_between_two_periods_of_one_filter():
    world, program = parted()
    expected = []
    for _ in range(2):
        expected += publish_some(world)
        program.unsubscribe(OLD, keeps_claim=True)
        world.run(3)
        publish_some(world)
        program.subscribe(OLD)
        world.run(3)
    meet(world)
    assert program.ids == expected


def test_the_time_for_which_a_publisher_was_off_does_not_move_its_events_past_the_end():
    world, program = parted()
    before = publish_some(world)
    program.unsubscribe(OLD, keeps_claim=True)
    world.crash(0)
    world.run(100)
    world.power_on(0)
    meet(world)
    assert program.ids == before


def test_a_settled_claim_stays_settled_after_a_reboot():
    world, program = parted()
    program.subscribe(OTHER)
    program.unsubscribe(OLD, keeps_claim=True)
    meet(world)
    world.crash(1)
    publish_some(world)
    world.power_on(1)
    world.run(CATCH_UP_TIME)
    assert program.ids == []


def test_a_claim_that_is_open_at_an_absent_publisher_costs_the_others_one_fetch():
    world, program = parted(hosts=3)
    world.publish(2, n=0)
    program.subscribe(OTHER)
    program.unsubscribe(OLD, keeps_claim=True)
    world.run(4 * HEARTBEAT_INTERVAL)
    replies = world.sent()["LOG_REPLY"]
    publish_some(world, host=2)
    wanted = world.publish(2, n=-1)
    world.run(CATCH_UP_TIME)
    assert (program.ids, world.sent()["LOG_REPLY"]) == ([wanted], replies)


def test_a_local_event_from_just_after_the_end_does_not_arrive():
    world, program = parted()
    before = world.publish(1, n=40)
    program.unsubscribe(OLD, keeps_claim=True)
    world.publish(1, n=40)
    world.run(3)
    assert program.ids == [before]


@pytest.mark.parametrize(("further", "is_forfeited"), [(1, False), (2, True)])
def test_a_forfeited_claim_brings_a_notice(monkeypatch, further, is_forfeited):
    monkeypatch.setattr(claims, "MAX_CLAIMS", 2)
    world, program = parted()
    before = publish_some(world)
    program.unsubscribe(OLD, keeps_claim=True)
    for n in range(further):
        program.subscribe(f"n = {n}")
        program.unsubscribe(f"n = {n}", keeps_claim=True)
    meet(world)
    assert program.ids == ([] if is_forfeited else before)
    assert [world.reasons(program, event) for event in before] == [{"unsubscribed"} if is_forfeited else set()] * 20


def test_a_claim_out_of_order_is_refused():
    world, _ = parted()
    world.brokers[1].claim(READER, parse(OTHER), Claim(5, 0.0, 1.0))
    with pytest.raises(RequestError, match="number: found 5"):
        world.brokers[1].claim(READER, OTHER, Claim(5, 0.0, 1.0))
