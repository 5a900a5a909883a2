"""Six real nodes on one bridge follow a random-waypoint trace, with wall clocks that are hours apart."""

import subprocess
import time
from contextlib import ExitStack

import pytest

from roamcast import topologies
from roamcast.analysis.pipeline.driver import analyse_run
from roamcast.emulation import runner
from roamcast.emulation.clocks import alignment
from roamcast.emulation.workload.plan import all_events
from roamcast.extensions.deployment import desk
from roamcast.extensions.deployment.collect import collect
from roamcast.node.client import Client
from tests.node.support.host.field_hosts import Host, as_root, bridged, environment
from tests.support.inputs import walks

pytestmark = [pytest.mark.expensive, pytest.mark.needs("ip", "nsenter"), pytest.mark.real_time, as_root]
HOUR = 3600.0
LAG = 0.03  # s by which node 1 is told to start late


def start(host: Host) -> None:
    site = host.folder / f"site-{host.node}"
    site.mkdir()
    (site / "sitecustomize.py").write_text(f"import time\ntime.time = lambda now=time.time: now() - {host.node * HOUR}")
    variables = environment() | {"PYTHONPATH": f"{site}:{environment()['PYTHONPATH']}"}
    command = host.command("--config", str(host.folder / "park.toml"), "--schedule", f"{host.folder}/{host.node}.json")
    host.process = subprocess.Popen(command, env=variables, stderr=subprocess.PIPE, text=True)


def play(scenario: topologies.Scenario, folder) -> None:
    with bridged(len(scenario.names)) as namespaces, ExitStack() as stack:
        hosts = [Host(name, node, folder) for node, name in enumerate(namespaces)]
        clients = []
        for host in hosts:
            start(host)
            stack.callback(host.end)
        for host in hosts:
            host.ready()
            clients.append(stack.enter_context(Client(host.socket)))
            clients[-1].subscribe('kind = "walk"')
        schedules = desk.schedules(scenario, range(len(hosts)))
        zero = time.time() + 4
        for node, schedule in schedules.items():
            (folder / "new").write_text(schedule.to_json(zero - node * HOUR + LAG * (node == 1)))
            (folder / "new").rename(folder / f"{node}.json")
        for _, node, event in sorted(all_events(scenario), key=lambda planned: planned[2].time):
            time.sleep(max(zero + event.time - time.time(), 0))
            clients[node].publish(event.attributes, event.payload)
        time.sleep(max(zero + scenario.run.duration + 0.5 - time.time(), 0))


def test_a_desk_run_is_within_three_points_of_the_simulator(tmp_path, monkeypatch):
    # With this seed, no link breaks within 3 s after another forms. In one minute, such a race can decide 9 points.
    scenario = walks.scenario(
        tmp_path, {"run.duration": 60, "run.seed": 4}, walks.PARK + '[node]\nsecret = "only for these tests"'
    )
    play(scenario, tmp_path)
    monkeypatch.setattr(alignment, "_machine_offsets", lambda network: {})  # real devices share no clock
    result = collect([tmp_path], tmp_path / "desk", scenario=scenario)
    assert result.invalid_because == []
    assert result.desk_run.skew == pytest.approx(LAG, abs=result.desk_run.uncertainty + 0.002)

    real = analyse_run(result.path, report=True)
    assert {item.code for item in real.diagnostics if item.level == "warning"} <= {"slow-disk", "withheld-latencies"}
    assert "kept in step" in (report := (result.path / "report.html").read_text())
    assert 'id="map"' in report
    for name, simulated in (("sim", scenario), ("replay", topologies.load(result.path / "scenario.toml"))):
        numbers = analyse_run(runner.run(simulated, tmp_path / name)).numbers
        assert 0.3 < numbers["ratio"] < 0.9  # the trace decides the result
        for key in ("ratio", "bound"):
            assert real.numbers[key] == pytest.approx(numbers[key], abs=0.03), (name, key)
