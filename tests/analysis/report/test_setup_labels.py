"""The settings that a summary names."""

import pytest

from roamcast.analysis.report.setup_labels import setup_labels

TREE = "strategy subscription (the tree alone)"


@pytest.mark.parametrize(
    ("node", "expected"),
    [
        ({"strategy": "adaptive", "repair": True, "backfill_window": 120.0}, "strategy adaptive"),
        ({"strategy": "subscription", "repair": False, "reconcile": "none"}, f"{TREE}, reconcile none, no repair"),
        ({"strategy": "subscription", "handoff": False, "backfill_window": 0.0}, f"{TREE}, no handoff, no backfill"),
        ({"strategy": "subscription", "preset": "published", "backfill_window": 0.0}, f"{TREE}, preset published"),
    ],
)
def test_the_tree_and_the_mechanisms_that_are_off_are_named(node, expected):
    assert setup_labels({f"node.{key}": value for key, value in node.items()}) == [expected]
