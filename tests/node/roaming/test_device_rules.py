"""One device through several attachments, with scripted brokers."""

from functools import partial
from itertools import accumulate

import pytest

from roamcast.node import wire
from roamcast.node.link.unicast.relay import ACK_TIMEOUTS
from roamcast.node.roaming import broker_selection
from roamcast.node.roaming.device import MAX_PREVIOUS_BROKERS
from roamcast.node.types import LinkId
from tests.node.support.roaming_peers import DEVICE, WANTED, LoneDevice, event


def test_each_attachment_names_the_previous_session_and_is_recorded_with_its_own_times():
    host = LoneDevice()
    host.device.move_out()
    previous = ()
    left_at = None
    for number, broker in enumerate((1, 2, 1), 1):
        host.in_range = {broker}
        host.run(5)
        host.device.move_in()
        asked, attach = host.accept(session=70 + number, after=0.03125)
        attached_at = host.time
        assert (asked, attach.previous_brokers) == (broker, previous)
        assert attach.paths == tuple((node,) for node, _, _ in previous)
        host.run(0.25)
        assert host.take_one(wire.Want) == wire.Want((WANTED,))
        for node, session, _ in previous:
            host.receive_on_channel(wire.Settled(node, session))
        host.receive_on_channel(wire.Ready(False))
        host.receive_on_channel(wire.HandOut(10 * number, False, event(number)))
        assert host.recorded("device_admitted", "broker", "seconds") == [(broker, 0.25)]
        ((away,),) = host.recorded("device_attached", "detached_seconds")
        assert away == (pytest.approx(attached_at - left_at) if previous else None)
        host.run(3)  # SERVED brings the broker's present path
        host.device.move_out()
        left_at = host.time
        host.receive(broker, wire.MovedOut(attach.link_token))
        host.run(1)
        assert host.take(wire.MoveOut) == [(broker, wire.MoveOut(attach.link_token, False))]
        previous = ((broker, 70 + number, 10 * number),)
    assert host.delivered == [1, 2, 3]


def test_a_device_names_its_latest_sessions_after_many_more_brokers(monkeypatch):
    monkeypatch.setattr(broker_selection, "MAX_CANDIDATES", 2)
    host = LoneDevice()
    visited = []
    for broker in range(20, 22 + MAX_PREVIOUS_BROKERS):
        host.in_range = {broker}
        asked, attach = host.accept(session=broker)
        assert asked == broker
        assert [node for node, _, _ in attach.previous_brokers] == visited[-MAX_PREVIOUS_BROKERS:]
        assert attach.paths[-1:] == tuple((node, 20) for node in visited[-1:])
        visited.append(broker)
    assert len(host.device._selector._candidates) == 2


def test_each_move_out_is_repeated_a_few_times_and_lasts_until_move_in():
    host = LoneDevice()
    host.in_range = {1}
    for _ in range(2):
        host.accept(session=77)
        host.run(1)
        host.device.move_out()
        host.sent.clear()
        host.run(5)
        assert [type(message) for _, message in host.sent] == [wire.MoveOut] * 2
        host.device.move_in()


def test_the_backoff_after_refusals_starts_anew_after_each_attachment():
    host = LoneDevice()
    host.in_range = {1}
    for _ in range(2):
        times = []
        for _ in range(3):
            _, attach = host.wait_for(wire.Attach)
            times.append(host.time)
            host.receive(1, wire.Attached(attach.link_token, 0, "full", ()))
        host.accept(session=77)
        times.append(host.time)
        assert [later - earlier for earlier, later in zip(times, times[1:])] == pytest.approx([2, 4, 8], abs=0.26)
        host.device.move_out()
        host.device.move_in()


def test_each_silent_broker_is_left_after_as_many_probes_and_avoided_until_it_is_heard_again():
    host = LoneDevice()
    probes = []
    for _ in range(3):
        host.in_range = {1}
        host.accept(session=77)
        host.run(20)
        host.wait_for(wire.Alive)
        host.run(0.01)
        host.in_range = set()
        host.sent.clear()
        host.run(5)
        assert host.recorded("device_detached", "reason") == [("unanswered",)]
        assert not host.take(wire.Attach)
        probes.append(len(host.take(wire.Alive)))
    assert max(probes) <= min(probes) + 2


