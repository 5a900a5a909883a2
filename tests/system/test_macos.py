"""The laptop's commands work without the interfaces that only Linux has (tests/support/macos).

The test bed (tests/support/machines/testbed.py) runs `fleet` in the same way.
"""

import os
import subprocess
import sys

import pytest

from tests.support.command import MACOS_ENVIRONMENT, ROOT

pytestmark = pytest.mark.expensive

SCENARIO = """
run = { duration = 8, warm_up = 3, grace = 1, deadline = 1 }
mobility.positions = [[0, 0], [50, 0]]
workload = { kinds = 1, subscriptions = 1, publish_interval = 1 }
"""
PROGRAM = """
import sys
from roamcast.cli.main import main

for command in sys.argv[2:]:
    assert main(command.split()) == int(sys.argv[1]), command
"""


def run_commands(folder, *commands, code=0):
    """Run the commands in one process, so that they share their imports and Spark. Each must exit with `code`."""
    (folder / "pair.toml").write_text(SCENARIO)
    result = subprocess.run(
        [sys.executable, "-c", PROGRAM, str(code), *commands],
        cwd=folder,
        env=MACOS_ENVIRONMENT | {"TMPDIR": str(folder)},
        capture_output=True,
        text=True,
        timeout=600,
    )
    assert result.returncode == 0, result.stdout + result.stderr
    return result


def test_simulation_sweeps_and_analysis(tmp_path):
    (tmp_path / "range.toml").write_text('base = "pair.toml"\nseeds = "1"\ngrid.radio.range = [60, 90]')
    of_a_live_worker = tmp_path / f"roamcast-run-{os.getuid()}-{os.getpid()}-a"
    of_a_dead_worker = tmp_path / f"roamcast-run-{os.getuid()}-{2**30}-a"
    of_a_live_worker.mkdir()
    of_a_dead_worker.mkdir()
    result = run_commands(
        tmp_path, "run pair.toml --out run", "sweep range.toml -j 2", "compare studies/range", "doctor"
    )
    assert (tmp_path / "run/report.html").is_file()
    assert "2 runs done" in result.stdout
    assert result.stdout.count("needs Linux") == 3
    assert of_a_live_worker.exists()
    assert not of_a_dead_worker.exists()


def test_features_that_need_linux_say_so_in_one_line(tmp_path):
    commands = [f"run pair.toml -q --no-analysis --world {world}" for world in ("netns", "hwsim", "mininet")]
    commands += ["node", "radio down wlan0", "guest build", "exec run 0", "doctor device"]
    lines = run_commands(tmp_path, *commands, code=2).stderr.splitlines()
    assert ["needs Linux" in line for line in lines] == [True] * len(commands), lines
    assert not (tmp_path / "runs").exists()


def test_every_module_of_the_laptop_can_be_imported():
    """Commands import lazily, so running some of them does not show this."""
    patterns = (
        "analysis/**/[a-z]*.py",
        "cli/commands/**/[a-z]*.py",
        "extensions/deployment/**/[a-z]*.py",
        "extensions/papers/commands/[a-z]*.py",
    )
    paths = [path.relative_to(ROOT) for pattern in patterns for path in ROOT.glob(pattern)]
    program = "\n".join(f"import roamcast.{'.'.join(path.with_suffix('').parts)}" for path in paths)
    subprocess.run([sys.executable, "-c", program], env=MACOS_ENVIRONMENT, check=True)
