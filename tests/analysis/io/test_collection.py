"""A run that its study no longer has is set aside, and returns whole."""

import pandas as pd

from roamcast.analysis.io import collection
from roamcast.analysis.io.membership import Member, Membership
from roamcast.analysis.io.warehouse import Warehouse


def set_members(warehouse, study, run_ids):
    collection.set_members(warehouse, Membership(study, "", [Member(run_id, study, "", {}) for run_id in run_ids]))
    return "".join(sorted(warehouse.run_ids()))


def test_only_a_studys_own_unwanted_runs_are_set_aside(tmp_path):
    warehouse = Warehouse(tmp_path)
    for node, run_id in enumerate("abcde"):
        tables = warehouse.partition(run_id)
        tables.write("uptime", pd.DataFrame({"node": [node], "cause": None, "up": 0.0, "down": 9.0, "in_window": True}))
        tables.commit(study="mine" if run_id == "e" else "")  # An interrupted sweep has not listed the last run.
    assert set_members(warehouse, "other", "b") == "abcde"
    assert set_members(warehouse, "mine", "abc") == "abcd"
    for _ in range(2):
        assert set_members(warehouse, "mine", "a") == "abd"
        assert sorted(collection.stored_markers(warehouse)) == list("abcde")
        collection.restore(warehouse, "c")
        assert set_members(warehouse, "mine", "ac") == "abcd"
        assert warehouse.partition("c").read("uptime")["node"].to_pylist() == [2]
