"""802.11 captures: radiotap namespaces, reported retries, two captures of one host, and fades."""

from __future__ import annotations

import struct
import subprocess

import pyarrow.parquet as pq
import pytest

from roamcast import mobility
from roamcast.analysis.captures import fades, headers, pcap, show
from roamcast.analysis.captures import signal as signals
from roamcast.analysis.captures.headers import MORE, RESTART, VENDOR
from roamcast.analysis.io import run as runs
from roamcast.analysis.io import warehouse
from roamcast.analysis.spark.local import Local
from roamcast.cli.commands import dissect
from roamcast.emulation.capture import radiotap
from roamcast.node.schema.ieee80211 import Phy
from tests.analysis.captures.test_frames import of_hosts, rows
from tests.analysis.support import captures as made
from tests.analysis.support.rundirs import Log

FRAME = made.ieee802_11(1, made.hello(1, 1))
SIGNAL, ANTENNA, VHT, NEXT = 1 << 5, 1 << 11, 1 << 21, RESTART | MORE
HEADERS = {  # bitmaps, fields, the signals in them, the one that counts
    "antennas only": ([NEXT, SIGNAL | ANTENNA | NEXT, SIGNAL | ANTENNA], b"\xba\0\xc4\1", "-70,-60", -60),
    "combined first": ([SIGNAL | NEXT, SIGNAL], b"\xba\xc4", "-70,-60", -70),
    "after an aligned field": ([2 | VHT | NEXT, SIGNAL], bytes(14) + b"\xc4", "-60", -60),
    "after a vendor": ([2 | VENDOR | MORE, SIGNAL | NEXT, SIGNAL], b"\0\0\1\2\3\0\3\0abc\xc4", "-60", -60),
    "field 37 is no signal": ([MORE, SIGNAL], b"\xc4", "", None),
}


def tapped(bitmaps: list[int], fields: bytes) -> bytes:
    return struct.pack(f"<xxH{len(bitmaps)}I", 4 + 4 * len(bitmaps) + len(fields), *bitmaps) + fields + FRAME


@pytest.mark.parametrize("name", HEADERS)
def test_signals_are_found_in_any_namespace(name):
    frame = tapped(*HEADERS[name][:2])
    found = headers.read(headers.RADIOTAP, len(frame), frame)
    assert (found.signal, found.fault, found.payload) == (HEADERS[name][3], None, made.hello(1, 1))


@pytest.mark.extended
@pytest.mark.needs("tshark")
def test_tshark_reads_these_headers_the_same_way(tmp_path):
    failed = radiotap.sent_header(6_000_000, 5180, 3, True) + made.ieee802_11(1, made.hello(1, 1), 0)
    frames = [*(tapped(*one[:2]) for one in HEADERS.values()), failed]
    (tmp_path / "x.pcap").write_bytes(made.pcap(frames, 127))
    fields = ["-eradiotap.dbm_antsignal", "-eradiotap.data_retries", "-eradiotap.txflags"]
    told = subprocess.check_output(["tshark", "-r", tmp_path / "x.pcap", "-Tfields", *fields], text=True)
    assert [line.strip() for line in told.splitlines()] == [*(one[2] for one in HEADERS.values()), "3\t0x0001"]
    first, *_, last = dissect.lines(tmp_path / "x.pcap")
    assert first.endswith(" -60 dBm") and last.endswith(" (sent 4 times) (not acknowledged)")


@pytest.mark.extended
@pytest.mark.parametrize("sniffed", [0, 2], ids=["alone", "with a sniffer"])
def test_retries_that_a_radio_reports_count_once(spark, tmp_path, sniffed):
    event = made.message("EVENT", source=0, epoch=1, sequence=7, published=1.0, hop_count=0, attributes={}, payload=b"")
    datagram = made.datagram(0, 1, made.message("DATA", recipients=[[1, 9, 4]], message=event))
    frame = made.ieee802_11(0, datagram, 1)
    own, sniffer = tmp_path / "own.pcap", tmp_path / "sniffer.pcap"
    own.write_bytes(made.pcap([radiotap.sent_header(6_000_000, 5180, 3, True) + frame], 127))
    sniffer.write_bytes(made.pcap([made.radiotap(0, datagram, 1, retry=k > 0) for k in range(sniffed)], 127))
    found = rows(spark, [own, sniffer], tmp_path / "out")
    assert [tuple(row.values()) for row in found["rates"]] == [("own", "02:00:00:00:00:01", 6e6, 1, 3, 1)]
    (air,), (channel,) = found["airtime"], found["channels"]
    assert (air["messages"], channel["radio_retries"]) == (4, 3)
    assert air["airtime"] == pytest.approx(4 * Phy().frame_time(len(frame) + 4, 6e6))


