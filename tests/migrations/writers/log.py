"""The folder of node 1, which signs its events, and the checkpoint of a subscriber that has missed 20 of them.

The node has run twice. It also holds a retained value, and an event with a lifetime.
"""

import cbor2

from roamcast import Client
from roamcast.migrations.node_log import FORMAT
from roamcast.node.host.keys import keyfile, roster
from tests.migrations.databases import definitions, query, shape
from tests.node.support.host.field_hosts import PATIENCE
from tests.node.support.host.loopback_node import Node

__all__ = ["FORMAT", "layout", "write"]

DATABASE = "1.state.events.db"
READ = range(3)
UNREAD = range(3, 23)
STAMPED_ITEMS = 12


def reading(n):
    """Return the attributes and the payload of an event."""
    return {"n": n, "text": "Zürich", "ratio": n / 4, "is_even": n % 2 == 0, "raw": b"\x00\xff"}, b"reading %d" % n


def start(node):
    folder = node.socket.parent
    files = {"keys": "group.keys", "signing_key": "1.key", "roster": "roster"}
    lines = [f'{key} = "{folder / name}"\n' for key, name in files.items()]
    (folder / "node.toml").write_text("".join(lines) + "[node]\nsignatures = true\n")
    node.start("--config", str(folder / "node.toml"), records=False)
    node.ready()


def write(folder):
    keyfile.add(folder / "group.keys")
    roster.enroll(1, folder / "1.key", folder / "roster")
    node = Node(folder)
    try:
        start(node)
        with Client(node.socket, catch_up=folder / "checkpoint") as client:
            client.subscribe("n exists")
            for n in READ:
                client.publish({"other": n})
                client.publish(*reading(n))
                client.receive(PATIENCE)
            client.publish({"other": 0}, b"x" * 100, lifetime=3600)
            client.publish({"n": -1, "topic": "mode"}, b"eco", retain=True)
            client.receive(PATIENCE)
        _publish(node, UNREAD[:10])
        node.end()
        start(node)
        _publish(node, UNREAD[10:])
    finally:
        node.end()
    for path in folder.iterdir():
        if path.name not in ("group.keys", "1.key", "roster", "checkpoint", "1.state", DATABASE):
            path.unlink()


def _publish(node, numbers):
    with Client(node.socket) as client:
        for n in numbers:
            client.publish(*reading(n))


def layout(folder):
    database = folder / DATABASE

    def rows(table):
        return [data for (data,) in query(database, f"SELECT data FROM {table}")]

    events = [*map(cbor2.loads, rows("log")), *(cbor2.loads(data[2:]) for data in rows("carried"))]
    # Only a host with a synchronized clock stamps its retained values.
    events = [
        event[:-2] if len(event) == STAMPED_ITEMS and not event[-2] else event[: STAMPED_ITEMS - 1] for event in events
    ]
    return {
        "tables": definitions(database),
        "events": sorted({str(shape(event)) for event in events}),
        "options": sorted({str(cbor2.loads(event[9])) for event in events if event[9:]}),
        "sizes": {table: sorted(set(map(len, rows(table)))) for table in ("header", "epochs", "expiry")},
    }
