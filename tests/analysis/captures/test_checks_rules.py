"""Each warning about captures, on both sides of its condition. Host 0 of a field run of 60 s has captured node 1."""

from pathlib import Path

import pyarrow as pa
import pytest

from roamcast.analysis.captures import checks
from roamcast.analysis.captures.files import Capture, CaptureSet
from roamcast.analysis.captures.headers import ENCRYPTED, LOOPBACK, RELAYED
from roamcast.analysis.captures.summary import CaptureSummary
from tests.analysis.support.histories import rows
from tests.analysis.support.in_memory import run_of
from tests.analysis.support.rundirs import Log

FRAMES = {"valid": True, "sender": 1, "frames": 2, "kind": "data", "link": "radiotap", "interface": 0} | dict.fromkeys(
    "reports slot first last station source cell authenticated broadcast_address frequency".split()
)
LINK = {"sender": 1, "first": 0.0, "last": 60.0, "originals": 50} | dict.fromkeys(
    "signal_min signal_max duplicates ambiguous_gaps late max_lag step_back step_ahead beacons_missed".split()
    + "counter_conflicts said neighbors".split()
)
PAUSE = [
    {"slot": 0, "first": 0.0, "last": 5.0},
    {"slot": 1, "first": 8.0, "last": 10.0},
    {"slot": 5, "first": 50.0, "last": 55.0},
]


def warnings(profile=({},), links=({},), name="0", world="field", defects=(), others=()):
    captures = [Capture(own, Path(f"{own}.pcap")) for own in (name, *others)]
    aggregates = {
        "profile": pa.Table.from_pylist([FRAMES | {"capture": name} | row for row in profile]),
        "links": pa.Table.from_pylist([LINK | {"receiver": name} | row for row in links]),
        "airtime": pa.table({"type": ["HELLO"]}),
        "malformed": pa.Table.from_pylist([{"capture": name, "what": what} for what in defects]),
    }
    summary = CaptureSummary(CaptureSet("", captures, run_of(Log(3, 60.0, world=world))), aggregates)
    return [found.message for found in checks.check_captures(summary) if found.code == "capture-problem"]


@pytest.mark.parametrize(
    ("given", "text"),
    [
        ({}, None),
        ({"defects": ["udp", "dropped"]}, "incomplete or missing (dropped)"),
        ({"name": "7"}, "a host that this run does not have"),
        ({"profile": [{"sender": None}]}, "no frame holds a Roamcast datagram"),
        ({"profile": [{"sender": None}], "world": "sim"}, None),
        ({"profile": [{"sender": None}], "world": "sim", "name": "roof"}, "no frame holds a Roamcast datagram"),
        ({"profile": [{}, *[{"sender": None, "kind": ENCRYPTED}] * 2]}, "4 frames are encrypted"),
        ({"profile": [{"kind": RELAYED}, {"sender": None, "kind": RELAYED}]}, "2 datagrams have the signal"),
        ({"profile": [{}, {"interface": 1}]}, "frames from 2 interfaces"),
        ({"profile": [{}, {"interface": 1, "kind": LOOPBACK}]}, None),
        ({"profile": [{}, {"link": "ethernet"}], "name": "roof"}, "looks like a host's capture"),
        ({"profile": [{}, {"link": "ethernet"}]}, None),
        ({"links": [{"duplicates": 9}]}, None),
        ({"links": [{"duplicates": 5}] * 2}, "repeats 10 of its 100 datagrams"),
        ({"links": [{"duplicates": 10, "originals": 101}]}, None),
        ({"links": [{}, {"sender": 2, "ambiguous_gaps": 1}]}, "(nodes 2)"),
        ({"links": [{"first": -5.0, "last": 65.0}]}, None),
        ({"links": [{}, {"first": -6.0, "last": 9.0}]}, "covers -6 to 60 s"),
        ({"links": [{}, {"first": 9.0, "last": 66.0}]}, "covers 0 to 66 s"),
        ({"links": [{}, {"sender": 8}, {"sender": 9, "first": None}]}, "not in this run (8)"),
        ({"links": [{"late": 10, "max_lag": 2.0}]}, None),
        ({"links": [{"late": 6, "max_lag": 2.0}, {"late": 5, "max_lag": 7.0}]}, "up to 7.0 s ahead"),
        ({"links": [{}, {"step_back": 900.0}]}, "steps back by 900 s"),
        ({"profile": PAUSE}, None),
        ({"profile": PAUSE, "links": [{"step_ahead": 45.0}, {"step_ahead": 38.0}]}, "steps ahead by 38 s"),
        ({"profile": PAUSE, "links": [{"step_ahead": 80.0, "beacons_missed": 1}]}, "no frame for 40 s from 10 s on"),
        ({"profile": PAUSE[:2], "links": [{"step_ahead": 4.0, "beacons_missed": 1}]}, None),
        ({"profile": [PAUSE[0], PAUSE[1] | {"capture": "1"}], "others": ["1"]}, "begins after 0 ends"),
        ({"profile": [*PAUSE[:2], PAUSE[1] | {"capture": "1"}], "others": ["1"]}, None),
        ({"profile": rows("sender station", (1, "a"), (1, "b"), (2, "c"))}, "node 1 sent from 2 MAC addresses"),
        ({"profile": rows("sender cell", (0, "a"), (1, "b"), (2, "a"))}, "a (0, 2), b (1)"),
        ({"profile": rows("sender station source", (1, "a", "ip"), (2, "b", "ip"))}, "share an IP address"),
        ({"profile": rows("sender station source", (1, "a", "ip"), (2, "a", "ip"))}, None),
        ({"links": [{}, {"sender": 2, "counter_conflicts": 1}]}, "the same counter (nodes 2)"),
    ],
)
def test_each_problem_has_one_warning(given, text):
    messages = warnings(**given)
    assert [text in message for message in messages] == [True] * bool(text), messages


