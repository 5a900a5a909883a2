"""The client's session across lost connections, without sockets."""

import json

import pytest

from roamcast.node.client.core import Session
from roamcast.node.client.errors import ClientError, NotStoredError, OutcomeUnknownError
from roamcast.node.host.control.protocol import encode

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
