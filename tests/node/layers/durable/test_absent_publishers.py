"""Publishers that never return, or that run only for moments."""

from functools import partial
from unittest.mock import patch

import pytest

from roamcast.node.layers.durable.chain_table import ChainTable
from roamcast.node.layers.durable.participant import HEARTBEAT_INTERVAL, LINGER
from roamcast.node.layers.durable.program import Gap
from roamcast.node.layers.durable.scheduler import FetchScheduler
from roamcast.node.layers.durable.stream import MAX_WAIT
from roamcast.node.roaming_node import STOP_DEADLINE, STOP_POLL_INTERVAL
from tests.node.support.recovery.durable_world import READER, DurableWorld, chain, publish_unrouted, subscribed_chain
from tests.node.support.recovery.lone_subscriber import ASKING_TIME, log_request


def lags(world, host=1):
    return world.brokers[host].durable.lags()[READER]


@pytest.mark.parametrize("absence", ["paused", "ended"])
def test_events_that_only_a_heartbeat_has_shown_are_reported_once(absence):
    world, program = subscribed_chain(2, backfill_window=0.0)
    if absence == "paused":
        world.brokers[1].durable.subscriber(READER).grant(-(1 << 30))
    else:
        program.kill()
    lost = [publish_unrouted(world) for _ in range(3)]
    world.run(HEARTBEAT_INTERVAL + 1)
    world.crash(0)
    world.run(MAX_WAIT)
    if absence == "paused":
        world.brokers[1].grant(READER, 1 << 30)
    else:
        program.start()
    world.run(MAX_WAIT - 5)
    [(publisher, events, last_heard)] = lags(world)
    assert (publisher, events, program.gaps) == (0, 3, [])
    assert 0 <= last_heard - (2 * MAX_WAIT - 5) <= HEARTBEAT_INTERVAL
    world.run(2 * MAX_WAIT)
    assert program.gaps == [Gap(0, program.first, lost[-1][:-1] + "5", "timeout")]
    world.boot(0)
    world.run(HEARTBEAT_INTERVAL + 3)
    assert (program.ids, lags(world)[0].events) == (lost, 0)


def test_a_publisher_that_is_heard_but_never_answers_causes_a_notice():
    world, program = subscribed_chain(2)
    world.brokers[0].durable._answer = lambda *request: None
    lost = publish_unrouted(world)
    world.run(HEARTBEAT_INTERVAL + MAX_WAIT + 1)
    assert world.reasons(program, lost) == {"timeout"}


def test_a_publisher_that_dies_after_hidden_events_causes_no_notice():
    world, program = subscribed_chain(2)
    world.publish(n=0)
    world.run(HEARTBEAT_INTERVAL + 1)
    world.crash(0)
    world.run(MAX_WAIT + 5)
    assert (program.gaps, lags(world)[0].events) == ([], 0)


def test_a_new_subscription_gets_no_notice_for_a_publisher_that_died_before():
    world, _ = subscribed_chain()
    world.run(HEARTBEAT_INTERVAL)
    world.crash(0)
    world.run(2)
    program = world.subscribe(1)
    world.run(MAX_WAIT + 5)
    assert not program.gaps


def test_a_subscriber_without_a_link_gets_a_notice_only_when_the_heartbeats_end(monkeypatch):
    monkeypatch.setattr(FetchScheduler, "heartbeat_received", lambda self, stream: None)
    monkeypatch.setattr(ChainTable, "for_heartbeat", lambda *arguments: b"")
    world = chain(2)
    program = world.subscribe(1)
    world.run(2)
    lost = publish_unrouted(world)
    world.run(MAX_WAIT + HEARTBEAT_INTERVAL)
    assert not program.gaps
    world.crash(0)
    world.run(MAX_WAIT + ASKING_TIME)
    assert world.reasons(program, lost) == {"timeout"}


