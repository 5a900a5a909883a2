"""The rows of `repairs` and `handoffs`, from hand-written steps."""

from types import SimpleNamespace

from roamcast.analysis.sequences.activities import Activity
from roamcast.analysis.sequences.notes import Note
from roamcast.analysis.sequences.tables import write_tables
from tests.analysis.support.histories import HANDOFF, NEW_LINK, OLD_LINK, REPAIR, make_history, rows, sent
from tests.analysis.support.memory_tables import frame


def test_each_step_has_its_own_columns_and_a_shared_message_goes_to_the_latest_cause(tmp_path, monkeypatch):
    history = make_history(
        tmp_path,
        disruptions=rows("id cause", ("a", "crash")),
        device_attached=rows("t node broker", (3.0, 5, 2), (8.6, 5, 1), (8.75, 5, 2)),
        device_detached=rows("t node reason", (2.0, 5, "moved"), (8.5, 5, "silent")),
    )
    written = {}
    monkeypatch.setattr(type(history.tables), "write", lambda _, name, table: written.update({name: table}))
    early, late = (sent(t, 1, 0, "SUB")._replace(size=size) for t, size in ((9.1, 10), (9.3, 200)))
    merge = REPAIR._replace(number=0, lost=None, old_link_id=None, new_link_id=None, disruption="a")
    activities = {
        REPAIR._replace(disruption="a"): Activity([Note(9.0, 4, "")], [early, late]),
        HANDOFF._replace(disruption="b"): Activity([Note(9.2, 2, "")], [early, late]),
        merge: Activity([], [sent(9.0, 4, 3, "SUB")._replace(size=3000)]),
        REPAIR._replace(number=2, lost=None): Activity([], []),
    }
    moves = frame(
        "device at broker speed first timed_out fetched duplicates", (5, 8.75, 2, 1.5, 0.5, True, 7, 3)
    ).assign(ping_pong=False)
    watches = {NEW_LINK: SimpleNamespace(reconciled=9.5, cleaned=11.0)}
    disruptions = write_tables(history, activities, frame("id without_tree", ("a", False), ("b", True)), watches, moves)

    def check(row, **expected):
        assert {key: row[key] for key in expected} == expected

    repair, merged, other = written["repairs"].to_pylist()
    check(repair, id="repair-1", cause="crash", link=OLD_LINK, new_link=NEW_LINK, reconciliation_bytes=10)
    check(repair, lost=8, noticed=8.5, joined=9, reconciled=9.5, cleaned=11, seconds=1)
    check(merged, id=None, cause="merge", reconciled=None, seconds=0.5)
    check(other, cause="other", reconciliation_messages=0)
    [handoff] = written["handoffs"].to_pylist()
    check(handoff, cause="silent", speed=1.5, attached=8.75, served=9, first_event=9.25, reconciliation_bytes=200)
    check(handoff, timed_out=True, fetched_events=7, duplicate_events=3)
    assert disruptions[["reconciliation_messages", "reconciliation_bytes"]].to_numpy().tolist() == [[2, 3010], [1, 200]]
