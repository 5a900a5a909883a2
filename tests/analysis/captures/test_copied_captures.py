"""Captures that somebody copies into a field run: of another time, with a pause, merged, or only a sniffer's."""

from __future__ import annotations

import pytest

from roamcast.analysis.captures import pcap, show
from roamcast.analysis.findings import findings
from roamcast.analysis.io import run as runs
from roamcast.analysis.spark.local import Local
from roamcast.emulation.capture import radiotap
from tests.analysis.support import captures as made
from tests.analysis.support.rundirs import Log

BEACONS = [made.radiotap(1, made.hello(1, k, sequence=k % 16)) for k in range(60)]  # one a second


def field(tmp_path, name: str, data: bytes) -> runs.Run:
    log = Log(2, 60.0, world="field")
    log.up(0, 1)
    log.manifest |= {"epoch": made.SECOND, "clocks": [{"node": 0, "by": "reference", "wrong": 0.0}]}
    path = log.write(tmp_path / "run")
    (path / "captures").mkdir()
    (path / "captures" / name).write_bytes(data)
    return runs.read(path)


def printed(tmp_path, name: str, data: bytes) -> str:
    return "\n".join(show.texts(Local(), field(tmp_path, name, data), (), None))


@pytest.mark.parametrize(("name", "start"), [("walk", 0), ("walk", 86_400), ("0", -30)])
def test_a_capture_of_another_time_is_named(tmp_path, name, start):
    text = printed(tmp_path, f"{name}.pcap", made.pcap(BEACONS, 127, start=start))
    assert ("covers other times" in text) == bool(start)
    assert (f"{name} has datagrams from {start:,} to {start + 59:,} s of a run of 60 s" in text) == bool(start)


@pytest.mark.parametrize("listened", [False, True])
def test_a_sniffer_that_captured_nothing_for_long_is_named(tmp_path, listened):
    others = [made.radiotap(0, made.hello(0, k, sequence=k % 16)) for k in range(40 * listened)]
    later = (made.pcap(frames, 127, start=start)[pcap.HEAD :] for frames, start in ((others, 10), (BEACONS[50:], 50)))
    text = printed(tmp_path, "walk.pcap", made.pcap(BEACONS[:10], 127) + b"".join(later))
    assert "66.7%" in text and ("walk has no frame at all for 41 s, from 9 s on" in text) != listened


def test_a_merged_capture_of_a_host_is_named(tmp_path):
    text = printed(tmp_path, "0.pcap", made.pcap([frame for frame in BEACONS for _ in "ab"], 127, step=0.5))
    assert "0 repeats 60 of its 60 datagrams" in text


def test_a_sniffer_alone_does_not_pass_for_agreement_with_the_records(tmp_path):
    assert "Frames against records: not compared" in printed(tmp_path, "walk.pcap", made.pcap(BEACONS, 127))


def test_a_sniffer_alone_shows_nodes_that_are_not_of_the_run(tmp_path):
    text = printed(tmp_path, "walk.pcap", made.pcap([*BEACONS[:9], made.radiotap(7, made.hello(7, 1))], 127))
    assert "walk has datagrams of nodes that are not hosts of this run (7)" in text


def sent_by(node: int) -> bytes:
    return radiotap.sent_header(6_000_000, 5180, 0, False) + made.ieee802_11(node, made.hello(node, 1))


@pytest.mark.extended
@pytest.mark.parametrize(
    ("frames", "note"),
    [
        ([sent_by(0), *BEACONS], ""),
        ([sent_by(5), sent_by(0), *BEACONS], ""),  # the device had another id before
        ([*BEACONS, *[made.radiotap(1, made.hello(1, 1), retry=True)] * 20], ""),
        ([sent_by(5), *BEACONS], "the capture of host 0 was made by the radio of node 5"),
        (BEACONS * 2, "the capture of host 0 repeats 60 of its 120 datagrams"),
    ],
    ids=["its own", "renamed", "retries", "another host's", "merged"],
)
def test_the_signals_say_that_a_capture_is_not_the_host_s_own(tmp_path, frames, note):
    found = findings(Local(), field(tmp_path, "0.pcap", made.pcap(frames, 127, step=0.1)))
    said = [one for one in found.notes if "capture" in one]
    assert note in "".join(said) and len(said) == bool(note)


@pytest.mark.parametrize("to", [0, 2, None])
def test_an_answer_that_a_host_overhears_has_not_reached_it(tmp_path, to):
    answer = made.message("GOSSIP_ANSWER", event=made.message("EVENT", source=1, attributes={}, payload=b""))
    frame = made.radiotap(1, made.datagram(1, 1, made.message("RELAY", message=answer)), to)
    run = field(tmp_path, "0.pcap", made.pcap([sent_by(0), frame], 127))
    [event] = show.of_run(Local(), run, (6e6, 24e6), None)[0]["events"].to_pylist()
    assert event["reached"] == (None if to == 2 else [0])


def test_the_rates_of_field_nodes_are_not_taken_for_those_of_their_radios(tmp_path):
    run = field(tmp_path, "walk.pcap", made.pcap([made.ethernet(1, made.hello(1, 1))]))
    run.scenario["node"] |= {"base_rate": 6e6, "data_rate": 24e6}  # `collect` writes the defaults too
    [said] = (text for text in show.texts(Local(), run, (), None) if "have no rate" in text)
    assert said.startswith("note: ") and "a guess" in said
