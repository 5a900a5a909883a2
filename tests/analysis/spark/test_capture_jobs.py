"""The aggregates and their warnings. Every case is a capture set of one shared Spark plan."""

import struct
from ipaddress import ip_address

import pyarrow as pa
import pytest
from pandas.testing import assert_frame_equal

from roamcast.analysis.captures import text, totals
from roamcast.analysis.captures.checks import check_captures
from roamcast.analysis.captures.files import CaptureSet, list_captures
from roamcast.analysis.captures.pcap import FILE_HEADER
from roamcast.analysis.spark import capture_jobs, pcap_source
from roamcast.analysis.spark.capture_jobs import summarize
from roamcast.node import wire
from roamcast.node.schema.ieee80211 import Phy
from roamcast.node.types import Peer
from tests.analysis.support import captures as build
from tests.analysis.support.captures import message, patched, transmit_report
from tests.node.support.mac import MAC_CONTEXT

pytestmark = pytest.mark.expensive


def frame(sender, counter, *messages, to=None, **radio):
    return build.radiotap(sender, build.datagram(sender, counter, *messages), to, **radio)


def hello(sender, number=1, heard=(), count=None, **radio):
    fields = {"heard": [[node, 1] for node in heard], "heard_count": count or len(heard)}
    return frame(sender, number, message("HELLO", sequence=number, interval=1000, **fields), **radio)


def beat(number):
    return message("BEAT", sequence=number % 16)


def event(source, number=1):
    return message("EVENT", source=source, sequence=number, attributes={}, payload=b"")


def data(sender, counter, to, number=1, **radio):
    envelope = message("DATA", recipients=[[to, 9, number]], message=event(sender, number))
    return frame(sender, counter, envelope, to=to, **radio)


def ack(sender, to, expected, sack=0):
    return frame(sender, 6, message("ACK", recipient=to, link_token=9, cumulative_ack=expected, sack=sack), to=to)


def own(received, **status):
    return transmit_report(received[15:], **status)


def management(node):
    return patched(build.radiotap(node, b""), 15, b"\x80")


def cooked(sender, direction, content):
    header = struct.pack("!HHH8sH", direction, 1, 6, build.mac(sender), 0x0800)
    return header + build.udp(sender, build.datagram(sender, direction + 1, content), 0)


def answer(number):
    return message("RELAY", message=message("GOSSIP_ANSWER", event=event(1, number)))


def timed(*parts):
    """Return a capture of (start, frames) parts, each with one frame per second."""
    return build.pcap([], 127) + b"".join(build.pcap(frames, 127, start=t)[FILE_HEADER:] for t, frames in parts)


def readdressed(old, new):
    return hello(3).replace(ip_address(old).packed, ip_address(new).packed)


NEIGHBORS = {0: (1,), 1: (0, 2), 2: (1,)}
CHAIN = [hello(node, 1, heard) for node, heard in NEIGHBORS.items()]
BEACONS = [hello(1, k) for k in range(60)]
SNAP_LENGTH = len(BEACONS[0]) - 2
REPLY = message("REPLY", nonce=bytes(8))
KEYED = wire.encode(Peer(3, 1), 1, wire.decode(build.hello(3, 1)).messages, MAC_CONTEXT)
OTHER_CELL = hello(3).replace(b"\2romcx", b"\2other")
LONG_LIST = [hello(1, 1, range(10, 74), 65), hello(2)]

