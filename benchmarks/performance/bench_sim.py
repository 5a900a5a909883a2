"""The CPU time and memory of `roamcast run` in the simulator, from start to exit, with records and captures."""

from __future__ import annotations

import json
import os
import subprocess
import tempfile
from pathlib import Path
from typing import NamedTuple

from benchmarks.performance.builds import Build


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
        command = [*build.command, "run", file, "--no-analysis", "--out", out]
        with subprocess.Popen(command, env=build.env, stdout=subprocess.PIPE, stderr=subprocess.STDOUT) as process:
            output = process.stdout.read().decode()
            _, status, usage = os.wait4(process.pid, 0)
        if status:
            raise RuntimeError(f"the run failed ({build.name}):\n{output}")
        manifest = json.loads((out / "manifest.json").read_text())
    cpu = usage.ru_utime + usage.ru_stime
    memory = usage.ru_maxrss * 1024 / 1e6
    return Run(cpu, memory, manifest["fidelity"]["receptions"])
