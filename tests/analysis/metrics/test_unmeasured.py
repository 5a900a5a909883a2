"""A number that a run cannot measure is NaN, and not 0."""

import math

import pytest

from roamcast.analysis.pipeline.driver import analyse_run
from tests.analysis.support.streams import TRIANGLE, stream


def left_tree(log):
    log.scenario["node"] = {"strategy": "adaptive"}
    for host in range(3):
        log.add(host, 2.0, "mode_changed", mode="broadcast", cause="breaks", neighbor=None)


@pytest.mark.extended
@pytest.mark.expensive_after(1)
@pytest.mark.parametrize(
    ("change", "contacts", "keys"),
    [
        (lambda log: log.scenario.update(node={"tree": "none"}), TRIANGLE, "links_lost links_abandoned"),
        (left_tree, TRIANGLE, "repairs merges outage_count links_gained duplicates"),
        (lambda log: log.scenario.update(middleware={"system": "mqtt"}), TRIANGLE, "lost_radio gap_notices repairs"),
        (lambda log: None, None, "lost_partitioned beyond_bound"),
    ],
)
def test_what_needs_a_tree_nodes_or_radio_links_is_unknown_without_them(tmp_path, change, contacts, keys):
    on_tree = analyse_run(stream({12: None}).write(tmp_path / "a")).numbers
    log = stream({12: None}, contacts)
    change(log)
    numbers = analyse_run(log.write(tmp_path / "b")).numbers
    assert [on_tree[key] for key in keys.split()] == [0] * len(keys.split())
    assert [key for key in keys.split() if not math.isnan(numbers[key])] == []
    assert sum(value for key, value in numbers.items() if key.startswith("lost_") and value > 0) == 1
