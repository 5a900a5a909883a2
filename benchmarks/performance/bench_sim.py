"""The CPU time and memory of `roamcast run` in the simulator, from start to exit, with records and captures."""

import json
import tempfile
from pathlib import Path
from typing import NamedTuple

from benchmarks.performance.builds import Build
from benchmarks.processes import measure


class Run(NamedTuple):
    cpu: float  # s
    memory: float  # peak resident MB
    receptions: int


def run(build: Build, scenario: str) -> Run:
    """Simulate a scenario given in TOML. Raises RuntimeError if the run fails."""
    with tempfile.TemporaryDirectory() as folder:
        file = Path(folder, "park.toml")
        out = Path(folder, "run")
        file.write_text(scenario)
        cpu, memory, _ = measure([*build.command, "run", file, "--no-analysis", "--out", out], env=build.env)
        manifest = json.loads((out / "manifest.json").read_text())
    return Run(cpu, memory, manifest["fidelity"]["receptions"])
