"""Roaming over real UDP sockets in namespaces: one client started by the run, and one in a user's program."""

import json
import sys

import pytest

from tests.support import runs
from tests.support.netns import NETNS_MARKS
from tests.support.real_time import MAX_LATENCY, report_stall, safety

pytestmark = NETNS_MARKS

SECONDS, FROM, TO = 26, 8.0, 20.0  # s: the duration, and the window in which no event may be lost
SCENARIO = """
[run]
duration = {seconds}
deadline = 4
world = "netns"
[run.fidelity]
medium = 60
nodes = 60
positions = 60
host = 60
stall = 60
dropped = 1
[mobility]
trace = "walk.movements"
[radio]
range = 120
[workload]
roam = [4]
[hosts.5]
node = false
command = ["{python}", "{program}", "{out}"]
[[workload.subscribe]]
hosts = [4]
filter = 'kind = "temp"'
[[workload.subscribe]]
hosts = [0, 3]
filter = 'kind = "walk"'
[[workload.publish]]
hosts = [0, 3]
at = 3
every = 0.1
until = 21
event = {{ kind = "temp", number = 1 }}
[[workload.publish]]
hosts = [4]
at = 3
every = 0.4
until = 21
event = {{ kind = "walk" }}
"""


@pytest.fixture(scope="module")
def walk(tmp_path_factory):
    """Four brokers in a row, and two that walk past them at 30 m/s: (run directory, the program's folder)."""
    folder = tmp_path_factory.mktemp("walk")
    (folder / "walk.movements").write_text(
        "0 0 0\n0 100 0\n0 200 0\n0 300 0\n0 0 30 8 0 30 18 300 30 26 300 30\n0 300 40 8 300 40 18 0 40 26 0 40\n"
    )
    (folder / "walk.params").write_text(f"duration={SECONDS}\n")
    text = SCENARIO.format(
        seconds=SECONDS,
        python=sys.executable,
        out=folder / "program.jsonl",
        program=runs.ROOT / "tests" / "system" / "walker.py",
    )
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("PYTHONPATH", f"{runs.ROOT}/src:{runs.ROOT}")
        directory = runs.run(runs.scenario_file(folder, text), folder / "run")
    delivered = [(r["node"], r["client"], r["event"]) for r in runs.of_kind(directory, "delivered")]
    with safety():
        assert len(delivered) == len(set(delivered))
    return directory, folder


@pytest.fixture(autouse=True)
def report_late_nodes(walk):
    """The tests share one run, which only the first test's latency probe observes."""
    if runs.manifest(walk[0])["fidelity"]["nodes"]["worst"] > MAX_LATENCY:
        report_stall()


@pytest.fixture
def program(walk):
    """Return the program's deliveries, its records, and the wall clock time at which the records start."""
    directory, folder = walk
    log = (directory / "programs" / "5.log").read_text().split()
    began = float(log[0]) if log else float("inf")
    after = began - runs.manifest(directory)["epoch"]
    if after > FROM - 4:
        report_stall()
    assert log, "the program did not start"
    came = [json.loads(line) for line in (folder / "program.jsonl").read_text().splitlines()]
    return came, [json.loads(line) for line in (folder / "program.records").read_text().splitlines()], began


def owed(directory, source: int) -> list[str]:
    """Return the events that `source` published in the window, in order."""
    return [
        record["event"]
        for record in runs.of_kind(directory, "published")
        if record["node"] == source and FROM <= record["t"] <= TO
    ]


def check(came: list[str], *owed: list[str]) -> None:
    """Assert exactly-once delivery, in order per publisher."""
    with safety():
        assert len(came) == len(set(came))
    for events in owed:
        assert len(events) > 10
        assert [event for event in came if event in set(events)] == events


@pytest.mark.expensive
def test_the_host_that_roams_loses_nothing(walk):
    directory, _ = walk
    assert len({r["broker"] for r in runs.of_kind(directory, "device_attached") if r["node"] == 4}) >= 2
    assert any(
        r["device"] == 4 and r["outcome"] == "fetched" and r["events"] > 0 for r in runs.of_kind(directory, "handoff")
    )
    check(
        [r["event"] for r in runs.of_kind(directory, "delivered") if r["node"] == 4],
        owed(directory, 0),
        owed(directory, 3),
    )
    for host in (0, 3):
        check([r["event"] for r in runs.of_kind(directory, "delivered") if r["node"] == host], owed(directory, 4))


@pytest.mark.expensive
def test_a_program_with_its_own_roaming_client_loses_nothing(walk, program):
    directory, _ = walk
    came, records, began = program
    assert len({r["broker"] for r in records if r["kind"] == "device_attached"}) >= 2
    check([event for event, _ in came], owed(directory, 0), owed(directory, 3))
    assert (
        came
        == [
            [r["event"], r["recovered"]]
            for r in records
            if r["kind"] == "delivered" and not r["event"].startswith("5.")
        ][: len(came)]
    )  # its notifications agree with the records
    epoch = runs.manifest(directory)["epoch"]
    mine = [r["event"] for r in records if r["kind"] == "published" and FROM <= began + r["t"] - epoch <= TO]
    for host in (0, 3):
        check([r["event"] for r in runs.of_kind(directory, "delivered") if r["node"] == host], mine)
