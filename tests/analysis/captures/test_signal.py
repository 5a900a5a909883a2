"""The table `signals` of a run, and its warnings."""

import struct
from dataclasses import replace

import numpy as np
import pytest

from roamcast import mobility
from roamcast.analysis.captures import decode
from roamcast.analysis.definitions.facts import Signals
from roamcast.analysis.definitions.registry import _level
from tests.analysis.support import captures as build
from tests.analysis.support.captures import (
    field_run,
    hello,
    patched,
    read_signals,
    with_radiotap,
)


def datagram(node: int, signal: int = -70) -> bytes:
    return build.radiotap(node, hello(node, 1), signal=signal)


def management(node: int) -> bytes:
    return patched(build.radiotap(node, b""), 15, b"\x80")


def own(node: int) -> bytes:
    return build.transmit_report(build.ieee802_11(node, hello(node, 1)))


def capture(*frames: bytes, start: float = 0.0) -> bytes:
    return build.pcap(list(frames), 127, start=start)


LONG = build.radiotap(1, bytes(300))
BAD_FCS = with_radiotap(2 | 32, b"\x40\xc4")[40:]
CASES = {  # host 0's capture, the senders of its rows, and its warning
    "known after a datagram": (capture(management(1), datagram(1), management(1), datagram(2)), [1, 1, 2], ""),
    "second radio": (capture(own(0), datagram(0, -5), management(0), datagram(1)), [1], ""),
    "new id": (capture(datagram(1), build.radiotap(1, hello(2, 1)), management(1)), [1, 2, 2], ""),
    "relayed": (capture(datagram(1), patched(build.radiotap(1, hello(2, 1)), 16, b"\2")), [1, 1], ""),
    "bad FCS": (capture(datagram(1), BAD_FCS), [1], ""),
    "snapped": (capture(datagram(1)) + struct.pack("<4I", build.SECOND, 0, 200, len(LONG)) + LONG[:200], [1, 1], ""),
    "truncated": (capture(datagram(1), datagram(2))[:-5], [1], "damaged, cut"),
    "renumbered host": (capture(own(3), own(0), datagram(1)), [1], ""),
    "wrong host": (capture(own(3), datagram(1)), [1], "captured by the radio of node 3"),
    "outsider": (capture(datagram(7)), [7], "not in this run (7)"),
    "placeholder": (capture(datagram(1, -128)), [1], "-128 dBm"),
    "wrong clock": (capture(datagram(1), start=-30), [1], "covers -30 to -30 s"),
    "clock ahead": (capture(datagram(1), datagram(1), start=70), [1, 1], "covers 70 to 71 s"),
    "ethernet": (build.pcap([build.ethernet(1, hello(1, 1))]), [], "--monitor"),
}


@pytest.mark.parametrize("case", CASES)
def test_senders_and_warnings(tmp_path, case):
    data, senders, warning = CASES[case]
    table, result = read_signals(field_run(tmp_path, {"0.pcap": data}))
    assert table["sender"].to_pylist() == senders
    assert [warning in str(item) for item in result.warnings] == [True] * bool(warning)


@pytest.mark.parametrize("names", [("0.pcap", "0.pcap1"), ("0.pcap.1", "0.pcap")], ids=["tcpdump", "logrotate"])
def test_a_transmitter_stays_known_in_the_next_file_of_a_rotated_capture(tmp_path, names):
    pieces = capture(management(1), datagram(1)), capture(management(1), management(2), datagram(2), start=2)
    table, result = read_signals(field_run(tmp_path, dict(zip(names, pieces))))
    assert sorted(zip(table["t"].to_pylist(), table["sender"].to_pylist())) == [(1, 1), (2, 1), (4, 2)]
    assert not result.warnings


def test_a_damaged_file_is_named_and_the_others_are_read(tmp_path):
    files = {"0.pcap": capture(datagram(1)), "0.pcap1": b"no capture", "0.pcap2": capture(datagram(2), start=2)}
    table, result = read_signals(field_run(tmp_path, files))
    assert table["sender"].to_pylist() == [1, 2]
    assert [item.key for item in result.warnings] == ["captures/0.pcap1"]


