"""Healthy scenarios cause no warning, before or after the run."""

import pytest

from roamcast.analysis.io.run import read
from roamcast.analysis.pipeline.driver import analyse_run
from roamcast.diagnostics import warnings
from tests.support.command import ROOT, here
from tests.support.inputs.scenarios import SCENARIOS
from tests.support.inputs.traces import write_walk

SHIPPED = [
    path
    for path in sorted((ROOT / "topologies").glob("*.toml"))
    if not path.stem.startswith("access-points")  # they need Mininet-WiFi, whose tests check their warnings
]
SMALL = [SCENARIOS / f"{name}.toml" for name in ("one-minute-outage", "base-station", "camera", "ferry")]


@pytest.mark.extended
@pytest.mark.expensive_after(1)
@pytest.mark.parametrize("path", [*SHIPPED, *SMALL, pytest.param(None, id="walk")], ids=lambda path: path.stem)
def test_run_and_analysis_give_no_warning(tmp_path, path):
    result = here(
        "run", path or write_walk(tmp_path), "--no-analysis", "--no-capture", "-q", "--out", "run", cwd=tmp_path
    )
    assert (result.returncode, result.stderr) == (0, "")
    assert warnings(analyse_run(read(tmp_path / "run")).diagnostics) == []
