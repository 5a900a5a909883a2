"""The report's charts."""

from __future__ import annotations

import re

import pandas as pd
import pytest

from roamcast.analysis.report import charts


@pytest.mark.parametrize("counts", [{1: 3}, {1: 16, 2: 1}])
def test_hops_and_deliveries_are_labeled_in_whole_numbers(counts):
    chart = charts.hops(pd.DataFrame(counts.items(), columns=["hops", "expected"]))
    ticks = re.findall(r">([\d.]+)</text>", chart.svg)
    assert ticks and all(map(str.isdigit, ticks))
