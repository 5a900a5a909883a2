"""Python files in the working directory are never imported, not even by Spark's workers."""

import json
import subprocess
import sys
from pathlib import Path

import pytest

from tests.analysis.support.rundirs import network
from tests.support.command import ENVIRONMENT
from tests.support.module_shadowing import as_installed, poisoned

ROOT = Path(__file__).resolve().parents[2]


@pytest.mark.expensive
@pytest.mark.parametrize("way", ["launcher", "pip"])
def test_files_in_a_run_directory_are_not_imported(tmp_path, way):
    """Run `analyse` and `compare`, which start Spark's Python workers, inside the run directory."""
    marker = tmp_path / "ran"
    elsewhere = tmp_path / "bin"
    elsewhere.mkdir()
    run = poisoned(network(3, 15.0, 4, deadline=5.0).write(tmp_path / "run"), marker)
    command = [sys.executable, "-P", "-m", "roamcast.cli"] if way == "launcher" else as_installed(elsewhere)
    words = ["analyse", "."]
    if way == "pip":
        network(3, 15.0, 5, deadline=5.0).write(tmp_path / "other")
        words = ["compare", ".", "--with", "../other"]
    done = subprocess.run(
        [*command, *words],
        cwd=run,
        env=ENVIRONMENT | {"PYTHONPATH": f"{ROOT}/src:{ROOT}"},
        capture_output=True,
        text=True,
        check=False,
    )
    assert done.returncode == 0, done.stdout + done.stderr
    assert not marker.exists(), marker.read_text()


@pytest.mark.expensive
def test_files_in_a_sweep_folder_are_not_imported(tmp_path):
    """A sweep that is started in the folder of its results."""
    folder = tmp_path / "results"
    folder.mkdir()
    poisoned(folder, marker := tmp_path / "ran")
    code = (
        "from pathlib import Path; from roamcast.experiments.studies import engine\n"
        "from roamcast.extensions.papers.experiments import result_files\n"
        "from roamcast.extensions.papers.experiments import simulators\n"
        "engine.run_all(simulators.execute, [{'dispatchers': 12, 'available': 12, 'seed': 1}], "
        "lambda given, result: result_files.write(Path('a.json'), result))"
    )
    done = subprocess.run(
        [sys.executable, "-P", "-c", code],
        cwd=folder,
        env=ENVIRONMENT | {"PYTHONPATH": f"{ROOT}/src:{ROOT}"},
        capture_output=True,
        text=True,
        check=False,
    )
    assert done.returncode == 0, done.stderr
    assert json.loads(next(folder.glob("*.json")).read_text().splitlines()[1])["link_messages"]
    assert not marker.exists(), marker.read_text()