# A case is one sniffer's capture "a", or captures by name. A capture is a list of radiotap frames, or a file's bytes.
CASES = {
    "walk": [
        *(hello(n, k, NEIGHBORS[n], signal=-60 - k) for k in range(1, 6) for n in NEIGHBORS if (n, k) != (0, 3)),
        *(data(0, 6, 1), data(0, 7, 1), data(0, 7, 1, retry=True), ack(1, 0, 2)),
        build.radiotap(1, build.datagram(1, 1, beat(1), epoch=0)),
    ],
    "promiscuous": {
        "2": [hello(0), data(0, 2, 2), hello(0, 5)],
        "3": [hello(0), data(0, 2, 2), data(0, 3, 1), hello(0, 5)],
    },
    "sack": [*(data(1, k, 2, k) for k in (1, 2, 3, 4, 66)), ack(2, 1, 2, 1 << 63 | 2)],
    "flood": {"1": [frame(node, 1, message("STRATEGY_EVENT", header=b"", age=0, event=event(1))) for node in (1, 2)]},
    "overheard": {"0": [own(hello(0)), *(frame(1, k, answer(k), to=to) for k, to in enumerate((0, 2, None)))]},
    "cooked host": {"0": build.pcap([cooked(0, 4, beat(1)), cooked(1, 0, answer(0)), cooked(1, 3, answer(1))], 113)},
    "cooked sniffer": build.pcap([cooked(0, 4, beat(1)), cooked(1, 0, beat(1))], 113),
    "replies": [
        frame(1, 1, beat(1), REPLY),
        frame(1, 2, REPLY, beat(1)),
        frame(1, 4, REPLY, beat(2)),
        frame(1, 5, beat(3)),
    ],
    "broadcast copy": [hello(3, to=to) for to in (5, None)],
    "three links": {
        "0": [own(data(0, 1, 1), retries=3), own(data(0, 2, 2)), own(hello(0, 3, to=3), retries=5), hello(3)]
    },
    "report": {"0": [own(data(0, 1, 1), retries=3, failed=True)]},
    "report and sniffer": {
        "0": [own(data(0, 1, 1), retries=3, failed=True)],
        "a": [data(0, 1, 1), data(0, 1, 1, retry=True)],
    },
    "foreign by hosts": {str(host): [own(management(host)), management((host + 1) % 3)] for host in range(3)},
    "foreign by sniffers": {"a": [management(1)] * 3, "b": [management(1)] * 2},
}
HIDDEN = {  # the pairs, and the diagnostic
    "chain": ([*CHAIN, hello(3)], [(0, 2), (0, 3), (1, 3), (2, 3)], ""),
    "one after the other": (timed((0, [hello(1)]), (30, [hello(2)]), (31, [hello(3)])), [(2, 3)], ""),
    "between two visits": (timed((0, [hello(1)]), (10, [hello(2)]), (20, [hello(1, 21)])), [], ""),
    "channel": ([*CHAIN, data(2, 2, 0)], [], ""),
    "cells": ([*CHAIN, OTHER_CELL], [(0, 2)], "02:6f:74:68:65:72 (3), 02:72:6f:6d:63:78 (0, 1, 2)"),
    "merged cells": ([hello(1), OTHER_CELL, hello(3, 2)], [(1, 3)], "ad hoc cell"),
    "access point": ([*CHAIN, patched(hello(3), 16, b"\1")], [(0, 2)], "a mesh or an access point (3)"),
    "key": ([*CHAIN, build.radiotap(3, KEYED)], [(0, 2)], "group key"),
    "subnet": ([*CHAIN, readdressed("10.255.255.255", "169.254.255.255")], [(0, 2)], "169.254.255.255 (3)"),
    "address": ([*CHAIN, readdressed("10.0.0.4", "10.0.0.3")], [(0, 2), (0, 3), (1, 3)], "10.0.0.3 (2, 3)"),
    "short beacons": ([frame(node, 1, beat(1)) for node in (1, 2)], [], "list was not captured (1, 2)"),
    "partial list": (LONG_LIST, [], "list was not captured (1)"),
    "listed later": ([*LONG_LIST, hello(1, 2, [2], 65)], [], ""),
    "never listed": ([*LONG_LIST, hello(1, 2, [99], 65)], [(1, 2)], ""),
    "clients": ({"1": [data(2, 1, 1), data(3, 1, 1)], "2": [data(2, 1, 1)], "3": [data(3, 1, 1)]}, [], ""),
}
WARNINGS = {  # cases that start with "run" are part of a field run
    "encrypted": ([hello(1), patched(hello(1), 16, b"\x40")], "1 frames are encrypted"),
    "relayed": ([patched(hello(1), 16, b"\2")], "that relayed them"),
    "channels": ({"a": [hello(1)], "b": [patched(hello(1), 10, struct.pack("<H", 2412))]}, "2412 (b), 5180 (a)"),
    "shared id": ([hello(1), build.radiotap(9, build.hello(1, 2))], "node 1 sent from 2 MAC addresses"),
    "placeholder": ([hello(1, signal=0)], "signals of 0 dBm"),
    "fragments": (
        [hello(1), frame(1, 2, message("CHANNEL_FRAGMENT", recipients=[[2, 9, 0]], data=b"a"))],
        "CHANNEL_FRAGMENT",
    ),
    "empty": ([], "a: no frame holds"),
    "truncated": (timed((0, BEACONS))[:-5], "a.pcap: damaged at byte"),
    "damaged piece": ({"a.pcap": BEACONS, "a.pcap1": b"no capture"}, "a.pcap1: damaged at byte 0"),
    "pieces": ({"a.pcap": BEACONS[:3], "a.pcap1": timed((4, BEACONS[4:]))}, ""),
    "snapped": (build.snapped(BEACONS, SNAP_LENGTH), "the snap length has cut datagrams"),
    "snapped by one": ({"a": BEACONS, "b": build.snapped(BEACONS, SNAP_LENGTH)}, ""),
    "ethernet": (build.pcap([build.ethernet(1, build.hello(1, 1))]), "read as a sniffer's"),
    "own frames": ([own(hello(1))], "read as a sniffer's"),
    "interfaces": (build.pcapng([hello(1)], 127) + build.pcapng([hello(2)], 127, kind=3), "from 2 interfaces"),
    "no times": (build.pcapng([hello(1), frame(1, 36, beat(36))], 127, kind=3), "multiples of 16"),
    "merged": (BEACONS * 2, "repeats 60 of its 60 datagrams"),
    "retries": (BEACONS + [hello(1, retry=True)] * 20, ""),
    "counter conflict": ([hello(1), hello(1, 1, [7])], "the same counter (nodes 1)"),
    "clock offset": ({"a": BEACONS, "b": timed((30, BEACONS))}, "b: the clock is up to 30.0 s ahead"),
    "synchronized": ({"a": BEACONS, "b": timed((0.01, BEACONS))}, ""),
    "step back": (timed((0, BEACONS[:10]), (-3591, BEACONS[10:])), "back by 3,600 s"),
    "step ahead": (timed((0, BEACONS[:10]), (86_410, BEACONS[10:])), "ahead by 86,401 s"),
    "sleeping node": ([hello(2), *BEACONS, hello(2, 2)], ""),
    "rotated": ({"a1": BEACONS[:3], "a2": timed((3, BEACONS[3:]))}, "a2: begins after a1 ends"),
    "run with a sniffer": (BEACONS, ""),
    "run with a pause": (timed((0, BEACONS[:10]), (50, BEACONS[50:])), "no frame for 41 s from 9 s on"),
    "run at another time": ({"0": timed((-30, BEACONS))}, "covers -30 to 29 s of a run of 60 s"),
    "run with an outsider": ([hello(7)], "not in this run (7)"),
    "run without that host": ({"9": BEACONS}, "9: named after a host"),
    "run over ethernet": ({"0": build.pcap([build.ethernet(1, build.hello(1, 1))])}, ""),
}