def test_a_capture_is_summarized_over_all_its_files_and_batches(tmp_path, monkeypatch):
    monkeypatch.setattr(decode, "BATCH_ROWS", 1)
    monkeypatch.setattr("roamcast.analysis.io.warehouse.BATCH_ROWS", 1)
    files = {
        "0.pcap": capture(datagram(1, -50), datagram(1, -51), start=-30),
        "0.pcap1": capture(datagram(1, -60), datagram(2, -60), datagram(1, -61), start=10),
        "0.pcap2": capture(datagram(1, -70), datagram(1, -71), start=55),
    }
    table, result = read_signals(field_run(tmp_path, files))
    assert table["t"].to_pylist() == [-30, -29, 10, 11, 12, 55, 56]
    assert result.signals == Signals({-61: 1, -60: 2})  # of the measured window
    [warning] = result.warnings
    assert (warning.key, warning.message.partition(" of ")[0]) == ("captures/0.pcap", "covers -30 to 56 s")


def test_the_files_of_a_capture_are_ordered_by_their_first_frames(tmp_path, monkeypatch):
    monkeypatch.setattr(decode, "BATCH_ROWS", 1)
    files = {"0.pcap": capture(management(1), start=1), "0.pcap.1": capture(datagram(1), datagram(2), datagram(2))}
    table, _ = read_signals(field_run(tmp_path, files))
    assert sorted(table["sender"].to_pylist()) == [1, 1, 2, 2]


@pytest.mark.parametrize("frames", [{-70: 1}, {-90: 1, -60: 1}, {-90: 2, -71: 19, -70: 1, -50: 22}])
@pytest.mark.parametrize("percent", [5, 50])
def test_percentiles_of_the_counts_equal_those_of_the_frames(frames, percent):
    levels = np.repeat(list(frames), list(frames.values()))
    assert _level(Signals(frames), percent) == pytest.approx(np.percentile(levels, percent))


@pytest.mark.extended
def test_the_analysis_reports_the_signals_of_hosts_only(tmp_path, study):
    data = capture(*(datagram(2, level) for level in (-50, -60, -70, -80, -90)))
    result = study(field_run(tmp_path, dict.fromkeys(("0.pcap", "1.pcap", "walk.pcap"), data)).path)
    assert result.tables.read("signals")["receiver"].to_pylist() == [0] * 5 + [1] * 5
    assert (result.numbers["signal_median"], result.numbers["signal_weak"]) == (-70, -90)
    assert [item.key for item in result.diagnostics if item.code == "capture-info"] == ["captures/walk.pcap"]


@pytest.mark.parametrize("gain", [0, 10])
def test_a_fade_is_the_signal_minus_the_path_loss_model(tmp_path, gain):
    files = {"0.air.pcap": capture(datagram(1, gain - 64), datagram(1, gain - 88))}
    run = field_run(tmp_path, files, path_loss={"signal": -30, "distance": 1, "exponent": 3})
    run.scenario["radio"]["tx_power"] = 15
    run.scenario["hosts"]["1"] = {"tx_power": 15 + gain}
    trajectories = [mobility.Trajectory([0], [[0, 0]]), mobility.Trajectory([0, 2], [[6, 8], [114, 152]])]
    signals, result = read_signals(replace(run, window=(0, 60)), mobility.Movement(["0", "1"], trajectories, 30))
    table = signals.to_pydict()
    assert table["distance"] + table["model"] + table["fade"] == pytest.approx([10, 100, gain - 60, gain - 90, -4, 2])
    assert result.fades == pytest.approx((-1, 3))


def test_a_row_has_its_frames_rate_and_size_and_only_the_window_counts_for_the_fades(tmp_path):
    frames = datagram(2, -40), build.radiotap(2, hello(2, 1), signal=-33, rate=108)
    model = {"signal": -30, "distance": 20, "exponent": 3}  # Within the reference distance, the signal is constant.
    run = field_run(tmp_path, {"1.pcap": capture(*frames, start=4)}, path_loss=model)
    places = [mobility.Trajectory([0], [point]) for point in ([90, 90], [1, 2], [4, 6])]
    table, result = read_signals(replace(run, window=(5, 60)), mobility.Movement(list("abc"), places, 60))
    size = len(build.ieee802_11(2, hello(2, 1))) + 4
    assert [tuple(row.values()) for row in table.to_pylist()] == [
        (1, 2, 4, -40, 6e6, size, 5, -30, -10, False),
        (1, 2, 5, -33, 54e6, size, 5, -30, -3, True),
    ]
    assert result.fades == (-3, 0)
