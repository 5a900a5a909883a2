"""docs/tutorials/notebook.ipynb: a notebook as its format says, whose cells run on real runs and give numbers."""

from __future__ import annotations

import contextlib
import io
import json
import re
from pathlib import Path

import matplotlib
import numpy as np
import pandas as pd
import pytest

from tests.support.command import here

ROOT = Path(__file__).resolve().parents[2]
PAGE = ROOT / "docs/tutorials/notebook.ipynb"
MOST = 200_000  # bytes
SMALL = """
[run]
duration = 60
deadline = 5
warm_up = 5
[hosts]
count = 8
[mobility]
model = "random_waypoint"
area = [500, 500]
[workload]
kinds = 2
publish_interval = 2.0
"""


@pytest.fixture(scope="module")
def notebook():
    assert PAGE.stat().st_size < MOST
    return json.loads(PAGE.read_text(encoding="utf-8"))


def test_it_is_a_notebook_with_outputs(notebook):
    assert (
        notebook["nbformat"] == 4
        and notebook["nbformat_minor"] >= 5
        and notebook["metadata"]["kernelspec"]["language"] == "python"
    )
    ids = [cell["id"] for cell in notebook["cells"]]
    assert len(set(ids)) == len(ids) and all(re.fullmatch(r"[a-zA-Z0-9_-]{1,64}", one) for one in ids)
    count = 0
    for cell in notebook["cells"]:
        assert (
            isinstance(cell["source"], list)
            and all(isinstance(line, str) for line in cell["source"])
            and isinstance(cell["metadata"], dict)
        )
        if cell["cell_type"] == "code":
            count += 1
            assert cell["execution_count"] == count and all(
                one["output_type"] in ("stream", "display_data") for one in cell["outputs"]
            )
        else:
            assert cell["cell_type"] == "markdown" and cell.keys() == {"cell_type", "id", "metadata", "source"}
    kinds = [one["output_type"] for cell in notebook["cells"] for one in cell.get("outputs", ())]
    assert kinds.count("display_data") == 2 and kinds.count("stream") >= 4
    assert re.search(
        r"^Measured \d{4}-\d\d-\d\d at commit [0-9a-f]+: Python ", "".join(notebook["cells"][0]["source"]), re.MULTILINE
    )


@pytest.mark.extended
def test_its_cells_give_numbers_from_real_runs(spark, notebook, tmp_path):
    (tmp_path / "small.toml").write_text(SMALL)
    (tmp_path / "study.toml").write_text(
        'base = "small.toml"\nseeds = "1-3"\n[grid]\nnode.hello_interval = [0.5, 1.0]\n'
    )
    for words in (
        ["run", "small.toml", "--seeds", "1-3", "--out", "runs/notebook", "-q"],
        ["sweep", "study.toml", "--out", "studies/notebook", "-q"],
    ):
        done = here(*words, cwd=tmp_path)
        assert done.returncode == 0, done.stderr
    names, said = {}, []
    matplotlib.use("agg")
    with contextlib.chdir(tmp_path):
        for cell in notebook["cells"]:
            if cell["cell_type"] == "code":
                out = io.StringIO()
                with contextlib.redirect_stdout(out):
                    exec("".join(cell["source"]), names)  # as a notebook would, one after the other
                said.append(out.getvalue())
    assert len(names["RUNS"]) == 3 and list(names["by_seed"].index) == [1, 2, 3]
    for seed, run in zip((1, 2, 3), names["RUNS"], strict=True):
        numbers = json.loads((tmp_path / run / "summary.json").read_text())["numbers"]
        row = names["by_seed"].loc[seed]
        assert (row.expected, row.delivered) == (
            numbers["expected"],
            pytest.approx(numbers["ratio"]),
        ) and row.bound == pytest.approx(numbers["bound"])
        assert row.latency == pytest.approx(numbers["latency_median"], rel=0.05)
    for table in (names["over_time"], names["by_hops"]):
        assert (
            len(table) > 1
            and table["mean"].between(0, 1).all()
            and (table.seeds == 3).all()
            and (table.half >= 0).all()
            and table.half.max() > 0
        )
    ratios = [row.delivered for row in names["by_seed"].itertuples()]
    assert (
        names["by_hops"]["mean"].iloc[-1] == pytest.approx(np.mean(ratios))
        and names["by_hops"]["mean"].is_monotonic_increasing
    )
    settings = names["settings"]
    assert (
        isinstance(settings, pd.DataFrame)
        and len(settings) == 6
        and settings["mean"].notna().all()
        and (settings.seeds == 3).all()
    )
    swept = pd.read_parquet(tmp_path / "studies" / "notebook" / "runs.parquet")
    first = swept[swept.setting == swept.setting.iloc[0]].ratio
    assert settings.loc[(swept.setting.iloc[0], "ratio"), "mean"] == pytest.approx(first.mean())
    assert all(re.search(r"\d\.\d", text) for text in (said[0], said[1], said[3], said[4]))
