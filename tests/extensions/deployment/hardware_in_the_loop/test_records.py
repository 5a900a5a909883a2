"""The records of real devices get the run's time. Each clock is far from the others."""

import json

import pytest

from roamcast.emulation.clocks.alignment import Clock
from roamcast.extensions.deployment import logs
from roamcast.extensions.deployment.hardware_in_the_loop import records
from roamcast.extensions.deployment.hardware_in_the_loop.monitor import Sample, best_samples
from tests.support.inputs.field_logs import delivery, line_of, node_records, record, with_records, write

OFFSETS = {(0, 100): -4.0, (0, 101): 300.0, (7, 1): -1000.0}
CLOCKS = {name: Clock((0.0,), (offset,), "ssh", 0.001) for name, offset in OFFSETS.items()}


def read(path):
    return [json.loads(line) for line in path.read_text().splitlines()]


def device_log(folder, *more):
    """Device 0 runs twice, each time for 15 s."""
    first = with_records(node_records(0, None, until=0), *more)
    return logs.scan(write(folder, n0=[*first, *node_records(0, None, epoch=101, until=0)]) / "0.jsonl", 0)


def test_a_publication_time_is_converted_with_its_publishers_clock(tmp_path):
    deliveries = [delivery(10, "7.1.1", 1005.5), delivery(11, "0.100.1", 10.5), delivery(12, "3.1.1", 7.5)]
    records.write_device_log(device_log(tmp_path, *deliveries), CLOCKS, 400.0, tmp_path / "out")
    written = [(one["t"], one["published"]) for one in read(tmp_path / "out") if one["kind"] == "delivered"]
    assert written == [(6, 5.5), (7, 6.5), (8, 7.5)]


def test_each_incarnation_has_its_own_clock_and_stays_within_the_run(tmp_path):
    records.write_device_log(device_log(tmp_path), CLOCKS, 310.0, tmp_path / "out")
    written = [(one["kind"], one["epoch"], one["t"]) for one in read(tmp_path / "out") if "epoch" in one]
    assert written == [
        ("node_started", 100, 0),
        ("node_stopped", 100, 11),
        ("node_started", 101, 300),
        ("node_stopped", 101, 310),
    ]


def test_an_emulated_host_keeps_all_times_but_those_of_the_devices_publications(tmp_path):
    path = tmp_path / "3.jsonl"
    deliveries = [delivery(6, "7.1.1", 1005.5), delivery(7, "7.11.1", 6.5), delivery(302, "0.101.1", 1.5)]
    path.write_bytes(b"".join(map(line_of, deliveries)))
    records.convert_emulated_log(path, CLOCKS)
    assert [(one["t"], one["published"]) for one in read(path)] == [(6, 5.5), (7, 6.5), (302, 301.5)]
    assert list(tmp_path.iterdir()) == [path]


def test_the_last_line_of_a_crashed_host_stays_cut_off(tmp_path):
    path = tmp_path / "3.jsonl"
    path.write_bytes(cut := line_of(delivery(6, "7.1.1", 1005.5))[:-9])
    records.convert_emulated_log(path, CLOCKS)
    assert path.read_bytes() == cut


def test_a_nodes_clock_follows_from_its_start_on_the_devices_clock(tmp_path):
    log = device_log(tmp_path, record(0, 0, "machine_clock", machine="a", monotonic_start=7496.0))
    [(name, clock)] = records.clocks_of(log, [Sample(500.0, 7000.0, 0.001)], 500.0).items()
    assert (name, clock.run_time(10.0)) == ((0, 100), pytest.approx(6.0))


def test_each_minute_has_its_most_accurate_comparison():
    samples = [Sample(at, 0.0, error) for at, error in [(50, 3), (70, 1), (109, 2), (110, 5), (140, 4)]]
    assert [sample.at for sample in best_samples(samples)] == [70, 140]
