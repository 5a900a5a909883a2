"""Single steps of the migrations, on both sides of each condition. The fixtures have only the common cases."""

import json
import sqlite3
from contextlib import closing

import pyarrow as pa
import pytest

from roamcast.migrations import checkpoint, fleet, metrics, table_rows


def upgrade(table, **columns):
    """Upgrade rows twice, which must change no more than once. The window is from 10 to 20 s."""
    marker = {"summary": {"window": [10.0, 20.0]}}
    rows = table_rows.upgrade(table, pa.table(columns), marker)
    assert table_rows.upgrade(table, rows, marker) == rows
    return rows.to_pydict()


def test_an_earlier_row_is_in_the_window_by_todays_rule():
    intervals = upgrade("uptime", up=[0.0, 0.0, 19.0, 20.0], down=[9.0, 10.0, 30.0, 30.0])
    assert intervals["in_window"] == [False, True, True, False]
    assert upgrade("moves", at=[9.0, 10.0, 19.0, 20.0])["in_window"] == [False, True, True, False]


def test_earlier_columns_and_values_get_todays_names():
    moves = upgrade("moves", at=[1.0], away=[2.0], let_in=[3.0], waited=[True])
    assert (moves["detached_seconds"], moves["admission_delay"], moves["timed_out"]) == ([2.0], [3.0], [True])
    assert upgrade("outcomes", reason=["apart", "seeking", "radio", None], node_down=[False, False, False, True]) == {
        "reason": ["no_end_to_end_path", "tree_repair", "radio", None],
        "node_down": [False, False, False, True],
        "subscriber_up": [True, True, True, None],
        "in_window": [True] * 4,
    }


@pytest.mark.parametrize(
    ("key", "version", "definition"),
    [
        ("bytes", 13, "bytes_v13"),
        ("bytes", 16, "bytes"),
        ("lost_radio", 10, "lost_radio_v13"),
        ("lost_radio", 16, "lost_radio_v18"),
        ("lost_radio_v13", 16, "lost_radio_v13"),
        ("ratio", 0, "ratio"),
    ],
)
def test_a_metric_is_named_after_the_last_version_with_its_meaning(key, version, definition):
    assert metrics.key_of_definition(key, version) == definition


@pytest.mark.parametrize(("version", "epoch", "epochs"), [({}, 7, ["7"]), ({}, None, []), ({"format": 1}, 7, [])])
def test_only_an_early_fleet_has_its_start_in_the_runs_file(tmp_path, version, epoch, epochs):
    (tmp_path / "run.json").write_text(json.dumps({"begins": 1.8e9, "start": 1.7e9, "monotonic": 42.0} | version))
    starts = fleet.read_starts(tmp_path / "run.json", lambda: epoch)
    assert starts == dict.fromkeys(epochs, {"monotonic": 42.0, "is_resumed": False})


def test_a_subscription_without_cursors_starts_at_its_earliest_complete_time():
    with closing(sqlite3.connect(":memory:")) as database:
        database.execute(f"PRAGMA application_id = {int.from_bytes(b'ROAM')}")
        database.execute("CREATE TABLE received (id)")
        database.execute("CREATE TABLE subscriptions (key, complete_until)")
        rows = [("a", 50.0), ("A", 70.0), ("B", 90.0), ("b", 80.0), ("c", -99.0)]
        database.executemany("INSERT INTO subscriptions VALUES (?, ?)", rows)
        checkpoint.upgrade(database, lambda text, area: text.lower(), before_boot=-1.0)
        assert dict(database.execute("SELECT * FROM subscriptions")) == {"a": 50, "b": 80, "c": -1}
