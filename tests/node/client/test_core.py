"""The client's session across lost connections, without sockets."""

import json
import threading

import numpy as np
import pytest

from roamcast.node.client.checkpoint import Checkpoint
from roamcast.node.client.core import Session, open_checkpoint, publication, unlocked
from roamcast.node.client.errors import CheckpointError, ClientError, NotStoredError, OutcomeUnknownError
from roamcast.node.client.received import Received
from roamcast.node.host.control.protocol import encode, encode_bytes
from roamcast.node.layers.durable.program import UPDATE_COST, WINDOW, Gap

GREETING = {"roamcast": 1, "node": 1, "epoch": 1, "client": "a"}
PUBLISH = {"do": "publish", "attributes": {"a": 1}}
FULL_DISK = {"ok": False, "error": "cannot store events (full)", "retry": True}


def feed(session: Session, line: dict) -> None:
    session.data_received(encode(line))
    assert session.process_line()


def answer_all(session: Session) -> list[dict]:
    requests = []
    while data := session.data_to_send():
        session.data_sent(len(data))
        requests.append(json.loads(data))
        feed(session, {"ok": True, "filter": requests[-1].get("filter", "").replace(" ", "")})
    return requests


@pytest.fixture
def session():
    session = Session("node.sock", True, None)
    feed(session, GREETING)
    return session


def test_current_filters_are_restored_once_and_before_other_requests(session):
    kept = [{"do": "subscribe", "filter": "a = 1"}, {"do": "advertise", "filter": "b = 1"}]
    for request in (*kept, {"do": "subscribe", "filter": "b = 1"}, {"do": "unsubscribe", "filter": "b=1"}):
        session.submit(request)
    answer_all(session)
    session.submit(PUBLISH)
    for _ in range(2):
        session.data_to_send()
        session.data_received(b'{"event": "cut o')
        session.connection_lost()
        assert not session.data_to_send()
        feed(session, GREETING)
    assert answer_all(session) == [*kept, PUBLISH]
    assert session.reconnects == 2


def test_an_event_that_a_restarted_node_repeats_arrives_once_unless_it_is_retained(session):
    def receive(*lines):
        for line in lines:
            feed(session, {"attributes": {}, "payload": "", "hops": 1, "published": 0.0} | line)
        return [event.id for event in iter(session.next_event, None)]

    first, value = {"event": "7.1.1"}, {"event": "7.1.2", "retain": "key"}
    assert receive(first, value) == ["7.1.1", "7.1.2"]
    for new in ("7.1.3", "7.1.4"):
        session.connection_lost()
        feed(session, GREETING)
        assert receive(first, value, {"event": new}) == ["7.1.2", new]


def test_a_publication_that_may_have_happened_is_not_repeated(session):
    request = session.submit(PUBLISH)
    session.data_sent(len(session.data_to_send()))
    session.connection_lost()
    feed(session, GREETING)
    assert answer_all(session) == []
    with pytest.raises(ClientError, match="may or may not"):
        session.result(request, 1)


@pytest.mark.parametrize("outcome", [{"ok": True}, FULL_DISK])
def test_concurrent_publications_wait_for_one_shared_sync(session, outcome):
    requests = [session.submit(PUBLISH) for _ in range(3)]
    sent = []
    while data := session.data_to_send():
        assert requests[1].reply is requests[2].reply is None
        sent.append(json.loads(data))
        session.data_sent(len(data))
        feed(session, outcome if sent[-1]["do"] == "sync" else {"ok": True, "event": f"1.1.{len(sent)}"})
    assert sent == [PUBLISH, *[PUBLISH | {"synced": False}] * 2, {"do": "sync"}]
    if outcome["ok"]:
        assert [session.result(request, 1)["event"] for request in requests] == ["1.1.1", "1.1.2", "1.1.3"]
    else:
        with pytest.raises(NotStoredError, match="event 1.1.3 was sent, but the node cannot store"):
            session.result(requests[2], 1)