def test_each_probe_of_a_busy_broker_has_its_own_patience():
    host = LoneDevice()
    host.in_range = {1}
    host.accept(session=77)
    host.run(10)
    retries = set()
    for _ in range(6):
        host.deaf = {1}
        host.wait_for(wire.Alive)
        host.run(0.75)
        retries.add(len(host.take(wire.Alive)))
        host.deaf = set()
        host.run(0.5)
    retry_times = accumulate([*ACK_TIMEOUTS, *[ACK_TIMEOUTS[-1]] * 10])
    assert retries == {sum(time < 0.75 for time in retry_times)}
    assert not host.recorded("device_detached")


def test_each_move_to_a_better_broker_waits_for_the_whole_dwell_time():
    host = LoneDevice()
    host.in_range = {1}
    host.accept(session=77)
    host.in_range = {1, 2}
    selector = host.device._selector
    selector.better, better = lambda than: None, selector.better  # the test asks instead of the device
    for _ in range(2):
        for is_better, seconds in ((True, 1.5), (False, 0), (True, 1.5)):
            host.signals = {1: -95, 2: -40} if is_better else {1: -40, 2: -40}
            host.run(10)
            assert better(1) is None
            host.run(seconds)
            assert better(1) is None
        host.run(0.5)
        assert better(1).node == 2


def test_each_unanswered_attach_is_repeated_with_backoff_and_then_given_up():
    host = LoneDevice()
    host.in_range = {1}
    for _ in range(2):
        _, first = host.wait_for(wire.Attach)
        link = LinkId.between(DEVICE, 1, first.link_token)
        start = host.time
        for expected in (0.05, 0.15, 0.35):
            assert host.wait_for(wire.Attach) == (1, first)
            assert host.time - start == pytest.approx(expected)
        assert (host.device.is_established(1), host.device.is_established(2)) == (True, False)
        assert (host.device.link_pending(link), host.device.link_pending(link._replace(low=2))) == (True, False)
        host.run(1)
        assert not host.device.is_established(1)
        assert not host.device.link_pending(link)
        assert not host.take(wire.Attach)


def test_each_stopping_broker_is_left_at_once_if_another_is_in_range():
    host = LoneDevice()
    host.in_range = {1}
    broker, attach = host.accept(session=77)
    host.receive_on_channel(wire.MoveOn(77))
    host.in_range = {1, 2}
    for _ in range(2):
        host.run(5)
        host.receive_on_channel(wire.MoveOn(76))
        assert host.device.broker == broker
        host.receive_on_channel(wire.MoveOn(77))
        assert host.recorded("device_detached", "reason", "announced") == [("broker_stopping", True)]
        start = host.time
        host.call_later(0.01, partial(host.receive, broker, wire.MovedOut(attach.link_token)))
        previous = broker
        broker, attach = host.accept(session=77)
        assert (broker, host.time - start) == (3 - previous, pytest.approx(0.01))


def test_a_device_that_moves_before_its_first_keepalive_names_the_path_from_attached():
    host = LoneDevice()
    host.in_range = {1}
    host.deaf = {1}
    paths = []
    for _ in range(3):
        paths.append(host.accept(session=77)[1].paths)
        host.device.move_out()
        host.device.move_in()
    assert paths == [(), ((1, 20),), ((1, 20),)]


def test_each_duplicate_is_recorded_and_not_delivered():
    host = LoneDevice()
    host.in_range = {1}
    host.accept(session=77)
    for serial, sequence in enumerate((1, 1, 2, 2), 1):
        host.receive_on_channel(wire.HandOut(serial, False, event(sequence)))
    assert (host.delivered, host.recorded("duplicate", "event")) == ([1, 2], [("7.1.1",), ("7.1.2",)])
