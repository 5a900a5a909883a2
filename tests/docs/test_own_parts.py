"""The parts of docs/tutorials/own-parts.md, in a simulation and on real nodes."""

import json
import signal
import subprocess
import sys

import pytest

from roamcast import topologies
from roamcast.analysis.pipeline.streaming import MetricsCollector
from roamcast.emulation.observe import observe
from roamcast.node.client import Client
from tests.digests import cases, runs
from tests.node.support.host.field_hosts import QUICK, as_root, hosts, inside, joined, three, until
from tests.node.support.plugins import OWN_PARTS, loaded, selecting
from tests.support import command, pages
from tests.support.netns import needs_netns

__all__ = ["hosts", "three"]  # fixtures

CLIENT = """
from roamcast.node.client.roaming import RoamingClient
from roamcast.node.config import NodeConfig
config = NodeConfig(broker_selection="margin", hello_interval=0.1, secret="only for these tests")
with RoamingClient("radio", id=9, state=False, config=config) as client:
    client.subscribe('kind = "ping"')
    print(client.receive(60).attributes["kind"])
"""
FILES = f"{OWN_PARTS}/lifetime.py:{OWN_PARTS}/margin.py"
CHOSEN = {"parent_selection": "lifetime", "broker_selection": "margin", "handoff_protocol": "ahead"}


@pytest.mark.extended
def test_an_empty_subclass_repeats_the_run_of_the_default_repair(tmp_path):
    (tmp_path / "mine.py").write_text(dict(pages.files("tutorials/own-parts.md"))["mine.py"])
    scenario = cases.scenario_of({"strategy": "subscription"})
    with loaded(tmp_path / "mine.py"):
        assert runs.simulate(selecting(scenario, parent_selection="mine")) == runs.simulate(scenario)


@pytest.mark.extended
def test_the_examples_act_before_links_break():
    scenario = topologies.load(OWN_PARTS / "scenario.toml", {"run.duration": 40})
    departures = set()
    warnings = []
    with loaded(FILES):
        own = selecting(scenario, **CHOSEN)
        collector = MetricsCollector(own)

        def record(time, node, kind, fields):
            collector.record(time, node, kind, fields)
            if kind == "device_detached":
                departures.add(fields["reason"])
            elif kind == "part_phase" and fields["name"] == "warning":
                warnings.append(fields["outcome"])

        observe(own, record)
    metrics = collector.metrics()
    assert warnings.count("switched") > metrics["repairs"]
    assert metrics["counter_notices"] > 0
    assert "better_broker" in departures
    assert metrics["twice"] == 0


@pytest.mark.expensive
@pytest.mark.real_time
@needs_netns
def test_the_examples_run_in_netns(tmp_path):
    # Host 2 starts below host 0, because it cannot hear host 1 yet. It then drives out of host 0's range, while
    # host 1 stays in range of both.
    (tmp_path / "drive.movements").write_text("0 0 0\n0 100 50\n0 100 0 6 100 0 16 220 0\n0 0 60\n")
    (tmp_path / "drive.toml").write_text(
        "run = { duration = 18, deadline = 1 }\n"
        'mobility.trace = "drive.movements"\n'
        "radio.range = 180\n"
        'faults = [{ at = 0, action = "cut", link = [1, 2] }, { at = 5, action = "restore", link = [1, 2] }]\n'
        "workload = { kinds = 1, subscriptions = 1, publish_interval = 0.5, roam = [3] }\n"
    )
    settings = [f"--set=node.{key}={name}" for key, name in CHOSEN.items()]
    run = [sys.executable, "-m", "roamcast.cli", "run", "drive.toml", "--world=netns", "--no-analysis", "--out=run"]
    environment = command.ENVIRONMENT | {"ROAMCAST_ROUTING_PLUGINS": FILES}
    done = subprocess.run([*run, *settings], cwd=tmp_path, env=environment, capture_output=True, text=True)
    assert done.returncode in (0, 3), done.stderr  # 3: a busy machine, which is irrelevant here

    def records(host, kind):
        lines = map(json.loads, (tmp_path / f"run/nodes/{host}.jsonl").read_text().splitlines())
        return [line for line in lines if line["kind"] == kind]

    assert records(2, "tree_state")[-1]["parent"] == 1
    assert "switched" in [record["outcome"] for record in records(2, "part_phase")]
    assert records(3, "delivered")


@pytest.mark.expensive
@pytest.mark.real_time
@pytest.mark.needs("ip", "nsenter")
@as_root
def test_the_examples_run_on_real_nodes(three, tmp_path, monkeypatch):
    monkeypatch.setenv("ROAMCAST_ROUTING_PLUGINS", FILES)
    own = 'parent_selection = "lifetime"\nhandoff_protocol = "ahead"\nparameters = { reach = 80.0 }\n'
    (tmp_path / "quick.toml").write_text(QUICK + own)
    for host in three:
        host.start()
        host.ready()
    joined(three)
    last = three[-1]
    parent = until(lambda: last.kinds("tree_state")[-1]["parent"], "no parent")
    for host in three:  # all hear each other, but the parent seems to be out of reach
        with Client(host.socket) as client:
            client.set_position(100 if host.node == parent else 0, 0)
    until(lambda: "switched" in [record["outcome"] for record in last.kinds("part_phase")], "no switch")

    last.end(signal.SIGKILL)
    environment = command.ENVIRONMENT | {"ROAMCAST_ROUTING_PLUGINS": FILES}
    program = [*inside(last.namespace), sys.executable, "-c", CLIENT]
    with subprocess.Popen(program, env=environment, stdout=subprocess.PIPE, text=True) as roaming:
        with Client(three[0].socket) as publisher:
            until(lambda: publisher.publish({"kind": "ping"}) and roaming.poll() is not None, "the client hangs")
        assert roaming.stdout.read() == "ping\n"
