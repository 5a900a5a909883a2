"""Scenarios and helpers for runs in the world netns."""

import contextlib
import json
import os
import subprocess
import sys
import time
from pathlib import Path

import pytest

from roamcast.emulation.worlds.netns.world import BACKEND
from tests.support import runs

TIMEOUT = 300.0  # s
# the machine may be busy
LIMITS = "[run.fidelity]\nmedium = 60\nnodes = 60\npositions = 60\nhost = 60\nstall = 60\ndropped = 1\n"
CHAIN = (
    """
[run]
duration = 5
deadline = 2
world = "netns"
"""
    + LIMITS
    + """
[mobility]
model = "static"
positions = [[0, 0], [100, 0], [200, 0]]
[node]
hello_interval = 0.2
leader_interval = 0.3
"""
)
_MISSING = BACKEND.missing()
needs_netns = pytest.mark.skipif(bool(_MISSING), reason="; ".join(_MISSING))
NETNS_MARKS = [needs_netns, pytest.mark.real_time]
CLIQUE = """
[run]
duration = {duration}
deadline = 2
world = "netns"
{limits}
[mobility]
model = "static"
positions = [[0, 0], [50, 0], [0, 50], [50, 50], [25, 25], [25, 0]]
[node]
hello_interval = 0.2
leader_interval = 0.3
[[workload.subscribe]]
filter = 'kind = "temp"'
[[workload.publish]]
hosts = [0]
at = 1
every = 0.2
event = {{ kind = "temp", value = 35 }}
"""


def clique(folder: Path, commands: dict[int, str], more: str = "", duration: int = 8, limits: str = LIMITS) -> Path:
    """Write a scenario of six hosts in mutual range, which run these shell commands."""
    does = "".join(f'[hosts.{host}]\ncommand = ["sh", "-c", "{text}"]\n' for host, text in commands.items())
    return runs.scenario_file(folder, CLIQUE.format(duration=duration, limits=limits) + does + more)


def deliveries(directory: Path, host: int, after: float) -> int:
    return sum(record["node"] == host and record["t"] > after for record in runs.of_kind(directory, "delivered"))


def environment() -> dict[str, str]:
    return {**os.environ, "PYTHONPATH": f"{runs.ROOT}/src:{runs.ROOT}"}


@contextlib.contextmanager
def running(scenario: Path, out: Path, *more: str):
    """Start `roamcast run` in a subprocess, and yield the process once the run has begun."""
    command = [
        sys.executable,
        "-P",
        "-m",
        "roamcast.cli",
        "run",
        str(scenario),
        "--out",
        str(out),
        "--no-analysis",
        *more,
    ]
    process = subprocess.Popen(command, env=environment(), stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
    try:
        until(lambda: (out / "live.json").exists() or process.poll() is not None, "the run does not begin")
        assert process.poll() is None, process.communicate()
        yield process
    finally:
        process.kill()
        process.communicate()


def until(condition, what: str):
    end = time.monotonic() + TIMEOUT
    while time.monotonic() < end:
        if value := condition():
            return value
        time.sleep(0.02)
    raise AssertionError(f"in {TIMEOUT:g} s: {what}")


def supervisor(out: Path) -> int:
    return json.loads((out / "live.json").read_text())["pid"]


def node_of(out: Path, host: int) -> int:
    """Return the process that runs a host's node, once the node has started."""
    until(lambda: any(r["node"] == host for r in runs.of_kind(out, "node_started")), "the node does not start")
    return next(pid for pid in family(supervisor(out)) if str(out / "nodes" / f"{host}.jsonl") in runs.open_files(pid))


def family(pid: int) -> dict[int, str]:
    """Return the network namespace of each process in a supervisor's pid namespace, by pid."""
    space = os.readlink(f"/proc/{pid}/ns/pid")
    found = {}
    for entry in Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError):
            if os.readlink(entry / "ns/pid") == space:
                found[int(entry.name)] = os.readlink(entry / "ns/net")
    return found


SHORT = CHAIN.replace("duration = 5", "duration = 3").replace("deadline = 2", "deadline = 1")


def run_command(
    tmp_path: Path, text: str = SHORT, before: tuple[str, ...] = (), out: Path | None = None, **options
) -> subprocess.CompletedProcess:
    """Run a scenario with `roamcast run` into `out` (default: tmp_path/run). `before` is a command prefix."""
    scenario = runs.scenario_file(tmp_path, text)
    return subprocess.run(
        [
            *before,
            sys.executable,
            "-P",
            "-m",
            "roamcast.cli",
            "run",
            scenario,
            "--no-analysis",
            "--allow-commands",
            "--out",
            out or tmp_path / "run",
        ],
        env=environment(),
        capture_output=True,
        text=True,
        timeout=TIMEOUT,
        check=False,
        **options,
    )
