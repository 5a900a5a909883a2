"""Requests at the control socket that are refused before a node sees them."""

from __future__ import annotations

import pytest

from roamcast.node.host import control_protocol


@pytest.mark.parametrize(
    ("request_", "says"),
    [
        ({"do": "subscribe", "fitler": "*"}, "takes no 'fitler'; it takes filter"),
        ({"do": "subscribe"}, '"subscribe" takes "filter", a text'),
        (
            {"do": "publish", "attributes": {}, "sync": True},
            "takes no 'sync'; it takes attributes and payload and synced",
        ),
        ({"do": "publish", "attributes": {}, "synced": 1}, '"publish" takes "synced", true or false'),
        ({"do": "publish", "attributes": {}, "payload": None}, '"publish" takes "payload", a text'),
        ({"do": "settle", "within": 1e9}, '"within" is a number of seconds from 0 to 60'),
        ({"do": "settle", "within": float("nan")}, '"within" is a number of seconds from 0 to 60'),
        ({"do": "leave"}, '"do" is one of subscribe, unsubscribe, publish, settle, advertise, unadvertise'),
    ],
)
def test_requests_that_say_more_or_less_than_they_can_are_refused(request_, says):
    with pytest.raises(control_protocol.ProtocolError) as refused:
        control_protocol.check_request(request_)
    assert says in str(refused.value)


def test_a_key_that_stands_twice_is_refused():
    with pytest.raises(control_protocol.ProtocolError, match="'a' stands there twice"):
        control_protocol.decode(b'{"do":"publish","attributes":{"a":1,"a":2}}')
