"""Encoding and validation of the control socket's lines."""

import pytest

from roamcast.node.host.control import protocol


@pytest.mark.parametrize(
    ("request_", "expected"),
    [
        ({"do": "subscribe", "fitler": "*"}, "takes no 'fitler'; it takes filter"),
        ({"do": "subscribe"}, '"subscribe" expects "filter" to be a string'),
        (
            {"do": "publish", "attributes": {}, "sync": True},
            "takes no 'sync'; it takes attributes and payload and synced",
        ),
        ({"do": "publish", "attributes": {}, "synced": 1}, '"publish" expects "synced" to be true or false'),
        ({"do": "publish", "attributes": {}, "payload": None}, '"publish" expects "payload" to be a string'),
        ({"do": "settle", "within": 1e9}, '"within" to be a number from 0 to 60 (s)'),
        ({"do": "settle", "within": float("nan")}, '"within" to be a number from 0 to 60 (s)'),
        ({"do": "leave"}, '"do" must be one of subscribe, unsubscribe, publish, sync, settle, advertise, unadvertise'),
    ],
)
def test_invalid_requests(request_, expected):
    with pytest.raises(protocol.ProtocolError) as refused:
        protocol.check_request(request_)
    assert expected in str(refused.value)


def test_a_duplicate_key_is_refused():
    with pytest.raises(protocol.ProtocolError, match="'a' appears twice"):
        protocol.decode(b'{"do":"publish","attributes":{"a":1,"a":2}}')


@pytest.mark.parametrize("number", [b"9007199254740993.0", b"1e-400"])
def test_the_control_socket_does_not_round_numbers(number):
    assert protocol.decode(b'{"a": 0.10000000000000001}') == {"a": 0.1}
    with pytest.raises(protocol.ProtocolError, match="more digits"):
        protocol.decode(b'{"a": %s}' % number)


def test_attributes_cross_the_socket_unchanged():
    attributes = {"text": 'say "it"\n\u2028', "n": -0.5, "i": 2**53, "b": False, "raw": bytes(range(256))}
    attributes |= {"none": None, "list": [], "received": {"bytes": 7}}
    line = protocol.decode(protocol.encode({"attributes": protocol.encode_attributes(attributes)}))
    assert protocol.decode_attributes(line["attributes"]) == attributes
    for bad in (
        [],
        {"a": {"bytes": "%"}},
        *({"a": {"bytes": text}} for text in ("YR==", "YWJ=", "YQ", "YQ=", "Y Q==", "-_==", "YQ==YQ==")),
    ):
        with pytest.raises(protocol.ProtocolError):
            protocol.decode_attributes(bad)
