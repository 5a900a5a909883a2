"""Small scenarios and readers of run directories, for end-to-end tests."""

import contextlib
import json
import os
import re
import socket
from pathlib import Path

from roamcast import topologies
from roamcast.emulation import records, runner

ROOT = Path(__file__).resolve().parents[2]
LIBRARY = ROOT / "topologies"

CHAIN = """
[run]
duration = 30

[hosts]
count = 3

[mobility]
model = "static"
positions = [[0, 0], [100, 0], [200, 0]]
"""


def scenario_file(folder: Path, text: str) -> Path:
    path = folder / "scenario-under-test.toml"
    path.write_text(text)
    return path


def run(path: Path, out: Path, **overrides) -> Path:
    """Run a scenario in this process. Overrides use __ in place of a dot, as in run__seed=3."""
    scenario = topologies.load(path, {key.replace("__", "."): value for key, value in overrides.items()})
    return runner.run(scenario, out)


def manifest(directory: Path) -> dict:
    return json.loads((directory / "manifest.json").read_text())


def of_kind(directory: Path, *kinds: str) -> list[dict]:
    """Return the records of these kinds from all nodes and the world, sorted by time."""
    files = [*(directory / "nodes").iterdir(), directory / "world.jsonl"]
    found = [record for file in files for record in records.read(file) if record["kind"] in kinds]
    return sorted(found, key=lambda record: (record["t"], record["node"]))


def count_remote_deliveries(directory: Path) -> int:
    return sum(not record["event"].startswith(f"{record['node']}.") for record in of_kind(directory, "delivered"))


def contents(directory: Path) -> dict[str, bytes]:
    """Everything that must be the same in two runs of one scenario and seed."""
    return {
        str(file.relative_to(directory)): file.read_bytes()
        for file in sorted(directory.rglob("*"))
        if file.is_file() and file.name != "manifest.json"
    }


def open_files(pid: int) -> list[str]:
    """Return a process's open files, skipping any that are closed between listing and reading."""
    found = []
    for descriptor in Path(f"/proc/{pid}/fd").iterdir():
        with contextlib.suppress(FileNotFoundError):
            found.append(os.readlink(descriptor))
    return found


def inner_pid(pid: int) -> int:
    """Return a process's id in its run's pid namespace. These ids follow fork order, whereas global ids wrap around."""
    return int(re.search(r"^NSpid:.*\s(\d+)$", Path(f"/proc/{pid}/status").read_text(), re.MULTILINE)[1])


def interfaces() -> list[tuple[int, str]]:
    """Return this machine's interfaces, except those that test_port.py creates in parallel test processes."""
    return [(index, name) for index, name in socket.if_nameindex() if not name.startswith("rc-")]


def times(path: Path, host: int, *kinds: str) -> list[float]:
    return [row["t"] for row in of_kind(path, *kinds) if row.get("host", row["node"]) == host]
