"""Catching up over real sockets: the workload of a host that crashes, and a roaming program that restarts."""

import sys

import pytest

from tests.support import runs
from tests.support.netns import LIMITS, NETNS_MARKS

pytestmark = [*NETNS_MARKS, pytest.mark.expensive]

PROGRAM = """
import sys, time
from roamcast import RoamingClient
from roamcast.emulation.addresses import INTERFACE

for count in (2, 8):
    with RoamingClient(INTERFACE, id=2, state=False, catch_up=sys.argv[0] + ".db") as client:
        client.subscribe("n = 1")
        for _ in range(count):
            print(client.receive().id.split(".")[2], flush=True)
    time.sleep(4)
"""
SCENARIO = """
faults = [{{ at = 10, host = 1, action = "crash" }}, {{ at = 25, host = 1, action = "start" }}]
[run]
duration = 45
world = "netns"
{limits}
[mobility]
positions = [[100, 0], [200, 0], [0, 0]]
[radio]
range = 110
[hosts.2]
node = false
command = ["{python}", "{program}"]
[workload]
catch_up = true
subscribe = [{{ hosts = [1], filter = "n = 1" }}]
publish = [{{ hosts = [0], at = 5, every = 1, until = 40, event = {{ n = 1 }} }}]
"""


def test_both_subscribers_get_every_event_once(tmp_path, monkeypatch):
    (tmp_path / "program.py").write_text(PROGRAM)
    text = SCENARIO.format(limits=LIMITS, python=sys.executable, program=tmp_path / "program.py")
    monkeypatch.setenv("PYTHONPATH", f"{runs.ROOT}/src")
    directory = runs.run(runs.scenario_file(tmp_path, text), tmp_path / "run")
    published = [record["event"] for record in runs.of_kind(directory, "published")]
    assert sorted(record["event"] for record in runs.of_kind(directory, "delivered")) == sorted(published)
    numbers = list(map(int, (directory / "programs" / "2.log").read_text().split()))
    assert len(set(numbers)) == 10
    assert numbers[1] + 1 in numbers