def wake(world, sensor, *values):
    """Start a sensor, and return its events once they have left it."""
    node = world.boot(sensor)
    events = [world.publish(sensor, n) for n in values]
    while node.unsent:
        world.run(0.01)
    return events


def sleeping_sensor(brokers=3, **options):
    """Return a chain whose last host is a sensor that is off, and the programs at all other hosts."""
    world = DurableWorld(brokers + 1, [brokers], **options)
    world.crash(brokers)
    world.link(*range(brokers + 1))
    programs = [world.subscribe(host) for host in range(brokers)]
    world.run(8)
    return world, programs


def test_a_sensor_that_wakes_publishes_and_ends_holds_up_nobody():
    world, programs = sleeping_sensor()
    expected = []
    for number in range(4):
        if number == 1:  # it is stopped before it has met a broker
            world.boot(3)
            expected.append(world.publish(3))
            world.stop(3)
            continue
        expected.append(wake(world, 3, 0, 2, 0)[1])
        assert world.end(3) <= 5.1
        assert [program.ids for program in programs] == [expected] * 3
        world.run(20)
    world.run(MAX_WAIT)
    assert not any(program.gaps for program in programs)


def test_a_sensor_that_ends_right_after_it_wakes_delivers_its_event_and_those_of_a_start_without_a_broker():
    world, programs = sleeping_sensor()
    expected = []
    for _ in range(3):
        world.boot(3)
        expected.append(world.publish(3))
        world.stop(3)
        world.boot(3)
        expected.append(world.publish(3))
        assert LINGER < world.end(3) <= STOP_DEADLINE
        assert [program.ids for program in programs] == [expected] * 3
        world.run(20)


@pytest.mark.parametrize(("is_detached", "seconds"), [(False, STOP_DEADLINE), (True, 0)])
def test_a_device_with_unsent_events_seeks_a_broker_until_the_deadline_unless_it_is_detached(is_detached, seconds):
    world = DurableWorld(2, [1])
    world.crash(0)
    world.publish(1)
    if is_detached:
        world.brokers[1].move_out()
    assert world.end(1) == pytest.approx(seconds, abs=2 * STOP_POLL_INTERVAL)


def test_a_device_that_is_switched_off_after_its_event_holds_up_nobody():
    world, programs = sleeping_sensor()
    expected = []
    for _ in range(3):
        expected += wake(world, 3, 2)
        world.run(0.01)
        world.crash(3)
        world.run(5)
        assert [program.ids for program in programs] == [expected] * 3


def test_a_device_ends_at_once_without_durable_subscribers():
    world = DurableWorld(2, [1])
    world.crash(1)
    world.link(0, 1)
    wake(world, 1, 2)
    assert world.end(1) < 0.1


def attached_device():
    """Return a world in which the device 1 has just published an event that the routing has lost, and the program."""
    world = chain(2, devices=[1])
    program = world.subscribe(0)
    world.run(2)
    with patch.object(world.brokers[1].uplink, "publish"):
        world.publish(1)
    return world, program


def test_a_device_that_ends_lets_subscribers_fetch_its_last_event():
    world, program = attached_device()
    assert LINGER <= world.end(1) < STOP_DEADLINE - 2 * STOP_POLL_INTERVAL
    assert len(program.ids) == 1


def test_a_device_ends_just_before_the_deadline_although_subscribers_still_fetch():
    world, _ = attached_device()
    device = world.brokers[1]
    began = world.time
    for second in range(10):
        request = log_request(0, 1, request=second)
        world.at(began + second, partial(device.durable.received, request))
    ended = []
    device.drain(lambda: ended.append(world.time - began))
    world.run(10)
    [seconds] = ended
    assert STOP_DEADLINE - 2 * STOP_POLL_INTERVAL < seconds < STOP_DEADLINE


def test_a_broker_that_ends_lets_subscribers_fetch_its_last_event():
    world, program = subscribed_chain()
    last = publish_unrouted(world)
    assert world.end(0) <= 5.1
    assert program.ids == [last]