def test_the_sync_of_a_restarted_node_does_not_confirm_an_earlier_publication(session):
    requests = [session.submit(PUBLISH) for _ in range(3)]
    for _ in requests:
        session.data_sent(len(session.data_to_send()))
        feed(session, {"ok": True, "event": "1.1.1"})
    session.data_to_send()
    session.connection_lost()
    feed(session, GREETING)
    assert answer_all(session) == []
    for request in requests[1:]:
        with pytest.raises(OutcomeUnknownError):
            session.result(request, 1)


def test_a_full_node_is_retried_but_a_version_mismatch_is_not(session):
    session.connection_lost()
    feed(session, {"ok": False, "error": "full"})
    session.connection_lost()
    session.check_open()
    feed(session, GREETING | {"roamcast": 2})
    with pytest.raises(ClientError, match="version"):
        session.check_open()


@pytest.mark.parametrize("fields", [{"do": "status"}, PUBLISH | {"synced": False}])
def test_only_synced_publications_wait_for_a_shared_sync(session, fields):
    for _ in range(2):
        session.submit(fields)
    assert answer_all(session) == [fields] * 2


def test_a_publication_during_a_request_shares_a_sync_unless_the_node_refuses_it(session):
    session.submit({"do": "status"})
    session.data_sent(len(session.data_to_send()))
    request = session.submit(PUBLISH)
    feed(session, {"ok": True})
    data = session.data_to_send()
    session.data_sent(len(data))
    assert json.loads(data) == PUBLISH | {"synced": False}
    feed(session, {"ok": False, "error": "not advertised"})
    assert not session.data_to_send()
    with pytest.raises(ClientError, match="not advertised"):
        session.result(request, 1)


@pytest.mark.parametrize(("fields", "unsent"), [({"do": "status"}, 0), (PUBLISH, 1)])
def test_a_request_that_cannot_have_published_an_event_is_repeated_first(session, fields, unsent):
    session.submit(fields)
    session.data_sent(len(session.data_to_send()) - unsent)
    session.submit({"do": "sync"})
    session.connection_lost()
    feed(session, GREETING)
    assert answer_all(session) == [fields, {"do": "sync"}]


def test_a_request_can_be_withdrawn_until_it_is_sent(session):
    requests = [session.submit({"do": operation}) for operation in ("status", "sync")]
    session.data_to_send()
    for request in requests:
        session.withdraw(request)
    assert answer_all(session) == [{"do": "status"}]


def test_restoring_the_filters_does_not_count_as_progress_of_the_programs_requests(session):
    session.submit({"do": "subscribe", "filter": "a = 1"})
    answer_all(session)
    session.connection_lost()
    feed(session, GREETING)
    assert (len(answer_all(session)), session.replies) == (1, 1)


def test_a_client_that_does_not_reconnect_still_waits_for_its_first_node():
    session = Session("node.sock", False, None)
    session.connection_lost()
    session.check_open()
    feed(session, GREETING)
    session.connection_lost()
    with pytest.raises(ClientError, match="the node went away"):
        session.check_open()


def test_a_timeout_tells_a_silent_node_from_one_that_has_gone(session):
    assert "did not answer" in str(Session("node.sock", True, None).timeout_error(1))
    assert "did not answer" in str(session.timeout_error(1))
    session.connection_lost()
    assert "went away and did not return" in str(session.timeout_error(1))


def test_only_the_events_that_find_the_queue_full_count_as_lost(session, monkeypatch):
    monkeypatch.setattr("roamcast.node.client.inbox.MAX_QUEUED_EVENTS", 2)
    for _ in range(3):
        feed(session, {"event": "1.1.1", "attributes": {}, "payload": "", "hops": 0, "published": 0.0})
    assert session.lost == 1


def test_a_callback_runs_without_the_lock_which_is_held_again_even_after_an_error():
    def callback(notice):
        raise LookupError(notice, lock.locked())

    lock = threading.Lock()
    with lock, pytest.raises(LookupError) as caught:
        unlocked(lock, callback)("notice")
    assert caught.value.args == ("notice", False)


