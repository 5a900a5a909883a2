"""The parts of docs/tutorials/own-parts.md, in a simulation and on real nodes."""

import json
import subprocess
import sys

import pytest

from roamcast import topologies
from roamcast.analysis.pipeline.streaming import MetricsCollector
from roamcast.emulation.observe import observe
from tests.digests import cases, runs
from tests.node.support.plugins import OWN_PARTS, loaded, selecting
from tests.support import command, pages
from tests.support.netns import needs_netns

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
    with loaded(FILES):
        own = selecting(scenario, **CHOSEN)
        collector = MetricsCollector(own)

        def record(time, node, kind, fields):
            collector.record(time, node, kind, fields)
            if kind == "device_detached":
                departures.add(fields["reason"])

        observe(own, record)
    metrics = collector.metrics()
    assert metrics["counter_early_switches"] > metrics["repairs"]
    assert metrics["counter_notices"] > 0
    assert "better_broker" in departures
    assert metrics["twice"] == 0


@pytest.mark.expensive
@pytest.mark.real_time
@needs_netns
def test_the_examples_run_on_real_nodes(tmp_path):
    # Host 2 starts below host 0. It drives out of that one's range, while host 1 stays in range of both.
    (tmp_path / "drive.movements").write_text("0 0 0\n0 100 50\n0 100 0 6 100 0 16 220 0\n0 0 60\n")
    (tmp_path / "drive.toml").write_text(
        "run = { duration = 18, deadline = 1 }\n"
        'mobility.trace = "drive.movements"\n'
        "radio.range = 180\n"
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
    assert sum(record["amount"] for record in records(2, "counted")) >= 1
    assert records(3, "delivered")
