"""Tree repair time, measured from the world's `radio_down` record. Virtual time makes it machine-independent."""

import statistics

import pytest

from tests.support import runs
from tests.system import repairs


@pytest.mark.expensive
def test_at_walking_speed_the_tree_is_repaired_within_two_seconds(tmp_path):
    """Pool two runs: one has only about 60 repairs, of which three make the difference between 95 % and 90 %."""
    seconds = []
    for seed in (1, 2):
        directory = runs.run(
            runs.LIBRARY / "park-30.toml", tmp_path / f"run-{seed}", run__capture=False, run__seed=seed
        )
        found = repairs.measure(directory, since=30.0)
        assert found.unfinished <= 1
        assert sum(s <= 2.0 for s in found.seconds) >= 0.9 * len(found.seconds)
        seconds += found.seconds
    assert len(seconds) > 61
    assert statistics.median(seconds) < 1.5
    assert sorted(seconds)[int(0.95 * len(seconds))] <= 2.0
