"""The medium agrees with ns-3."""

import pytest

from tests.support.medium.ns3_reference import ROWS, flood, pairs


@pytest.mark.expensive_after(10)
@pytest.mark.parametrize(
    "row",
    [
        pytest.param(row, id=row.label, marks=() if row.experiment.func in (flood, pairs) else pytest.mark.extended)
        for row in ROWS
    ],
)
def test_reference_row(row):
    assert row.measure() == pytest.approx(row.ns3, abs=row.tolerance)