def send_next(session: Session) -> dict:
    data = session.data_to_send()
    session.data_sent(len(data))
    return json.loads(data)


def test_each_burst_of_publications_gets_its_own_sync_also_after_a_lost_connection(session):
    for is_lost in (False, True, False, False):
        requests = [session.submit(PUBLISH) for _ in range(2)]
        for _ in requests:
            send_next(session)
            feed(session, {"ok": True, "event": "1.1.1"})
        assert send_next(session) == {"do": "sync"}
        if is_lost:
            session.connection_lost()
            feed(session, GREETING)
        else:
            feed(session, {"ok": True})
        assert requests[1].reply["ok"] != is_lost
        assert not session.data_to_send()


def test_each_reconnection_restores_the_latest_position_and_sends_no_rest_of_an_old_request(session):
    for x in (1, 2):
        position = {"do": "position", "x": x, "y": 0}
        session.submit(position)
        answer_all(session)
        request = session.submit({"do": "status"})
        session.data_to_send()
        session.data_sent(3)
        session.send_failed()
        assert not session.data_to_send()
        session.connection_lost()
        feed(session, GREETING | {"epoch": x})
        assert answer_all(session) == [position, {"do": "status"}]
        assert (request.reply["ok"], session.greeting["epoch"]) == (True, x)


@pytest.mark.parametrize("wait", [{}, {"max_wait": 0}, {"max_wait": 2.5}])
def test_each_reconnection_resumes_the_durable_subscriptions_under_the_same_name(wait):
    checkpoint = Checkpoint()
    session = Session("node.sock", True, None, checkpoint, **wait)
    expected = [{"do": "resume", "name": checkpoint.name, **wait}]
    subscription = {"do": "subscribe", "filter": "a"}
    for cursor in ("first", "second", "third"):
        feed(session, GREETING)
        for request in expected:
            assert send_next(session) == request
            feed(session, {"ok": True, "client": "durable", "filter": "a", "start": 5.0})
        assert session.greeting["client"] == "durable"
        assert not session.data_to_send()
        if cursor == "first":
            session.submit(subscription)
            send_next(session)
            feed(session, {"ok": True, "filter": "a", "start": 5.0})
        feed(session, {"publisher": 1, "cursor": cursor})
        session.next_event()
        assert answer_all(session) == [{"do": "grant", "credit": WINDOW + UPDATE_COST}]
        session.connection_lost()
        expected[1:] = [{"do": "seek", "cursor": cursor}, subscription | {"start": 5.0}, subscription]


def test_a_durable_subscription_that_cannot_continue_ends_the_session():
    checkpoint = Checkpoint()
    checkpoint.subscribed("a", 5.0)
    session = Session("node.sock", True, None, checkpoint)
    feed(session, GREETING)
    send_next(session)
    feed(session, {"ok": True, "client": "durable"})
    send_next(session)
    with pytest.raises(CheckpointError):
        feed(session, {"ok": False, "error": "too many filters"})
    with pytest.raises(ClientError, match="cannot continue the subscription a: too many filters"):
        session.check_open()


def test_each_publication_updates_the_counters_and_the_congestion(session):
    for number, is_congested in enumerate((True, False, True, False), 1):
        for reply in ({"recorded": False}, {"congested": True} if is_congested else {}):
            session.submit(PUBLISH)
            send_next(session)
            feed(session, {"ok": True, "event": "1.1.1"} | reply)
        assert (session.congested, session.unrecorded) == (is_congested, number)
        request = session.submit(PUBLISH)
        send_next(session)
        feed(session, FULL_DISK)
        with pytest.raises(NotStoredError):
            session.result(request, 1)


def test_each_loss_is_counted_and_each_denied_filter_is_listed_once():
    losses = []
    session = Session("node.sock", True, losses.append)
    for line in (GREETING, {"lost": 2}, {"denied": "a"}, {"lost": 3}, {"denied": "b"}, {"denied": "a"}):
        feed(session, line)
    assert (session.lost, losses, session.denied) == (5, [2, 3], ["a", "b"])


