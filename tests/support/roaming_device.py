"""A client that walks past three brokers and crashes once, and a recount of its disruptions from the raw records."""

import json
from pathlib import Path

import pandas as pd
import pytest

from tests.support import runs
from tests.support.command import here

CLIENT = 3
# The client hears broker 0 until 13.5 s, broker 1 from 8.5 to 23.5 s, and broker 2 from 18.5 s.
FILES = {
    "walk.movements": "0 0 0\n0 100 0\n0 200 0\n0 0 80 6 0 80 26 200 80\n",
    "walk.toml": """
[run]
world = "netns"
duration = 30
warm_up = 6
deadline = 3
[run.fidelity]
medium = 60
nodes = 60
positions = 60
host = 60
stall = 60
[hosts.3]
interface = "lab0"
ssh = "roam-0.local"
[mobility]
trace = "walk.movements"
[radio]
range = 110
[workload]
roam = [3]
[[workload.subscribe]]
hosts = [0, 3]
filter = 'kind = "temp"'
[[workload.publish]]
hosts = [0, 3]
at = 6.1
until = 26.9
every = 0.5
event = { kind = "temp" }
[[faults]]
at = 16
action = "crash"
host = 3
[[faults]]
at = 17.5
action = "start"
host = 3
""",
}
_COLUMNS = ["kind", "outcome", "peer", "new_peer", "broke", "noticed", "joined"]


def write(folder: Path) -> None:
    for name, text in FILES.items():
        (folder / name).write_text(text)


def rows(run: Path) -> pd.DataFrame:
    """Analyse a run, and return the client's rows of `disruptions`."""
    result = here("analyse", run, cwd=run.parent)
    assert result.returncode == 0, result.stderr
    table = pd.read_parquet(run / "tables/disruptions")
    return table.query(f"host == {CLIENT} and cause != 'start'").sort_values("broke")[_COLUMNS]


def recount(run: Path) -> list[tuple[int, int, float, float, float]]:
    """Return the old and new broker of each handoff, and when its radio broke, it noticed, and it was served (s)."""
    world = [json.loads(line) for line in (run / "world.jsonl").open()]
    own = [json.loads(line) for line in (run / f"nodes/{CLIENT}.jsonl").open()]
    moves = [record for record in own if record["kind"] in ("device_admitted", "device_detached")]
    handoffs = []
    for left, came in zip(moves, moves[1:]):
        if left["kind"] == "device_detached":
            ends = {CLIENT, left["broker"]}
            breaks = [r["t"] for r in world if r["kind"] == "radio_down" and {r["from"], r["to"]} == ends]
            broke = max(t for t in breaks if t <= left["t"])
            handoffs.append((left["broker"], came["broker"], broke, left["t"], came["t"]))
    return handoffs


def check(run: Path) -> pd.DataFrame:
    """Assert that the walk's handoffs and its crash are rows which equal the recount, and return the rows."""
    found = rows(run)
    print(found.to_string(), recount(run))
    assert found["outcome"].tolist() == ["handoff", "restart", "handoff"]
    handoffs = found.query("kind == 'client'")[_COLUMNS[2:]].to_numpy(float).tolist()
    assert handoffs == [pytest.approx(row, abs=1e-6) for row in recount(run)]
    assert [row[:2] for row in handoffs] == [[0, 1], [1, 2]]
    [crash] = runs.of_kind(run, "host_down")
    served = [record["t"] for record in runs.of_kind(run, "device_admitted") if record["t"] > crash["t"]]
    assert found.iloc[1][["broke", "joined"]].tolist() == pytest.approx([crash["t"], served[0]], abs=1e-6)
    assert json.loads((run / "summary.json").read_text())["correct"]
    return found
