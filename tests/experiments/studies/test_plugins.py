"""Developing a plug-in: its exceptions, its counters, and sweeps after an edit."""

import json
import os
import re
import subprocess
import sys

import pytest

from roamcast.analysis import AnalysisError, load
from roamcast.analysis.definitions import registry
from roamcast.experiments.studies import study
from tests.support import command
from tests.support.inputs.study import write_study

STRATEGY = """from roamcast.node.strategies.strategy import MeshStrategy
from rule import probability

class Degree(MeshStrategy):
    counters = ["heard", "unused"]
    uses = ["neighbors"]

    def on_event(self, event, sender, header):
        if sender is not None:
            self.count("heard", 0.5)
        if sender is None or self.random.random() < probability(self.parameters.k, len(self.neighbors)):
            self.broadcast_event(event)

PARTS = {"strategy": {"degree": {"part": Degree, "doc": "gossip", "parameters": {"k": {"default": 2.0}}}}}
"""
CHAIN = """
run = { duration = 9, deadline = 2 }
mobility.positions = [[0, 0], [100, 0], [200, 0]]
node.strategy = "degree"
workload.subscribe = [{ hosts = [2], filter = "x = 1" }]
workload.publish = [{ hosts = [0], at = 5, event = { x = 1 } }]
"""
STUDY = """
base = "chain.toml"
seeds = "1"
settings = [{ node.parameters.k = 0.0 }, { node.parameters.k = 2.0 }, { node.strategy = "flood" }]
"""
PLUGIN = "ROAMCAST_ROUTING_PLUGINS=degree.py"
DIVISION = r"on host 1 at 5\.00\d+ s: ZeroDivisionError: .*, at \S*rule\.py:2, called from \S*degree\.py:11"


@pytest.fixture
def shell(tmp_path):
    """Return a function that runs a command line in a folder with the plug-in."""
    (tmp_path / "degree.py").write_text(STRATEGY)
    (tmp_path / "rule.py").write_text("def probability(k, degree):\n    return 1 / (degree / k)\n")
    (tmp_path / "chain.toml").write_text(CHAIN)
    (tmp_path / "k.toml").write_text(STUDY)
    (tmp_path / "roamcast").write_text(f'#!/bin/sh\nexec "{sys.executable}" -P -m roamcast.cli "$@"\n')
    (tmp_path / "roamcast").chmod(0o755)
    env = command.ENVIRONMENT | {"PATH": f"{tmp_path}:{os.environ['PATH']}"}
    return lambda line: subprocess.run(line, shell=True, cwd=tmp_path, env=env, capture_output=True, text=True)


@pytest.mark.expensive
def test_a_sweep_locates_an_exception_and_repeats_the_affected_runs_after_the_fix(shell, tmp_path):
    first = shell(f"{PLUGIN} roamcast sweep k.toml -j 1")
    assert first.returncode == 1, first.stderr
    [repeat] = re.findall(f"{DIVISION}; to repeat the run: (.*)", first.stderr)
    single = shell(f"{repeat} --measure")
    assert single.returncode == 1
    assert re.search(DIVISION, single.stderr)[0] in first.stderr

    (tmp_path / "rule.py").write_text("def probability(k, degree):\n    return k / degree\n")
    (tmp_path / "degree.py").write_text(STRATEGY.replace("0.5", "1.5"))
    assert json.loads(shell(f"{repeat} --measure --json").stdout)["numbers"]["counter_heard"] == 1.5
    second = shell(f"{PLUGIN} roamcast sweep k.toml -j 1")
    assert "2 runs done, 1 of them because the code has changed; 1 results reused" in second.stdout, second.stderr
    assert not list(tmp_path.glob("studies/k/failed/*"))
    assert len(load(tmp_path / "studies/k/tables")) == 3

    results = load(tmp_path / "studies/k")  # this process lacks the plug-in
    assert results.metrics()["counter_heard"].fillna(-1).tolist() == [1.5, 3, -1]
    assert "counter_heard" in (tmp_path / "studies/k/runs.csv").read_text()
    gossip = results.where(strategy="degree")
    assert gossip.chart("counter_heard").points[["x", "mean"]].values.tolist() == [[0, 1.5], [2, 3]]
    assert gossip.compare().differences().set_index("key").loc["counter_heard", "difference"] == 1.5
    assert re.search(r"Counters +heard +3\n +unused +0\n", gossip.where(k=2).summary().table(brief=True))


@pytest.mark.expensive
def test_an_exception_in_a_timer_names_its_host(shell, tmp_path):
    (tmp_path / "degree.py").write_text(
        STRATEGY.replace('self.count("heard", 0.5)', "self.call_later(1, lambda: [][0])")
    )
    done = shell(f"{PLUGIN} roamcast run chain.toml --no-analysis --seed 7 --set radio.range=120")
    assert done.returncode == 1
    assert re.search(r"on host 1 at 6\.00\d+ s: IndexError: .*, at \S*degree\.py:10\n", done.stderr)
    assert done.stderr.endswith(f"{PLUGIN} roamcast run chain.toml --set radio.range=120 --seed 7 --measure\n")


def test_a_process_with_an_outdated_plugin_refuses_to_sweep(tmp_path, monkeypatch):
    (tmp_path / "mine.py").write_text("METRICS = []\n")
    monkeypatch.setenv("ROAMCAST_METRIC_PLUGINS", str(tmp_path / "mine.py"))
    study.plugins.discover(study.METRIC_PLUGINS)
    (tmp_path / "mine.py").write_text("METRICS = []  # edited\n")
    with pytest.raises(AnalysisError, match="mine.py: its code has changed since it was loaded; restart Python"):
        study.sweep(write_study(tmp_path), tmp_path / "out")


def test_an_exception_in_a_metric_names_its_line(tmp_path, monkeypatch):
    (tmp_path / "mine.py").write_text(
        "from roamcast.analysis.definitions.registry import Metric, Sent, of\n"
        "METRICS = [Metric('mine', 'Mine', 'mine', 'count', '', of(Sent, lambda facts: 1 / 0), 'fails')]\n"
    )
    monkeypatch.setenv("ROAMCAST_METRIC_PLUGINS", str(tmp_path / "mine.py"))
    [metric] = registry._plugin_metrics()
    with pytest.raises(AnalysisError, match=r"the metric mine failed: ZeroDivisionError: .*mine\.py:2$"):
        metric.formula.function(None)