def test_a_closed_session_is_not_connected(session):
    session.close()
    assert not session.connected


@pytest.mark.parametrize(
    ("data", "reason"),
    [(b"SSH-2.0\n", "not a node"), (encode({"ok": False, "error": "too many clients"}), "too many clients")],
)
def test_a_first_line_that_is_no_greeting_ends_the_session(data, reason):
    session = Session("node.sock", True, None)
    session.data_received(data)
    assert session.process_line()
    with pytest.raises(ClientError, match=reason):
        session.check_open()


def test_a_publication_has_only_the_fields_that_differ_from_their_defaults():
    assert publication({"a": 1}, b"", retain=False, lifetime=None) == PUBLISH
    options = {"synced": False, "retain": True, "lifetime": 0}
    assert publication({"a": 1}, b"abc", **options) == PUBLISH | {"payload": encode_bytes(b"abc")} | options


def test_an_event_keeps_its_flags_and_its_place(session):
    line = {"event": "1.1.1", "attributes": {}, "payload": "", "hops": 2, "published": 3.0}
    feed(session, line | {"recovered": True, "position": [1, 2], "area": [0, 0, 5, 5]})
    expected = Received("1.1.1", {}, b"", 2, 3.0, recovered=True, position=(1, 2), area=(0, 0, 5, 5))
    assert session.next_event() == expected


def test_each_gap_is_logged_unless_the_program_takes_it(caplog):
    gaps = []
    gap = Gap(1, "1.1.1", "1.1.5", "expired")
    for on_gap in (None, gaps.append):
        session = Session("node.sock", True, None, open_checkpoint(True), on_gap)
        feed(session, GREETING)
        for _ in range(2):
            feed(session, {"publisher": 1, "cursor": "cursor", "gap": gap._asdict()})
            assert session.next_event() is None
    assert (caplog.messages, gaps) == ([str(gap)] * 2, [gap] * 2)


def test_numpy_values_become_plain_ones():
    reading = {
        "temp": np.float32(21.1),
        "count": np.int64(3),
        "open": np.bool_(True),
        "imu": {"gyro": np.array([[0.1, 0.2]], np.float32), "axes": (np.uint8(2), np.str_("z"))},
    }
    plain = {"temp": 21.1, "count": 3, "open": True, "imu": {"gyro": [[0.1, 0.2]], "axes": [2, "z"]}}
    assert repr(publication(reading, b"")["attributes"]) == repr(plain)


def test_an_update_keeps_its_options_and_both_kinds_of_events_age_from_when_the_node_sent_them(monkeypatch):
    monkeypatch.setattr("roamcast.node.client.inbox.monotonic", lambda: 7004.0)
    session = Session("node.sock", True, None, Checkpoint())
    line = {"event": "4.5.6", "attributes": {"raw": {"bytes": "aGk="}}, "payload": "", "hops": 2, "published": 3.0}
    flags = {"retain": "key", "clear": True, "radius": 7.5, "max_hops": 3, "late": True}
    feed(session, GREETING)
    feed(session, line | flags | {"publisher": 4, "cursor": "a", "age": 1.5, "sent": 7000.0})
    feed(session, line | {"sent": 7003.0})
    feed(session, line | {"age": 2.0})
    event = Received("4.5.6", {"raw": b"hi"}, b"", 2, 3.0)
    expected = [event._replace(age=5.5, **flags), event._replace(age=1.0), event._replace(age=2.0)]
    assert list(iter(session.next_event, None)) == expected


def test_a_withdrawn_advertisement_is_not_restored_but_a_subscription_with_the_same_filter_is(session):
    subscription = {"do": "subscribe", "filter": "a = 1", "area": [0, 0, 5, 5], "cleared": True}
    for request in (subscription, {"do": "advertise", "filter": "a = 1"}, {"do": "unadvertise", "filter": "a=1"}):
        session.submit(request)
    answer_all(session)
    session.connection_lost()
    feed(session, GREETING)
    assert answer_all(session) == [subscription]
