"""Scenarios with `node.advertisements = "on"`: what the workload advertises, whole runs, and their analysis."""

import pytest

from roamcast import topologies
from roamcast.analysis.io import run as analysed
from roamcast.analysis.pipeline.driver import analyse_run
from roamcast.emulation import runner
from roamcast.emulation.workload.validation import WorkloadError
from tests.support import runs

ON = runs.CHAIN + '[node]\nadvertisements = "on"\n'
WORKLOAD = """
[workload]
log = "log.csv"
kinds = 40
hosts = [0]
event = { from = "generator" }
[[workload.subscribe]]
hosts = [1]
filter = "kind exists"
[[workload.publish]]
hosts = [0]
every = 1
event = { kind = { zipf = ["a", "b"] }, value = { uniform = [0, 9] } }
[[workload.publish]]  # its end must not withdraw the same advertisement of the table above
hosts = [0]
at = 8
event = { kind = { zipf = ["a", "b"] } }
[[workload.publish]]
hosts = [2]
at = 16
event = { kind = "alarm" }
"""
LOG = "time,host,kind,value\n11,0,logged,3\n17,0,logged,4.5\n"


def deliveries(path):
    return {(record["event"], record["node"]) for record in runs.of_kind(path, "delivered")}


@pytest.mark.extended
def test_a_run_delivers_the_same_with_advertisements_as_without(tmp_path):
    (tmp_path / "log.csv").write_text(LOG)
    scenario = runs.scenario_file(tmp_path, ON + "greetings = false\n" + WORKLOAD)
    on, off = (runs.run(scenario, tmp_path / name, node__advertisements=name) for name in ("on", "off"))
    assert not runs.of_kind(off, "advertised")
    assert {(record["t"], record["node"], record["filter"]) for record in runs.of_kind(on, "advertised")} == {
        (0, 0, 'from = "generator"'),  # 40 kinds are more than a filter can list
        (0, 0, 'kind in ["a", "b"]'),
        (0, 0, 'kind = "logged" and value in [3, 4.5]'),
        (16, 2, 'kind = "alarm"'),
    }
    assert [record["t"] for record in runs.of_kind(on, "unadvertised") if record["node"] == 2] == [16]
    assert deliveries(on) >= deliveries(off) > {("2.1.1", 1)}
    numbers = analyse_run(analysed.read(on)).numbers
    assert numbers["delivered"] == numbers["expected"] > 5
    assert numbers["twice"] == numbers["unpublished"] == numbers["unsubscribed"] == 0


def test_advertisements_save_traffic_when_most_subscriptions_have_no_publisher(tmp_path):
    """Both subscribers watch twenty kinds each, and only one kind is published, at one end of the chain."""
    text = ON + "[[workload.publish]]\nhosts = [0]\nat = 8\nevery = 1\nevent = { kind = 40 }\n"
    for kind in range(20, 60):
        text += f'[[workload.subscribe]]\nhosts = [{kind // 20}]\nat = 7\nfilter = "kind = {kind}"\n'
    scenario = runs.scenario_file(tmp_path, text)
    on, off = (runs.run(scenario, tmp_path / name, node__advertisements=name) for name in ("on", "off"))

    def total(path, way, field, *types):
        return sum(row[field] for one in runs.of_kind(path, "traffic") for row in one[way] if row["type"] in types)

    assert deliveries(on) == deliveries(off) != set()
    assert total(on, "sent", "filters", "SUB") == 2  # one subscription, over both links
    assert total(off, "received", "filters", "SUB") >= 2 * 40
    control = "SUB", "UNSUB", "ADV", "UNADV"
    assert total(on, "sent", "bytes", *control) < total(off, "sent", "bytes", *control) / 5


def test_a_host_advertises_again_when_it_returns(tmp_path):
    text = ON + '[[faults]]\naction = "crash"\nhost = 0\nat = 8\n[[faults]]\naction = "start"\nhost = 0\nat = 10\n'
    path = runs.run(runs.scenario_file(tmp_path, text), tmp_path / "run", workload__kinds=2)
    assert [record["t"] for record in runs.of_kind(path, "advertised") if record["node"] == 0] == [0, 10]
    assert ("0.2.1", 2) in deliveries(path)


def test_roaming_is_refused(tmp_path):
    with pytest.raises(topologies.ScenarioError, match="workload.roam: .* a handoff does not carry advertisements"):
        topologies.load(runs.scenario_file(tmp_path, ON + "[workload]\nroam = [2]\n"))


def test_too_many_advertisements_are_refused_before_the_run(tmp_path):
    tables = "".join(f"[[workload.publish]]\nhosts = [1]\nevent = {{ x = {x} }}\n" for x in range(255))
    with pytest.raises(WorkloadError, match="found 255 different events to advertise at host 1"):
        runner.check(topologies.load(runs.scenario_file(tmp_path, ON + tables)))
