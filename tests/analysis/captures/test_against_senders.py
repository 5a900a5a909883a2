"""The capture tables of the default node under churn, compared with the senders' own captures and the records.

The expected values come from scapy's reader and the node's codec, which share no code with the analysis.
"""

import json
from collections import Counter, defaultdict
from typing import NamedTuple

import pytest
from scapy.utils import RawPcapReader

import roamcast
from roamcast.analysis.captures.files import CaptureSet
from roamcast.analysis.pipeline.driver import analyse_run
from roamcast.analysis.spark.capture_jobs import summarize
from roamcast.node import wire

pytestmark = pytest.mark.expensive
SCENARIO = {
    "run": {"duration": 50, "deadline": 2, "seed": 7},
    "hosts": {"count": 14},
    "mobility": {"area": [330, 330], "speed": [0.5, 3]},
    "radio": {"range": 150},
    "workload": {"kinds": 4, "subscriptions": 2, "publish_interval": 1},
    "churn": {"uptime": 30, "downtime": 10},
}
HEADERS = 42  # bytes of Ethernet, IPv4 and UDP


class Beacon(NamedTuple):
    capture: int
    sender: int
    epoch: int
    counter: int
    message: wire.Message


@pytest.fixture(scope="module")
def result(tmp_path_factory):
    return analyse_run(roamcast.record(roamcast.Scenario(**SCENARIO), tmp_path_factory.mktemp("churn") / "run"))


@pytest.fixture(scope="module")
def tables(spark, result) -> dict[str, dict[str, list[dict]]]:
    """The tables of all captures, and of host 0's capture alone."""
    everything = CaptureSet.of_run(result.run, result.tables.run_id)
    alone = CaptureSet("alone", [capture for capture in everything.captures if capture.host == 0])
    summaries = dict(zip(("all", "alone"), summarize(spark, [everything, alone]), strict=True))
    return {key: {name: rows.to_pylist() for name, rows in one.tables.items()} for key, one in summaries.items()}


@pytest.fixture(scope="module")
def beacons(result) -> list[Beacon]:
    found = []
    for path in (result.run.path / "captures").glob("*.pcap"):
        with RawPcapReader(str(path)) as reader:
            datagrams = [wire.decode(frame[HEADERS:]) for frame, _ in reader]
        for datagram in datagrams:
            first = datagram.messages[0]  # a beacon behind a REPLY is a repetition
            if isinstance(first, wire.Hello | wire.News | wire.Beat):
                found.append(Beacon(int(path.stem), *datagram.sender, datagram.counter, first))
    return found


@pytest.fixture(scope="module")
def true_counts(beacons) -> dict[tuple[str, int], tuple[int, int]]:
    """The received and missed beacons, by receiver and sender."""
    counters = defaultdict(set)
    for beacon in beacons:
        counters[beacon.capture, beacon.sender, beacon.epoch].add(beacon.counter)
    received = Counter()
    missed = Counter()
    for (capture, sender, epoch), heard in counters.items():
        if capture != sender:
            sent = {counter for counter in counters[sender, sender, epoch] if min(heard) <= counter <= max(heard)}
            received[str(capture), sender] += len(heard)
            missed[str(capture), sender] += len(sent - heard)
    return {link: (received[link], missed[link]) for link in received}


def beacon_counts(hearing: list[dict]) -> dict[tuple[str, int], tuple[int, int]]:
    rows = [row for row in hearing if row["beacons"]]
    return {(row["receiver"], row["sender"]): (row["beacons"], row["beacons_missed"]) for row in rows}


def test_the_run_has_restarts_long_gaps_and_beacons_that_back_off(beacons, true_counts):
    assert any(beacon.epoch > 1 for beacon in beacons)
    assert any(isinstance(beacon.message, wire.News) and beacon.message.interval for beacon in beacons)
    assert any(missed > 16 for _, missed in true_counts.values())


def test_who_heard_whom_equals_the_senders_own_captures(tables, true_counts):
    assert beacon_counts(tables["all"]["hearing"]) == true_counts


def test_one_capture_alone_gives_the_same_counts(tables, true_counts):
    assert beacon_counts(tables["alone"]["hearing"]) == {link: n for link, n in true_counts.items() if link[0] == "0"}


def test_every_pair_that_the_medium_had_in_range_of_one_receiver_at_once_is_hidden(result, tables):
    periods = defaultdict(list)
    for link in result.tables.read("radio_links").to_pylist():
        periods[link["tail"], link["head"]].append((link["up"], link["down"]))

    def overlap(a: int, b: int, receiver: int) -> float:
        """Return the longest time (s) for which both were in range, or minus the shortest time between them."""
        pairs = [(first, second) for first in periods[a, receiver] for second in periods[b, receiver]]
        return max((min(first[1], second[1]) - max(first[0], second[0]) for first, second in pairs), default=-1e9)

    hosts = range(SCENARIO["hosts"]["count"])
    apart = [(a, b) for a in hosts for b in hosts if a < b and not periods[a, b]]
    certain = {(a, b, receiver) for a, b in apart for receiver in hosts if overlap(a, b, receiver) > 4}
    listed = {(row["a"], row["b"], int(name)) for row in tables["all"]["hidden"] for name in row["receivers"]}
    assert certain
    assert certain <= listed
    assert all(overlap(*triple) > -5 for triple in listed)


def test_the_airtime_equals_that_of_the_medium(result, tables):
    records = map(json.loads, (result.run.path / "world.jsonl").read_text().splitlines())
    reports = [record for record in records if record["kind"] == "radio_traffic"]
    expected = sum(report["airtime"] - report["retry_airtime"] for report in reports)
    assert sum(row["first_attempt_airtime"] for row in tables["all"]["airtime"]) == pytest.approx(expected, rel=1e-3)