def test_only_a_surplus_of_sent_datagrams_is_normal():
    counts = [
        (0, "datagrams sent", 9, 5),
        (1, "datagrams sent", 3, 5),
        (2, "datagrams sent", 1, 7),
        (0, "events", 4, 2),
    ]
    table = pa.Table.from_pylist(rows("node what frames records", *counts, (1, "HELLO bytes sent", 1, 2)))
    assert [found.message.partition("about ")[2] for found in checks.check_disagreements(table)] == [
        "datagrams sent (nodes 1, 2): 12 recorded, 4 captured",
        "events (nodes 0): 2 recorded, 4 captured",
    ]


@pytest.mark.parametrize(
    ("given", "text"),
    [
        ({"defects": ["unread", "filtered"]}, "incomplete or missing (filtered, unread)"),
        ({"links": [{"signal_min": -126, "signal_max": -1}]}, None),
        ({"links": [{"signal_min": -127, "signal_max": 0}]}, "signals of -127, 0 dBm"),
        ({"profile": [{}, {"interface": 1, "kind": "monitor"}]}, None),
        ({"profile": [{}, {"reports": 1}], "name": "roof"}, "looks like a host's capture"),
        ({"profile": rows("sender authenticated", (0, True), (1, False))}, "using a group key"),
        ({"profile": rows("sender broadcast_address", (0, "a"), (1, "b"))}, "their broadcast address"),
        ({"links": [{"step_back": 1.0}]}, None),
        ({"profile": [PAUSE[0], PAUSE[2] | {"first": 35.0}], "links": [{"beacons_missed": 1}]}, None),
    ],
)
def test_lost_frames_placeholders_and_differing_settings_have_one_warning_each(given, text):
    messages = warnings(**given)
    assert [text in message for message in messages] == [True] * bool(text), messages


@pytest.mark.parametrize(
    ("types", "secrets", "texts"),
    [
        (["HANDED", "CHANNEL_FRAGMENT"], (), ["was not captured (2)", "inside CHANNEL_FRAGMENT and HANDED messages"]),
        (["ENCRYPTED"], (), ["datagrams are encrypted, so"]),
        (["ENCRYPTED"], (b"key",), ["datagrams are encrypted with another key, so"]),
    ],
)
def test_what_the_tables_lack_is_named(types, secrets, texts):
    """The beacons of nodes 1 and 2 report one and two neighbors, but only one of each was captured."""
    links = rows("receiver sender neighbors said", ("1", 1, 1, None), ("2", 2, 2, None), ("1", 2, None, 3))
    aggregates = {
        "profile": pa.Table.from_pylist([FRAMES | {"capture": "roof", "sender": sender} for sender in (1, 2, None)]),
        "links": pa.Table.from_pylist([LINK | row for row in (*links, {"receiver": "2", "said": 3})]),
        "airtime": pa.table({"type": types}),
        "malformed": pa.table({}),
    }
    captures = CaptureSet("", [Capture("roof", Path("roof.pcap"))], secrets=secrets)
    found = checks.check_captures(CaptureSummary(captures, aggregates))
    assert all(text in one.message for text, one in zip(texts, found, strict=True))
