"""The checkpoint of a subscriber with two subscriptions, a claim and a note, which has read one event of node 1."""

import contextlib
import json
import tempfile
from pathlib import Path

from roamcast import Client
from roamcast.migrations.checkpoint import FORMAT
from roamcast.node.client.checkpoint_file import CheckpointFile
from tests.migrations.databases import definitions, query, shape
from tests.node.support.host.field_hosts import PATIENCE
from tests.node.support.host.loopback_node import Node

__all__ = ["FORMAT", "layout", "write"]

SUBSCRIPTIONS = {"n  in [1,2,3]": None, 'kind = "it\'s hot"': (0, 0, 100, 50)}


def write(folder):
    with tempfile.TemporaryDirectory() as scratch:
        node = Node(Path(scratch))
        node.start(records=False)
        try:
            node.ready()
            with Client(node.socket, catch_up=folder / "checkpoint") as client:
                for subscription, area in SUBSCRIPTIONS.items():
                    client.subscribe(subscription, area=area)
                client.subscribe("m > 0")
                client.unsubscribe("m > 0")
                client.publish({"n": 1})
                client.receive(PATIENCE)
            with contextlib.closing(CheckpointFile(folder / "checkpoint")) as checkpoint:
                checkpoint.note("name", "text")
        finally:
            node.end()


def layout(folder):
    path = folder / "checkpoint"
    return {
        "tables": definitions(path),
        "filters": sorted(text for (text,) in query(path, "SELECT filter FROM subscriptions")),
        "cursors": [shape(json.loads(cursor)) for (cursor,) in query(path, "SELECT cursor FROM cursors")],
    }