def receding(folder, path_loss) -> runs.Run:
    """Host 0 hears host 1 from 10 m and, a second later, from 100 m."""
    log = Log(2, 30.0, deadline=5.0)
    log.manifest |= {"epoch": made.SECOND, "path_loss": path_loss}
    path = log.write(folder / "run")
    ways = [mobility.Trajectory([0], [[0, 0]]), mobility.Trajectory([0, 2], [[6, 8], [114, 152]])]
    mobility.write(mobility.Movement(["0", "1"], ways, 30), path / "trace.movements.gz")
    heard = [made.radiotap(1, made.hello(1, k), signal=signal) for k, signal in enumerate((-64, -88))]
    (path / "captures").mkdir(exist_ok=True)
    (path / "captures" / "0.air.pcap").write_bytes(made.pcap(heard, 127))
    for host in (0, 1):
        (path / "captures" / f"{host}.pcap").write_bytes(made.pcap([made.ethernet(1, made.hello(1, 0))]))
    return runs.read(path)


def test_a_host_with_both_captures_is_read_once(tmp_path):
    run = receding(tmp_path, None)
    wanted = [run.path / "captures" / name for name in ("0.air.pcap", "1.pcap")]
    assert warehouse.captures(run) == (wanted, []) and pcap.files(run.path / "captures") == wanted


def test_a_fade_is_the_signal_minus_the_path_loss(tmp_path):
    run = receding(tmp_path, {"signal": -30, "distance": 1, "exponent": 3})
    found = signals.signals(Local(), run, signals.captured(run)[0], tmp_path, fades.model(run)[0])
    table = pq.read_table(tmp_path / "signals.parquet").to_pydict()
    assert table["distance"] + table["model"] + table["fade"] == pytest.approx([10, 100, -60, -90, -4, 2])
    assert signals.fade_facts(found) == pytest.approx((-1, 3))


@pytest.mark.parametrize("path_loss", [3, {"signal": -30}, {"signal": -30, "distance": 0, "exponent": 3}])
def test_a_damaged_path_loss_gets_a_note(tmp_path, path_loss):
    model, (note,) = fades.model(receding(tmp_path, path_loss))
    assert model is None and note.startswith("fades are unknown")


def test_a_broadcast_has_no_retries_whatever_its_header_says():
    frame = radiotap.sent_header(6_000_000, 5180, 1, False) + FRAME
    assert headers.read(headers.RADIOTAP, len(frame), frame).retries == 0


def test_several_runs_need_no_output_folder(tmp_path):
    run = receding(tmp_path, None)
    assert len(show.places(None, [run, run], [tmp_path / "x.pcap"])) == 3


@pytest.mark.extended
def test_the_beacons_of_all_hosts_count_once_each(spark, tmp_path):
    def beacon(host: int) -> bytes:
        return b"\x80" + made.ieee802_11(host, b"")[1:]

    sent, heard = radiotap.sent_header(6_000_000, 5180, 0, False), radiotap.header(6_000_000, 5180, -50)
    captures = {host: made.pcap([sent + beacon(host), heard + beacon((host + 1) % 3)], 127) for host in range(3)}
    (row,) = of_hosts(spark, captures, tmp_path).airtime.to_pylist()
    assert (row["type"], row["messages"]) == ("802.11 beacon", 3)


def test_a_capture_whose_name_only_begins_with_a_number_is_a_sniffers(tmp_path):
    names = {"10.0.0.2.pcap": "10.0.0.2", "2.4GHz.pcap.gz": "2.4GHz", "2.air.pcap": "2", "3.PCAPNG": "3"}
    for name in names:
        (tmp_path / name).touch()
    assert [one.capture for one in pcap.cut(pcap.files(tmp_path))] == list(names.values())
