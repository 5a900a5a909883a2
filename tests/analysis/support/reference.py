"""Recorded runs, each with the outcomes and metrics that commit 408dc00f computed (`expected.json`).

All were simulated. `roaming` was then cut short like a killed run, and `field` is `churn` without the world's records
and with uncertain clocks. The records are stored, so that a change to the node does not change the expected values.
The latencies of `field` were recomputed from its delivery times, to include those below the clock error.
The metrics of overhead, the tree and roaming were recomputed for the window, and those of recovery to include backfill.
So were the losses of `field` in the last seconds before a crash, which are unknown.
So were the reasons of losses at hosts that were down or had just restarted, the hops of roaming clients, and the
metrics that follow from `disruptions`.
Metrics that a run cannot measure have since become NaN. The records lack the airtime of ACKs.
"""

import json
import math
import tarfile
from pathlib import Path

import pytest

from roamcast.analysis.io.warehouse import RunTables, Warehouse

ARCHIVE = Path(__file__).parents[1] / "data" / "reference_runs.tar.xz"
NAMES = ("churn", "field", "flood", "order", "corrupted", "roaming")


def extract(name: str, folder: Path) -> Path:
    """Unpack one run into `folder`, and return its directory."""
    with tarfile.open(ARCHIVE) as archive:
        archive.extractall(folder, (member for member in archive if member.name.startswith(name)))
    return folder / name


def assert_reproduced(run: Path, tables: RunTables) -> None:
    expected = json.loads((run / "expected.json").read_text())
    outcomes = tables.read("outcomes").sort_by([(key, "ascending") for key in ("event", "node", "client")])
    for column, values in expected["outcomes"].items():
        assert outcomes[column].to_pylist() == values, column
    [row] = [row for row in Warehouse(tables.root).read("runs").to_pylist() if row["run_id"] == tables.run_id]
    metrics = {key: math.nan if row[key] is None else row[key] for key in expected["metrics"]}
    assert metrics == pytest.approx(expected["metrics"], rel=1e-9, nan_ok=True)
