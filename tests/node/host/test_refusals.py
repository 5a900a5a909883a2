"""A real node refuses each mistake, and goes on. tests/cli/compiler repeats this on a build, which enforces types."""

import json
import math
import socket
from collections.abc import Iterator

import pytest

from roamcast.node.client import Client, ClientError
from roamcast.node.host.control import protocol
from tests.node.support.host.field_hosts import PATIENCE
from tests.node.support.host.loopback_node import node, nodes, roamcast

__all__ = ["node", "nodes"]  # fixtures
pytestmark = pytest.mark.extended

SCALARS = [None, True, 0, -1, 3, 0.5, 1e308, 2**64, 10**400, math.nan, math.inf, "", "a", "x" * 1500, "\ud800", "\0"]
ODD_VALUES = [*SCALARS, [], {}, *([value] * count for value in SCALARS for count in (2, 4)), [[1]], {"bytes": 1}]
ODD_VALUES += [{"bytes": "YQ=="}, {"": {"": 1}}, [0, 0, 1, 1]]
VALID = {"filter": "a = 1", "attributes": {"a": 1}, "within": 0, "x": 0, "y": 0, "name": "a", "cursor": "", "credit": 1}
VALID |= {"number": 1, "start": 2.0, "end": 1.0}


def odd_requests() -> Iterator[dict]:
    """Yield each request with each odd value in each of its keys, and in the attributes of an event."""
    for operation, keys in protocol._REQUESTS.items():
        valid = {"do": operation} | {name: VALID[name] for name, key in keys.items() if key.required}
        valid |= {"synced": False} if operation == "publish" else {}
        yield from (valid | {name: value} for name in ["do", *keys] for value in ODD_VALUES)
    for name in ("a", "", "@radius", "@position", "x" * 100):
        yield from ({"do": "publish", "attributes": {name: value}, "synced": False} for value in ODD_VALUES)


def test_ordinary_mistakes_are_refused_with_their_reason(node):
    node.start()
    node.ready()
    typo = roamcast("sub", "--control", node.socket, "-W", 1, "kind = temp")
    assert typo.returncode == 2
    assert '"temp"' in typo.stderr
    with Client(node.socket, reconnect=False) as client:
        client.subscribe("*")
        for attributes, reason in [({"value": math.nan}, "finite"), ({"text": "x" * 1500}, "1024"), ({"": 1}, "name")]:
            with pytest.raises(ClientError, match=reason):
                client.publish(attributes)
            assert client.publish({"value": 1}) == client.receive(PATIENCE).id
    assert node.end() == 0


@pytest.mark.parametrize("first", [{"do": "status"}, {"do": "resume", "name": "durable"}], ids=["plain", "durable"])
def test_no_value_in_a_request_ends_the_connection(node, first):
    node.start()
    node.ready()
    accepted = []
    with socket.socket(socket.AF_UNIX) as program, program.makefile("rb") as lines:
        program.settimeout(PATIENCE)
        program.connect(str(node.socket))
        replies = (line for line in map(json.loads, lines) if "ok" in line)
        for request in [first, *odd_requests(), {"do": "status"}]:
            program.sendall(json.dumps(request).encode() + b"\n")
            reply = next(replies, {"error": "the connection ends"})
            assert "the connection ends" not in reply.get("error", ""), (str(request)[:200], node.said.read_text())
            accepted.append(reply["ok"])
    assert accepted[0]
    assert accepted[-1]
    assert accepted.count(False) > 1000
    assert node.end() == 0
