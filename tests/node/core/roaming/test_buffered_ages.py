"""The age of a late event that waits for a device, also at a second broker whose clock is far from the first one's."""

import pytest

from roamcast.node import wire
from roamcast.node.wire.options import EventOptions
from tests.node.support.roaming_peers import BROKER, DEVICE, LoneSessions, event


def absent_session(broker):
    session = broker.attach()
    broker.move_out(session)
    return session


def return_to(broker, session):
    """Attach the device again, and return the events that it gets."""
    broker.attach(previous=[(BROKER, session.id, 0)])
    return [message.event for _, message in broker.take(wire.HandOut)]


def test_each_late_event_adds_its_own_wait_to_its_age():
    broker = LoneSessions()
    session = absent_session(broker)
    for sequence, published_at in [(1, broker.time - 30), (2, None), (3, broker.time + 3)]:
        session.deliver(event(sequence), published_at)
        broker.run(2)
    assert return_to(broker, session) == [wire.Late(36_000, event(1)), event(2), wire.Late(3000, event(3))]


@pytest.mark.parametrize("time_scale", [1, 10])
def test_a_lifetime_is_in_real_seconds_from_the_publication(time_scale):
    broker = LoneSessions(time_scale=time_scale)
    session = absent_session(broker)
    for sequence, age, lifetime in [(1, None, 4.9), (2, None, 5.1), (3, 10, 14.9), (4, 10, 15.1)]:
        options = EventOptions(lifetime * time_scale).encode()
        session.deliver(event(sequence, options=options), None if age is None else broker.time - age)
    broker.run(5)
    broker.attach(previous=[(BROKER, session.id, 0)])
    assert broker.handed_out() == [2, 4]


def test_the_age_survives_two_adoptions_and_so_does_the_origin():
    stopping, adopter = LoneSessions(), LoneSessions()
    adopter.run(50_000)
    absent_session(stopping).deliver(event(1), stopping.time - 30)
    stopping.run(2)
    stopping.drain.transfer()
    for _, part in stopping.take(wire.Session):
        adopter.from_broker(1, part._replace(origin=6))
    adopter.run(3)
    adopter.drain.transfer()
    parts = [part for _, part in adopter.take(wire.Session)]
    assert {(part.device, part.origin) for part in parts} == {(DEVICE, 6)}
    assert [message for part in parts for message in part.events] == [wire.Late(35_000, event(1))]


def test_a_stopping_broker_takes_no_further_device():
    broker = LoneSessions()
    broker.drain.begin()
    broker.from_device(wire.Attach(1, 1, b"k" * 16, (), ()))
    assert broker.take_one(wire.Attached).refused
    assert not broker.sessions.by_client
