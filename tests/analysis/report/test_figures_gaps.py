"""Charts of delivery over time draw nothing where no event was expected."""

from __future__ import annotations

import numpy as np
import pandas as pd
import pytest
from matplotlib.figure import Figure

from roamcast.analysis.report import charts

BINS = pd.DataFrame({"bin": [0.0, 200.0, 205.0], "expected": [1, 8, 8], "delivered": [0, 8, 4], "reachable": [1, 8, 8]})


@pytest.mark.parametrize(
    "chart",
    [
        lambda: charts.delivery_over_time(BINS, 5.0, (0.0, 210.0), True),
        lambda: charts.delivery_of_runs([("", "seed 1", BINS)], 5.0),
    ],
)
def test_every_line_covers_just_the_bins_with_events(chart, monkeypatch):
    axes = Figure().subplots()
    monkeypatch.setattr(charts, "_svg", lambda draw, *_, **__: draw(axes))
    chart()
    assert len(axes.lines) == 2
    for x, y in (line.get_xydata().T for line in axes.lines):
        assert np.diff(x)[~np.isnan(y[1:] + y[:-1])].sum() == 15
