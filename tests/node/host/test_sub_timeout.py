"""`roamcast sub -W` on a real node: each event that arrives before the timeout is printed or counted."""

import contextlib
import io

import pytest

from roamcast.cli.commands import sub as sub_command
from roamcast.node.client import Client
from tests.node.support.host.loopback_node import Node


@pytest.fixture
def node(tmp_path):
    made = Node(tmp_path)
    made.start(records=False)
    yield made
    made.end()


@pytest.mark.extended
def test_events_still_queued_at_the_timeout_are_counted(node, monkeypatch):
    class Busy(io.StringIO):
        """Overflows the event buffer of `sub` while it reports its subscription."""

        def write(self, text):
            if text == "subscribed: *":
                with Client(node.socket) as client:
                    for count in range(50):
                        client.publish({"count": count})
            return super().write(text)

    node.ready()
    monkeypatch.setattr("roamcast.node.client.inbox.MAX_QUEUED_EVENTS", 10)
    args = sub_command.Arguments(control=node.socket, live=None, host=None, filters=["*"], count=None, seconds=0.0)
    with contextlib.redirect_stderr(Busy()) as said, contextlib.redirect_stdout(io.StringIO()) as printed:
        sub_command.run(args)
    [_, reported] = said.getvalue().splitlines()
    assert f" {50 - len(printed.getvalue().splitlines())} events not printed" in reported
