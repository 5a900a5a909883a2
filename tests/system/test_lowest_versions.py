"""Roamcast with the lowest version of each dependency that pyproject.toml admits. This needs a package index."""

import os
import re
import subprocess
import sys
import tomllib
from pathlib import Path

import pytest
import uv

from roamcast.cli.bootstrap import pip
from tests.support.checkout import ROOT

PROJECT = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]
EXTRAS = ("lab", "sign", "encryption", "mqtt")
REQUIREMENTS = PROJECT["dependencies"] + [line for extra in EXTRAS for line in PROJECT["optional-dependencies"][extra]]
# The main job, and for each dependency that it leaves out, tests that use it.
TESTS = (
    "tests/system/test_main_job.py::test_a_run_ends_with_its_table_and_its_report",
    "tests/analysis/comparison/test_confidence.py",  # SciPy's statistics
    "tests/cli/commands/test_completion.py",  # shtab
    "tests/emulation/capture/test_dissect.py",  # Scapy
    # packaging
    "tests/extensions/deployment/fleet/test_wheelhouse.py::test_the_wheels_follow_the_python_of_the_device",
    "tests/mobility/obstacles",  # Shapely
    "tests/mobility/test_geo.py",  # pyproj
    "tests/node/host/keys",  # cryptography
    "tests/node/host/test_refusals.py",  # trio
    "tests/extensions/deployment/mqtt/test_mosquitto.py::test_pictures_above_the_limit_of_the_node_or_the_far_broker_become_notices",
)
STUDY = f"""
base = "{ROOT}/topologies/chain-5.toml"
seeds = "1-2"
grid.radio.loss = [0.0, 0.1]
"""


def test_each_dependency_has_a_lower_bound():
    assert [line for line in REQUIREMENTS if not re.match(r"[\w-]+>=", line)] == []


@pytest.fixture
def python(tmp_path) -> Path:
    """The interpreter of a new environment."""
    interpreter = tmp_path / "venv/bin/python"
    subprocess.run([sys.executable, "-I", "-m", "venv", "--without-pip", tmp_path / "venv"], check=True)
    command = pip.command(interpreter, tmp_path)
    variables = pip.environment(command, tmp_path)
    options, settings = pip.uv_settings(pip.configuration(command, variables))
    install = [uv.find_uv_bin(), "pip", "install", "--no-cache", f"--python={interpreter}", *options]
    lowest = ["--resolution=lowest-direct", "--only-binary=:all:", "--no-binary=pyspark", *REQUIREMENTS]
    for packages in (
        ["pytest", "pytest-timeout", "hypothesis"],
        ["--reinstall", *lowest],
    ):  # pytest must not raise a version
        subprocess.run([*install, *packages], env=settings | variables, check=True)
    return interpreter


@pytest.mark.expensive
def test_the_main_job_works_with_the_lowest_versions(python, tmp_path, tmp_path_factory):
    def run(*arguments: object) -> str:
        variables = os.environ | {"PYTHONPATH": str(ROOT / "src")}
        done = subprocess.run(
            [python, *map(str, arguments)], cwd=tmp_path, env=variables, capture_output=True, text=True
        )
        assert done.returncode == 0, done.stdout + done.stderr
        return done.stdout

    folder = tmp_path_factory.mktemp("low")  # a short name, for the paths of sockets
    run("-m", "pytest", "-m", "", f"--basetemp={folder}", *(ROOT / test for test in TESTS))
    (tmp_path / "study.toml").write_text(STUDY)
    run("-m", "roamcast.cli", "sweep", "study.toml", "--out", "study")
    assert run("-m", "roamcast.cli", "sql", "study", "SELECT count(*) FROM runs").split()[-1] == "4"
    run("-m", "roamcast.cli", "plot", "study", "--out", "figures")
    assert list(tmp_path.glob("figures/*.png"))
