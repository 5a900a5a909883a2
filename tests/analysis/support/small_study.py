"""A study of two reconcilers on three traces, whose runs have repairs and handoffs."""

from __future__ import annotations

from pathlib import Path
from unittest.mock import patch

import roamcast
from roamcast.experiments.studies import engine
from tests.support.command import here

STUDY = """
seeds = "1-3"
run = { duration = 30, warm_up = 6, deadline = 2 }
mobility.trace = "traces/{seed}.ns_movements"
radio.range = 130
workload = { kinds = 2, subscriptions = 1, publish_interval = 2, roam = [6, 7] }

[grid]
node.reconcile = ["strawman", "informed"]
"""


def run_here(run, runs, on_result, *_):
    """Stands in for `engine.run_all`, because Spark takes longer to start than small runs do."""
    for params in runs:
        on_result(params, run(params))


def sweep(folder: Path) -> Path:
    """Write the traces and the study into a folder, sweep it in this process, and return the study's folder."""
    options = ["--hosts", "8", "--duration", "30", "--set", "area=[260,260]", "--set", "speed=[10,14]"]
    target = "traces/{seed}.ns_movements"
    here("trace", "generate", "random_waypoint", target, *options, "--seeds", "1-3", cwd=folder).check_returncode()
    (folder / "small.toml").write_text(STUDY)
    with patch.object(engine, "run_all", run_here):
        return roamcast.sweep(folder / "small.toml", folder / "studies/small").folder
