"""Traces of simulated events, as `Results.trace` returns them."""

import pytest

import roamcast
from roamcast.analysis.io.compaction import compact
from roamcast.analysis.io.warehouse import Warehouse
from roamcast.analysis.pipeline.driver import analyse_run
from tests.analysis.support.simulated import hidden_terminals, simulate

pytestmark = pytest.mark.extended
FLOOD = {"strategy": "flood"}
TREE = {"strategy": "subscription"}


def trace(path, event="0.1.1"):
    analyse_run(path)
    return roamcast.load(path).trace(event)


def rows(frame, *columns):
    frame = frame[list(columns or ("sender", "outcome", "host"))].astype(object)
    return list(frame.where(frame.notna(), None).itertuples(index=False, name=None))


@pytest.mark.expensive_after(3)
@pytest.mark.parametrize("strategy", ["subscription", "adaptive", "flood", "mpl", "shortest_path", "odmrp"])
def test_every_strategy_has_the_same_hops_on_a_chain(tmp_path, strategy):
    frame = trace(simulate(tmp_path, {"strategy": strategy}))
    steps = [row for row in rows(frame) if row[1] in ("published", "received", "delivered")]
    assert steps == [(None, "published", 0), (0, "received", 1), (1, "received", 2), (None, "delivered", 2)]
    assert frame["t"].is_monotonic_increasing


def test_a_flood_has_a_row_for_each_host_in_range(tmp_path):
    frame = trace(simulate(tmp_path, FLOOD)).dropna(subset="sender")
    assert rows(frame, "transmission", "sender", "outcome", "host", "broadcast") == [
        (1, 0, "received", 1, True),
        (2, 1, "received", 2, True),
        (2, 1, "duplicate", 0, True),
        (3, 2, "duplicate", 1, True),
    ]


def test_a_collision_names_the_other_sender(tmp_path):
    frame = trace(hidden_terminals(tmp_path), "2.1.9")
    assert rows(frame, "sender", "outcome", "host", "interferer") == [
        (None, "published", 2, None),
        (2, "collided", 1, 0),
    ]


def test_merged_tables_as_in_a_study_give_the_same_trace(tmp_path):
    expected = trace(path := hidden_terminals(tmp_path), "2.1.9")
    compact(Warehouse(path / "tables"))
    assert roamcast.load(path / "tables").trace("2.1.9").equals(expected)


def test_a_host_that_keeps_an_event_has_not_forwarded_it(tmp_path):
    frame = trace(simulate(tmp_path, {"strategy": "probabilistic_flood", "flood_probability": 0.001}))
    assert rows(frame) == [(None, "published", 0), (0, "received", 1), (None, "not_forwarded", 1)]


@pytest.mark.parametrize(
    ("fault", "outcome"),
    [({"link": [1, 2], "action": "cut"}, "out_of_range"), ({"host": 2, "action": "crash"}, "down")],
)
def test_each_attempt_of_a_failed_unicast_is_listed(tmp_path, fault, outcome):
    frame = trace(simulate(tmp_path, TREE, radio={"retries": 2}, faults=[{"at": 5.99} | fault]))
    attempts = rows(frame[frame["sender"] == 1], "attempt", "outcome", "host")
    assert attempts[:3] == [(attempt, outcome, 2) for attempt in (1, 2, 3)]
    assert rows(frame[frame["outcome"] == "dropped"], "host", "detail") == [
        (1, "the link to host 2 closed before an acknowledgement")
    ]


def test_a_full_queue_drops_an_event(tmp_path):
    path = simulate(
        tmp_path,
        FLOOD,
        publish={"every": 0.001, "until": 6.01},
        radio={"queue": 1, "standard": "802.11b", "base_rate": 1e6},
    )
    frame = trace(path, "0.1.3")
    assert rows(frame, "outcome", "host", "detail")[1:] == [("dropped", 0, "the radio's queue was full")]


def test_a_host_with_all_fragments_has_the_event(tmp_path):
    node = {"strategy": "probabilistic_flood", "flood_probability": 0.001}
    frame = trace(simulate(tmp_path, node, publish={"payload": 3000}))
    assert rows(frame)[1:] == [*[(0, "received", 1)] * 3, (None, "not_forwarded", 1)]


def test_a_host_that_misses_a_fragment_has_received_the_event_in_part(tmp_path):
    faults = [{"at": 6.0025, "link": [0, 1], "action": "cut"}]  # before the third fragment
    frame = trace(simulate(tmp_path, FLOOD, publish={"payload": 3000}, faults=faults))
    assert rows(frame.dropna(subset="host"))[1:] == [(0, "partly_received", 1)] * 2
