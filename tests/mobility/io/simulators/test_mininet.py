"""Mininet-WiFi's replay files."""

import pytest

from roamcast import mobility
from roamcast.mobility import TraceError
from tests.support.inputs.traces import (
    sample,
    x_at,
)


def test_a_folder_of_replays(tmp_path):
    with pytest.raises(TraceError, match="give step"):
        sample("mininet-wifi")
    movement = sample("mininet-wifi", step=0.25)
    assert movement.names == ["node1", "node2"]
    assert x_at(movement, 0, 0.24, 0.25, 2.25) == [20, 20, 22, 38]
    assert not movement.warnings
    with pytest.raises(TraceError, match="begins at 100 s"):
        mobility.write(sample("odd/static20_offset_names.one", time_zero="file"), tmp_path / "x", "mininet-wifi")
