"""A small study for the tests of sweeps."""

from pathlib import Path
from unittest.mock import patch

from roamcast.experiments.studies import study
from roamcast.topologies.scenario import study as studies

BASE = """
[run]
duration = 20
warm_up = 3
deadline = 3
grace = 1
[hosts]
count = 5
[mobility]
area = [150, 150]
speed = [2, 8]
[radio]
range = 80
[workload]
kinds = 2
publish_interval = 2
"""
STUDY = 'base = "base.toml"\nseeds = "1-2"\n[grid]\nnode.reconcile = ["path", "strawman"]\n'


def write_study(folder: Path, text: str = STUDY, base: str = BASE) -> studies.Study:
    (folder / "base.toml").write_text(base)
    (folder / "mine.toml").write_text(text)
    return studies.load(folder / "mine.toml")


def run_in_turn(execute, runs, on_result, *_) -> None:
    """Execute runs as `engine.run_all` does, but in this process, which saves the time of a Spark job for each."""
    for params in runs:
        on_result(params, execute(params))


def sweep_in_turn(path: Path, out: Path, **options) -> study.Outcome:
    with patch.object(study.engine, "run_all", run_in_turn):
        return study.sweep(studies.load(path), out, **options)
