"""Channels between the processes of a run."""

import os

from roamcast.emulation.realtime.ipc import Channel


def test_messages_sent_before_closing_are_received():
    here, there = Channel.pair()
    here.send({"unread": 1})
    there.send({"last": 2})
    there.close()
    assert here.receive() == {"last": 2}
    assert here.receive() is None
    assert here.send({}) is False


def test_descriptors_come_with_their_message_and_a_full_channel_drops_what_cannot_wait(tmp_path):
    here, there = Channel.pair()
    with (tmp_path / "file").open("w") as file:
        here.send({"made": 1}, (file.fileno(),))
        assert there.receive() == {"made": 1}
        assert [os.path.sameopenfile(descriptor, file.fileno()) for descriptor in there.descriptors] == [True]
    os.close(there.descriptors[0])
    assert all(here.send({"text": "x" * 100_000}, wait=False) for _ in range(20))
    assert 0 < len(list(iter(lambda: there.receive(0), {}))) < 20
    assert there.descriptors == []
