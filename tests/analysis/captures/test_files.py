"""Finding the captures in a folder, and the host of each."""

import pytest

from roamcast.analysis.captures.files import GZIP_RATIO, CaptureSet, list_captures
from roamcast.analysis.captures.scan import read_split, split_captures
from tests.analysis.support import captures as build
from tests.analysis.support.in_memory import run_of
from tests.analysis.support.rundirs import Log


def listing(folder, *names):
    for name in names:
        (folder / name).touch()
    captures, skipped = list_captures(folder)
    return {capture.path.name: (capture.name, capture.host) for capture in captures}, skipped


def test_only_a_plain_number_names_a_host(tmp_path):
    expected = {
        "10.0.0.2.pcap": ("10.0.0.2", None),
        "2.4GHz.pcap.gz": ("2.4GHz", None),
        "03.cap": ("03", None),
        "0.PCAPNG": ("0", 0),
    }
    assert listing(tmp_path, *expected, "medium.jsonl", "a.pcap.sha256", "._0.pcap") == (expected, [])


def test_the_air_capture_replaces_the_ethernet_capture(tmp_path):
    assert listing(tmp_path, "2.pcap", "2.air.pcap") == ({"2.air.pcap": ("2", 2)}, [])


@pytest.mark.parametrize(
    "names",
    [
        ("2.pcap", "2.pcap1", "2.pcap10"),
        ("2.pcap00", "2.pcap01.gz"),
        ("2.air.pcap", "2.air.pcap.1", "2.air.pcap.2.gz"),
        ("2_00001_20260101120000.pcapng", "2_00002_20260101120100.pcapng"),
        ("2.air_00000_20260101120000.pcap", "2.air_00001_20260101120100.pcap"),
    ],
)
def test_rotated_files_belong_to_one_capture(tmp_path, names):
    assert listing(tmp_path, *names) == (dict.fromkeys(names, ("2", 2)), [])


def test_the_file_that_editcap_has_split_is_skipped_beside_its_pieces(tmp_path):
    piece = "2_00000_20260101120000.pcap"
    assert listing(tmp_path, "2.pcap", piece) == ({piece: ("2", 2)}, ["2.pcap"])


@pytest.mark.parametrize("name", ["walk.pcap1.xz", "other.pcapng.zst", "walk.pcap.gz", "walk.pcapng"])
def test_copies_and_unsupported_extensions_are_reported(tmp_path, name):
    assert listing(tmp_path, "walk.pcap", name) == ({"walk.pcap": ("walk", None)}, [name])


@pytest.mark.parametrize(("world", "on_air"), [("mininet", [False, True]), ("field", [True, True])])
def test_the_frames_of_a_wired_host_take_no_airtime(tmp_path, world, on_air):
    files = {
        "0.pcap": build.pcap([build.ethernet(0, build.hello(0, 1))]),
        "1.air.pcap": build.pcap([build.radiotap(0, build.hello(0, 1))], 127),
    }
    splits = split_captures(CaptureSet.of_run(build.field_run(tmp_path, files, world=world)))
    assert [batch["estimated_airtime"][0].as_py() > 0 for split in splits for batch in read_split(split)] == on_air


def test_without_any_air_capture_no_host_counts_as_wired(tmp_path):
    assert not CaptureSet.of_run(build.field_run(tmp_path, {"0.pcap": b""}, world="mininet")).wired_hosts


def test_a_gzipped_file_counts_with_its_estimated_size(tmp_path):
    run = build.field_run(tmp_path, {"0.pcap": bytes(100), "1.pcap.gz": bytes(10)})
    assert CaptureSet.of_run(run).size == 100 + 10 * GZIP_RATIO


@pytest.mark.parametrize(
    ("world", "radio", "rates"),
    [
        ("sim", {"data_rate": 11e6, "standard": "802.11b"}, (1e6, 11e6, "802.11b")),
        ("netns", {}, (1e6, 2e6, "802.11a")),
        ("hwsim", {}, (1e6, 2e6, "802.11a")),
        ("field", {"standard": "802.11b"}, (1e6, 2e6, None)),
    ],
)
def test_the_radios_rates_precede_the_nodes_and_only_the_emulated_medium_has_a_standard(world, radio, rates):
    scenario = {"node": {"base_rate": 1e6, "data_rate": 2e6}, "radio": radio}
    assert CaptureSet("", [], run_of(Log(1, 60.0, world=world), scenario=scenario)).rates == rates
