"""Captures of a network with a group key are read without the key."""

from __future__ import annotations

import pytest

from roamcast import topologies
from roamcast.analysis.captures import datagrams, show
from roamcast.analysis.captures import tables as walk
from roamcast.analysis.io import run as runs
from roamcast.analysis.spark.local import Local
from roamcast.emulation import runner
from roamcast.node import wire
from roamcast.node.types import Peer
from tests.analysis.captures.test_sniffed import ASKED, told
from tests.analysis.support import captures as made
from tests.node.support.mac import MAC_CONTEXT


@pytest.mark.parametrize("to", [None, 5])
def test_a_keyed_datagram_is_read(to):
    mac = MAC_CONTEXT._replace(destination=to)
    payload = wire.encode(Peer(17, 3), 12, [wire.Challenge(bytes(8)), wire.Reply(b"n" * 8)], mac)
    found = datagrams.read(payload)
    assert found[:4] == (17, 3, 12, True) and [one.type for one in found.messages] == ["CHALLENGE", "REPLY"]
    assert sum(one.bytes for one in found.messages) == len(payload)


def keyed(counter: int, messages: list, to: int | None = None) -> bytes:
    payload = wire.encode(Peer(1, 1), counter, messages, MAC_CONTEXT._replace(destination=to))
    return made.radiotap(1, payload, to)


def test_a_beacon_that_a_reply_repeats_is_neither_heard_nor_missed(tmp_path):
    reply = wire.Reply(bytes(8))
    frames = [
        keyed(1, [wire.Beat(1, 0), reply]),  # a reply that rides on a new beacon
        keyed(2, [wire.Beat(2, 0)]),
        keyed(3, [reply, wire.Beat(2, 0)], to=5),
        keyed(4, [reply], to=5),
        keyed(5, [wire.Beat(3, 0)]),
        keyed(7, [reply, wire.Beat(4, 0)], to=5),
        keyed(8, [wire.Beat(5, 0)]),
    ]
    [row] = walk.walk(told(tmp_path, made.pcap(frames, 127)), ASKED).hearing.to_pylist()
    assert (row["beacons"], row["beacons_missed"]) == (4, 1)


def test_in_version_5_a_unicast_and_its_copy_are_two_transmissions_and_no_merge(tmp_path):
    data = wire.Data(((5, 9, 0),), wire.Event(1, 1, 1, 0.0, 0, {}, b""))
    payload = wire.encode(Peer(1, 1), 1, [data], MAC_CONTEXT)
    unicast, copy = (b"Rc\x05" + bytes([payload[3] | flag]) + payload[4:] for flag in (0, 4))
    found = told(tmp_path, made.pcap([made.radiotap(1, unicast, 5), made.radiotap(1, copy, None)], 127))
    tables = walk.walk(found, ASKED)
    assert tables.events["transmissions"].to_pylist() == tables.airtime["messages"].to_pylist() == [2]
    assert list(walk.doubled(found, ASKED)) == [("a", 2, 0)] and tables.channels["again"].to_pylist() == [0]


@pytest.mark.extended
def test_frames_and_records_of_a_keyed_simulation_agree(tmp_path):
    (tmp_path / "a.toml").write_text(
        "[run]\nduration = 6\nwarm_up = 1\ndeadline = 1\ngrace = 0\n[hosts]\ncount = 3\n[mobility]\nmodel = 'static'\n"
        "positions = [[0, 0], [100, 0], [200, 0]]\n[radio]\nrange = 150\n[node]\nsecret = 'emulated'\n"
    )
    run = runs.read(runner.run(topologies.load(tmp_path / "a.toml"), tmp_path / "run", lambda *_: None))
    tables, _, notes = show.of_run(Local(), run, ASKED.rates, None)
    assert not notes and not tables["disagreements"].to_pylist()
    assert set(tables["hearing"]["beacons_missed"].to_pylist()) == {0}