def write_case(folder, name, case) -> CaptureSet:
    files = {
        capture if "." in capture else f"{capture}.pcap": content
        if isinstance(content, bytes)
        else build.pcap(content, 127)
        for capture, content in (case if isinstance(case, dict) else {"a": case}).items()
    }
    run = build.field_run(folder, files)
    return CaptureSet(name, list_captures(run.path / "captures")[0], run if name.startswith("run") else None)


@pytest.fixture(scope="module")
def summaries(spark, tmp_path_factory):
    cases = CASES | {name: case[0] for name, case in (HIDDEN | WARNINGS).items()}
    sets = [write_case(tmp_path_factory.mktemp("case"), name, case) for name, case in cases.items()]
    return dict(zip(cases, summarize(spark, sets), strict=True))


@pytest.fixture
def rows(summaries):
    """Return a function from a case, a table and column names to tuples, in the printed order."""

    def select(case, name, columns):
        table = text.sort_table(name, summaries[case].tables[name])
        return [tuple(row.values()) for row in table.select(columns.split()).to_pylist()]

    return select


def test_one_sniffer_gives_every_table(summaries, rows):
    assert summaries["walk"].counts == (19, 18, 1)
    measured = [("a", node, None) for node in range(3)]
    reported = [("0", 1, 4), ("1", 0, 5), ("1", 2, 5), ("2", 1, 5)]
    assert rows("walk", "hearing", "receiver sender said") == measured + reported
    assert rows("walk", "hearing", "frames beacons beacons_missed loss datagrams datagrams_missed")[0] == (
        7,
        4,
        1,
        0.2,
        6,
        1,
    )
    assert rows("walk", "hearing", "signal_median signal_weak")[:3] == [(-61, -65), (-63, -65), (-63, -65)]
    assert rows("walk", "hidden", "a b receivers") == [(0, 2, ["1", "a"])]
    assert rows("walk", "channels", "sender receiver transmissions again radio_retries") == [(0, 1, 2, 1, 1)]
    assert rows("walk", "events", "event transmissions reached acknowledged received") == [("0.1.1", 2, [1], 1, 0)]
    assert rows("walk", "airtime", "type messages") == [("HELLO", 14), ("EVENT", 3), ("ACK", 1)]
    assert rows("walk", "malformed", "capture what rows") == [("a", "epoch", 1)]


def test_the_tables_do_not_depend_on_the_buckets(spark, summaries, monkeypatch):
    cases = (
        "walk",
        "three links",
        "report and sniffer",
        "foreign by hosts",
        "foreign by sniffers",
        "sack",
        "overheard",
    )
    monkeypatch.setattr(capture_jobs, "GROUP_BYTES", 100)
    monkeypatch.setattr(pcap_source, "BUCKET_BYTES", 50)
    for case, divided in zip(cases, summarize(spark, [summaries[case].captures for case in cases]), strict=True):
        assert divided.counts == summaries[case].counts
        for name, table in divided.tables.items():
            whole = summaries[case].tables[name]
            assert_frame_equal(text.sort_table(name, table).to_pandas(), text.sort_table(name, whole).to_pandas())


