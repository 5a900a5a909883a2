"""A study of two reconcilers on three traces, whose runs have repairs and handoffs."""

import fcntl
import os
import shutil
from contextlib import chdir
from pathlib import Path
from unittest.mock import patch

import pytest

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


def copy(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """Return a new folder with the traces, and with the study in studies/small. All test processes share one sweep."""
    shared = tmp_path_factory.getbasetemp()
    if "PYTEST_XDIST_WORKER" in os.environ:
        shared = shared.parent
    original = shared / "small-study"
    with (shared / "small-study.lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not original.exists():
            folder = tmp_path_factory.mktemp("sweep")
            _sweep(folder)
            folder.rename(original)  # the study and its traces have moved together
    return shutil.copytree(original, tmp_path_factory.mktemp("study") / "project")


def _sweep(folder: Path) -> None:
    options = ["--hosts", "8", "--duration", "30", "--set", "area=[260,260]", "--set", "speed=[10,14]"]
    target = "traces/{seed}.ns_movements"
    here("trace", "generate", "random_waypoint", target, *options, "--seeds", "1-3", cwd=folder).check_returncode()
    (folder / "small.toml").write_text(STUDY)
    with chdir(folder), patch.object(engine, "run_all", run_here):
        roamcast.sweep(folder / "small.toml", folder / "studies/small")
