"""One device through several attachments, with scripted brokers."""

from functools import partial
from itertools import accumulate

import pytest

from roamcast.node import wire
from roamcast.node.core.link.unicast.relay import ACK_TIMEOUTS
from roamcast.node.core.roaming import broker_selection
from roamcast.node.core.roaming.node import MAX_PREVIOUS_BROKERS
from roamcast.node.filters import parse
from roamcast.node.types import LinkId
from roamcast.node.wire.options import EventOptions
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
    selection = host.device.selection
    selection.on_broker_check = lambda broker: None  # the test asks instead of the device
    for _ in range(2):
        for is_better, seconds in ((True, 1.5), (False, 0), (True, 1.5)):
            host.signals = {1: -95, 2: -40} if is_better else {1: -40, 2: -40}
            host.run(10)
            assert not selection.should_leave(1)
            host.run(seconds)
            assert not selection.should_leave(1)
        host.run(0.5)
        assert selection.should_leave(1)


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


def attached_to_1(**config):
    """Return a device that is attached to broker 1, and its ATTACH."""
    host = LoneDevice(**config)
    host.in_range = {1}
    _, attach = host.accept(session=77)
    return host, attach


def test_the_records_of_a_move_name_its_brokers_and_its_attachments():
    host, _ = attached_to_1()
    host.receive_on_channel(wire.Ready(False))
    host.in_range = {2}
    _, attach = host.accept(session=78)
    host.receive_on_channel(wire.Ready(True))
    host.receive_on_channel(wire.Ready(False))
    host.device.stop()
    assert host.take(wire.MoveOut) == [(2, wire.MoveOut(attach.link_token, True))]
    assert host.recorded("device_attached", "broker", "attach_sequence", "previous_brokers") == [
        (1, 1, []),
        (2, 2, [1]),
    ]
    assert host.recorded("device_admitted", "broker", "attach_sequence", "timed_out") == [(1, 1, False), (2, 2, True)]
    detached = host.recorded("device_detached", "broker", "attach_sequence", "reason", "announced")
    assert detached == [(1, 1, "unanswered", False), (2, 2, "stopped", True)]


def test_a_publication_keeps_its_payload_and_options_and_waits_for_ready_within_its_limits():
    host, _ = attached_to_1(client_age=10)
    too_old = host.device.publish("app", {"n": 1})
    host.run(8)
    outlived = host.device.publish("app", {"n": 2}, options=EventOptions(lifetime=2.5))
    host.device.publish("app", {"n": 3}, b"three", EventOptions(lifetime=3.5))
    host.run(3)
    assert host.recorded("publication_dropped", "event", "reason") == [(str(too_old), "age")]
    assert (host.take(wire.Publish), host.device.unsent) == ([], 2)
    host.receive_on_channel(wire.Ready(False))
    host.run(0.1)
    sent = host.take_one(wire.Publish).event
    assert (sent.attributes, sent.payload, sent.options) == ({"n": 3}, b"three", EventOptions(lifetime=3.5).encode())
    assert host.recorded("publication_dropped", "event", "reason") == [(str(outlived), "age")]
    assert host.device.unsent == 0


def test_a_denial_reaches_each_client_of_the_filter_and_a_filter_leaves_with_its_last_client():
    host, _ = attached_to_1()
    other = parse('kind = "b"')
    denials = []
    host.device.on_denied = lambda client, subscription: denials.append((client, subscription))
    host.device.attach("second", print)
    host.device.subscribe("second", WANTED)
    for client in ("app", "second"):
        host.device.subscribe(client, other)
    host.receive_on_channel(wire.Denied((other.hash,)))
    host.run(0.1)
    assert [message.filters for _, message in host.take(wire.Want)] == [(WANTED,), (WANTED,), (other,), (other,)]
    assert host.take_one(wire.MoveIn).filters == 1
    assert sorted(denials) == [("app", other), ("second", other)]
    assert host.recorded("limit_reached", "name", "limit") == [("filters_at_broker", 1)]
    host.device.unsubscribe("app", WANTED)
    host.run(0.1)
    assert not host.take(wire.Unwant)
    host.device.detach("second")
    host.run(0.1)
    assert host.take_one(wire.Unwant) == wire.Unwant((WANTED.hash,))


@pytest.mark.parametrize(("reason", "pause"), [("reset", 0.0), ("channel", 2.0)])
def test_only_a_broker_whose_channel_has_failed_is_avoided_for_a_while(reason, pause):
    host, attach = attached_to_1()
    link = LinkId.between(DEVICE, 1, attach.link_token)
    host.device.link_failed(link._replace(link_token=link.link_token ^ 1), reason)
    assert host.device.broker == 1
    host.device.link_failed(link, reason)
    failed_at = host.time
    host.wait_for(wire.Attach)
    assert pause <= host.time - failed_at <= pause + 0.25
    assert host.recorded("device_detached", "reason") == [(reason,)]


def test_the_replies_to_another_attach_are_ignored():
    host = LoneDevice()
    host.in_range = {1}
    _, attach = host.wait_for(wire.Attach)
    for broker, link_token in [(2, attach.link_token), (1, attach.link_token ^ 1)]:
        host.receive(broker, wire.Attached(link_token, 77, "", ()))
        assert host.device.broker is None
    host.device.link_up()  # which abandons the attempt
    host.receive(1, wire.Attached(attach.link_token, 77, "", ()))
    assert host.device.broker is None


def test_a_resumed_session_keeps_its_serial_and_a_new_one_replaces_it():
    host, _ = attached_to_1()
    host.receive_on_channel(wire.HandOut(5, False, event(1)))
    listed = []
    for session in (77, 78, 78):
        host.device.move_out()
        host.device.move_in()
        listed.append(host.accept(session)[1].previous_brokers)
    assert listed == [((1, 77, 5),), ((1, 77, 5),), ((1, 78, 0),)]


@pytest.mark.parametrize(
    ("needed", "time_scale", "stops_after"), [(0, 1, 0), (0.75, 1, 0.8), (99, 1, 4.9), (99, 2, 4.9)]
)
def test_a_stopping_device_serves_its_log_while_it_is_needed_but_only_until_its_deadline(
    needed, time_scale, stops_after
):
    host, _ = attached_to_1(time_scale=time_scale)
    start = host.time
    host.device.durable.is_needed = lambda: host.time < start + needed
    stopped = []
    host.device.drain(lambda: stopped.append(host.time - start))
    host.run(6)
    assert stopped == [pytest.approx(stops_after, abs=0.11)]
