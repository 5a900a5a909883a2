"""Channels between the processes of a run."""

from __future__ import annotations

from roamcast.emulation.realtime.ipc import Channel


def test_messages_sent_before_closing_are_received():
    here, there = Channel.pair()
    here.send({"unread": 1})
    there.send({"last": 2})
    there.close()
    assert here.receive() == {"last": 2}
    assert here.receive() is None
    assert here.send({}) is False
