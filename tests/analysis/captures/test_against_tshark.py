"""The capture tables of a run in which links break, compared with tshark's reading of the same files."""

import re
import subprocess
from collections import Counter
from typing import NamedTuple

import pytest

import roamcast
from roamcast.analysis.captures.files import CaptureSet
from roamcast.analysis.pipeline.driver import analyse_run
from roamcast.analysis.spark.capture_jobs import summarize
from roamcast.emulation import addresses
from roamcast.emulation.capture import dissect
from tests.support.guest import require_mininet

pytestmark = pytest.mark.needs("tshark")
HOSTS = 5
SCENARIO = {
    "run": {"duration": 12, "deadline": 1, "grace": 1},
    "hosts": {"count": HOSTS},
    "mobility": {"area": [280, 280], "speed": 30, "pause": 0},
    "node": {"strategy": "subscription"},
    "workload": {"kinds": 1, "subscriptions": 1, "publish_interval": 0.5},
}
FIELDS = ("roamcast.sender", "ip.dst", "radiotap.data_retries", "_ws.col.Info")
MESSAGE = re.compile(r"(LATE|RELAYED|[A-Z_]+\b(?!\())[^,]*")  # EVENT of DATA(EVENT), but LATE of DATA(LATE(EVENT))


class Frame(NamedTuple):
    capture: int
    sender: int
    recipient: int | None  # None for a broadcast
    retries: int
    types: list[str]


@pytest.fixture(
    scope="module",
    params=[
        pytest.param("sim", marks=pytest.mark.expensive),
        pytest.param("mininet", marks=pytest.mark.wifi),
    ],
)
def captures(request, tmp_path_factory) -> CaptureSet:
    if request.param == "mininet":
        require_mininet()
    scenario = roamcast.Scenario(**SCENARIO).replace({"run.world": request.param})
    path = roamcast.record(scenario, tmp_path_factory.mktemp(request.param) / "run", virtual_time=True)
    result = analyse_run(path)
    return CaptureSet.of_run(result.run, result.tables.run_id)


@pytest.fixture(scope="module")
def tables(spark, captures) -> dict[str, list[dict]]:
    [summary] = summarize(spark, [captures])
    return {name: table.to_pylist() for name, table in summary.tables.items()}


@pytest.fixture(scope="module")
def frames(captures, tmp_path_factory) -> list[Frame]:
    """Roamcast's frames in all captures, according to tshark."""
    lua = tmp_path_factory.mktemp("tshark") / "roamcast.lua"
    lua.write_text(dissect.wireshark_lua(), encoding="utf-8")
    command = ["tshark", f"-Xlua_script:{lua}", "-Yroamcast && !icmp", "-Tfields", *(f"-e{name}" for name in FIELDS)]
    hosts = {str(addresses.ipv4(host)): host for host in range(HOSTS)}
    frames = []
    for capture in captures.captures:
        for line in subprocess.check_output([*command, "-r", capture.path], text=True).splitlines():
            sender, address, retries, info = line.split("\t")
            types = MESSAGE.findall(info)
            frames.append(Frame(capture.host, int(sender), hosts.get(address), int(retries or 0), types))
    return frames


def test_attempts_by_message_type(tables, frames):
    sent = [frame for frame in frames if frame.capture == frame.sender]
    expected = Counter(name for frame in sent for name in frame.types * (1 + frame.retries))
    assert {"PROBE", "ADDRESSED"} <= expected.keys()  # links broke, and unicasts got a broadcast copy
    assert {row["type"]: row["messages"] for row in tables["airtime"] if row["family"]} == expected


def test_received_frames_by_link(tables, frames):
    expected = Counter((frame.sender, str(frame.capture)) for frame in frames if frame.capture != frame.sender)
    assert {(row["sender"], row["receiver"]): row["frames"] for row in tables["hearing"] if row["frames"]} == expected


def test_retries_by_link(captures, tables, frames):
    expected = Counter((frame.sender, frame.recipient) for frame in frames for _ in range(frame.retries))
    assert bool(expected) == (captures.run.world != "sim")  # Ethernet captures show no retries
    rows = [row for row in tables["channels"] if row["radio_retries"]]
    assert {(row["sender"], row["receiver"]): row["radio_retries"] for row in rows} == expected


def test_records_disagree_only_about_datagrams_that_tshark_misses_too(captures, tables, frames):
    if captures.run.world == "sim":
        assert tables["disagreements"] == []
    sent = Counter(frame.sender for frame in frames if frame.capture == frame.sender)
    for row in tables["disagreements"]:
        assert row["frames"] < row["records"], row
        if row["what"] == "datagrams sent":
            assert row["frames"] == sent[row["node"]]