def test_counter_gaps_are_losses_only_in_a_promiscuous_capture(rows):
    assert rows("promiscuous", "hearing", "receiver datagrams_missed") == [("2", None), ("3", 1)]


def test_selective_acknowledgements_count(rows):
    assert [name for name, count in rows("sack", "events", "event acknowledged") if count] == [
        "1.1.1",
        "1.1.4",
        "1.1.66",
    ]


def test_an_event_does_not_reach_its_publisher(rows):
    assert rows("flood", "events", "reached received") == [([2], 0)]


def test_an_overheard_unicast_is_not_a_reception(rows):
    assert rows("overheard", "events", "reached") == [([0],), (None,), ([0],)]
    assert rows("cooked host", "events", "reached") == [([0],), (None,)]


def test_outgoing_frames_are_not_heard(rows):
    assert rows("cooked sniffer", "hearing", "sender") == rows("overheard", "hearing", "sender") == [(1,)]


def test_a_beacon_repeated_after_a_reply_does_not_count(rows):
    assert rows("replies", "hearing", "beacons beacons_missed") == [(2, 1)]


def test_a_unicast_and_its_copy_are_two_transmissions(summaries, rows):
    assert rows("broadcast copy", "airtime", "messages") == [(2,)]
    assert not any(row["duplicates"] for row in summaries["broadcast copy"].links)


def test_retries_count_per_link_even_without_a_channel(rows):
    assert rows("three links", "channels", "receiver messages radio_retries") == [(1, 1, 3), (2, 1, 0), (3, None, 5)]


@pytest.mark.parametrize("case", ["report", "report and sniffer"])
def test_reported_retries_count_once(rows, case):
    assert rows(case, "rates", "capture target rate frames retries failed") == [
        ("0", "02:00:00:00:00:01", 6e6, 1, 3, 1)
    ]
    assert rows(case, "channels", "radio_retries") == [(3,)]
    attempt = Phy().frame_time(len(data(0, 1, 1)) - 11, 6e6)
    assert rows(case, "airtime", "messages first_attempt_airtime airtime") == [pytest.approx((4, attempt, 4 * attempt))]


@pytest.mark.parametrize("case", ["foreign by hosts", "foreign by sniffers"])
def test_foreign_frames_count_by_the_larger_lower_bound(rows, case):
    assert rows(case, "airtime", "type messages bytes") == [("802.11 beacon", 3, 3 * 64)]


def test_the_files_of_a_rotated_capture_are_one_receiver(rows):
    assert rows("pieces", "hearing", "receiver frames beacons_missed") == [("a", 59, 1)]


def test_snapped_datagrams_count_once_with_their_original_length(rows):
    columns = "messages bytes airtime"
    whole = rows("damaged piece", "airtime", f"type {columns}")
    assert rows("snapped by one", "airtime", f"type {columns}") == whole
    assert rows("snapped", "airtime", f"type {columns}") == [("TRUNCATED", *whole[0][1:])]
    assert rows("snapped", "hearing", "sender frames signal_median") == [(1, 60, -60)]


@pytest.mark.parametrize("case", HIDDEN)
def test_hidden_terminals(rows, case):
    assert rows(case, "hidden", "a b") == HIDDEN[case][1]


@pytest.mark.parametrize("case", HIDDEN | WARNINGS)
def test_diagnostics(summaries, case):
    expected = (HIDDEN | WARNINGS)[case][-1]
    actual = list(map(str, check_captures(summaries[case])))
    assert [expected in line for line in actual] == [True] * bool(expected), actual


def test_the_report_states_its_assumptions(summaries):
    assert "Frames against records: not compared" in "".join(text.format_summary(summaries["run with a sniffer"], []))
    assert "a guess" in "".join(text.describe_rates(summaries["run over ethernet"]))
    assert not list(text.describe_rates(summaries["walk"]))


def test_a_parts_own_message_counts_for_the_family_of_its_purpose():
    families = {
        "STRATEGY_CONTROL:repair.Motion": "tree",
        "STRATEGY_CONTROL:handoff.Notice": "handoff",
        "STRATEGY_CONTROL:repair": "subscriptions",  # a strategy's class of that name
        "RREQ": "tree",
    }
    messages = [{"type": name, "bytes": 10} for name in families]
    transmission = {"messages": messages, "sender": 1, "foreign_kind": "", "witness": "", "wireless": True}
    transmission |= {"attempts": 1, "bytes": 40, "frame_bytes": 90, "airtime": 1e-3, "first_attempt_airtime": 1e-3}
    table = totals.airtime(totals.partial_airtime(pa.Table.from_pylist([transmission])))
    assert {row["type"]: row["family"] for row in table.to_pylist()} == families
