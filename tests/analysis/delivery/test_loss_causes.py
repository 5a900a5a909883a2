"""Loss causes in hand-written runs."""

import ast
from pathlib import Path

import pandas as pd
import pytest

from roamcast.analysis.delivery.loss_causes import DROPS
from roamcast.analysis.pipeline.driver import analyse_run
from tests.analysis.support.rundirs import Log
from tests.support.checkout import node_modules

ROOT = Path(__file__).resolve().parents[3]


@pytest.fixture(scope="module")
def outcomes(tmp_path_factory):
    """Hosts 0-1-2-3 in a row and 4 beside 1; all links stay. Clients at 3 and 4."""
    log = Log(5, 60.0)
    log.up(*range(5))
    links = {}
    for i, j in ((0, 1), (1, 2), (2, 3), (1, 4)):
        log.contact(i, j, 0.0)
        links[i, j] = log.link(i, j, 1.0)
    for host in (3, 4):
        log.subscribe(host, 2.0, "app", [], "00")

    def event(number: int, *to: tuple[int, int], delivered: tuple[int, ...] = ()) -> str:
        name = f"0.1.{number}"
        t = 10.0 + number
        log.publish(0, t, name, {})
        log.add(0, t, "forwarded", event=name, to=[links[0, 1]], **{"from": None})
        log.add(1, t, "forwarded", event=name, to=[links[pair] for pair in to], **{"from": links[0, 1]})
        for host in delivered:
            log.deliver(host, t + 0.1, name, 2, t)
        return name

    event(1, (1, 4), delivered=(4,))  # host 1 has no route to host 3
    event(2)  # host 1 has no route at all, and records that
    third = event(3, (1, 2), (1, 4), delivered=(4,))
    log.add(1, 13.1, "event_dropped", event=third, link=links[1, 2], reason="link_lost")
    # the later drop is not the cause
    log.add(1, 13.2, "event_dropped", event=third, link=links[1, 2], reason="overflow")
    event(4, (1, 2), (1, 4), delivered=(4,))  # reached host 2, which has no record of it
    for number, attributes in ((5, {}), (7, {"@max_hops": 3})):  # too many hops at 1, which forwards it to nobody
        name = f"0.1.{number}"
        t = 10.0 + number
        log.publish(0, t, name, attributes)
        log.add(0, t, "forwarded", event=name, to=[links[0, 1]], **{"from": None})
        for pair in ((1, 2), (1, 4)):
            log.add(1, t, "event_dropped", event=name, link=links[pair], reason="hops")
    sixth = event(6, (1, 2), (1, 4), delivered=(4,))  # came to 3, whose client did not read
    log.add(2, 16.1, "forwarded", event=sixth, to=[links[2, 3]], **{"from": links[1, 2]})
    log.add(3, 16.1, "undelivered", client="app", event=sixth)
    result = analyse_run(log.write(tmp_path_factory.mktemp("losses") / "run"))
    return result.tables.read("outcomes").to_pandas().set_index(["event", "node"]).sort_index()


@pytest.mark.extended_after(6)
@pytest.mark.parametrize(
    "number, node, reason, detail, hop",
    [
        (1, 3, "stale_route", "had no matching subscription", (1, 2)),
        (2, 3, "stale_route", "had no matching subscription", (1, 2)),
        (2, 4, "stale_route", "had no matching subscription", (1, 4)),
        (3, 3, "link_broke", "a link broke while it carried the event", (1, 2)),
        (4, 3, "stale_route", "had no route onward", (1, 2)),
        (5, 3, "stale_route", "hop limit", (1, 2)),
        (5, 4, "stale_route", "hop limit", (1, 4)),
        (7, 4, "not_forwarded", "its own hop limit", (1, 4)),
    ],
)
def test_cause_and_hop(outcomes, number, node, reason, detail, hop):
    row = outcomes.loc[(f"0.1.{number}", node)]
    assert row["reason"] == reason
    assert detail in row["detail"]
    assert (row["near"], row["far"]) == hop


def chain(hosts: int = 3) -> tuple[Log, list[str]]:
    """Hosts 0-1-2 with a client at 2, and their links."""
    log = Log(hosts, 30.0, deadline=2.0)
    log.up(*range(hosts))
    for i in (0, 1):
        log.contact(i, i + 1, 0.0)
    log.subscribe(2, 2.0, "app", [], "00")
    return log, [log.link(i, i + 1, 1.0) for i in (0, 1)]


def reasons(log: Log, path: Path) -> dict[str, str]:
    pairs = analyse_run(log.write(path)).tables.read("outcomes").to_pandas()
    return dict(zip(pairs["event"], pairs["reason"], strict=True))


@pytest.mark.extended
def test_a_host_that_recovered_an_event_for_itself_is_not_blamed_for_keeping_it(tmp_path):
    log, links = chain()
    log.publish(0, 20.0, "0.1.1", {})
    log.add(0, 20.0, "forwarded", event="0.1.1", to=links[:1], **{"from": None})
    log.add(0, 20.0, "event_dropped", event="0.1.1", link=links[0], reason="overflow")
    log.add(1, 21.0, "event_recovered", event="0.1.1", received_from=0, rounds=1, seconds=0.5)
    log.deliver(1, 21.0, "0.1.1", 1, 20.0)
    assert reasons(log, tmp_path / "run") == {"0.1.1": "overflow"}


@pytest.mark.extended
def test_a_backlog_at_the_end_is_not_a_stale_route(tmp_path):
    log, links = chain()
    for number in (1, 2, 3):
        log.publish(0, 20.0 + number, f"0.1.{number}", {})
        log.add(0, 20.0 + number, "forwarded", event=f"0.1.{number}", to=links[:1], **{"from": None})
    log.add(1, 29.0, "forwarded", event="0.1.2", to=links[1:], published=22.0, **{"from": links[0]})
    log.deliver(2, 29.1, "0.1.2", 2, 22.0)
    assert reasons(log, tmp_path / "run") == {"0.1.1": "stale_route", "0.1.2": "late", "0.1.3": "radio"}


def sent(log: Log, links: list[str], number: int, t: float, passed: float | None = None) -> None:
    """Host 0 publishes and queues an event, which host 1 passes on to its subscriber at `passed`, or never."""
    name = f"0.1.{number}"
    log.publish(0, t, name, {})
    log.add(0, t, "forwarded", event=name, to=links[:1], published=t, **{"from": None})
    if passed is not None:
        log.add(1, passed, "forwarded", event=name, to=links[1:], published=t, **{"from": links[0]})
        log.deliver(2, passed, name, 2, t)


@pytest.mark.extended
def test_the_fate_of_an_event_in_a_stalled_backlog_is_unknown(tmp_path):
    log, links = chain()
    sent(log, links, 1, 26.0, passed=29.9)
    sent(log, links, 2, 28.0)
    assert reasons(log, tmp_path / "run")["0.1.2"] == "unknown"


@pytest.mark.expensive_after(2)
@pytest.mark.extended
@pytest.mark.parametrize(
    "closed, other, reason",
    [
        (20.3, None, "unknown"),  # it may have come after that
        (20.3, (20.1, 20.2), "stale_route"),  # a later event found the link open
        (21.5, None, "stale_route"),
        (21.5, (19.9, 21.4), "unknown"),  # behind an older one
    ],
)
def test_an_event_may_find_the_next_link_closed(tmp_path, closed, other, reason):
    log, links = chain()
    log.add(1, closed, "link_lost", link=links[1], neighbor=2, reason="unanswered")
    sent(log, links, 2, 20.0)
    if other:
        sent(log, links, 3 if other[0] > 20 else 1, *other)
    assert reasons(log, tmp_path / "run")["0.1.2"] == reason


@pytest.mark.extended
def test_a_next_hop_that_closed_before_the_event_was_queued_is_a_broken_link(tmp_path):
    log, links = chain()
    log.publish(0, 20.0, "0.1.1", {})
    log.add(1, 20.1, "link_lost", link=links[1], neighbor=2, reason="unanswered")
    log.add(0, 20.2, "forwarded", event="0.1.1", to=links[:1], **{"from": None})
    assert reasons(log, tmp_path / "run") == {"0.1.1": "link_broke"}


@pytest.mark.extended
@pytest.mark.parametrize("fault, reason", [("radio", "link_broke"), ("host", "node_down")])
def test_a_run_may_end_before_a_channel_gives_up(tmp_path, fault, reason):
    log, links = chain()
    log.contact(0, 2, 0.0)  # not a tree link
    if fault == "radio":
        log.add(-1, 27.9, "radio_down", **{"from": 0, "to": 1})
    else:
        log.add(-1, 27.9, "host_down", host=1, cause="crash")
    sent(log, links, 1, 28.0)
    assert reasons(log, tmp_path / "run") == {"0.1.1": reason}


@pytest.mark.extended
def test_a_crash_loses_only_events_that_had_not_arrived(tmp_path):
    log, links = chain()
    sent(log, links, 1, 20.0)
    sent(log, links, 2, 20.5, passed=20.6)
    sent(log, links, 3, 20.9)
    log.add(-1, 21.0, "host_down", host=0, cause="crash")
    result = reasons(log, tmp_path / "run")
    assert (result["0.1.1"], result["0.1.3"]) == ("stale_route", "node_down")


@pytest.mark.extended
def test_large_events_are_assumed_reliable_even_without_retransmission(tmp_path):
    log, links = chain()
    log.scenario["node"]["retransmission"] = False
    for number, size in ((1, 0), (2, 3000)):
        log.add(0, 20.0, "published", client="app", event=f"0.1.{number}", bytes=size, attributes=[])
        log.add(0, 20.0, "forwarded", event=f"0.1.{number}", to=links[:1], **{"from": None})
    assert reasons(log, tmp_path / "run") == {"0.1.1": "radio", "0.1.2": "stale_route"}


@pytest.mark.extended
def test_a_loss_on_a_moving_publishers_uplink_is_a_handoff(tmp_path):
    """Host 3 is with broker 0 until 21 s, then with 1."""
    log, links = chain(4)
    log.scenario["workload"] = {"roam": [3]}
    for turn, t in enumerate((5.0, 21.0)):
        log.contact(3, turn, 0.0)
        log.add(3, t, "device_attached", broker=turn, attach_sequence=turn, previous_brokers=[], detached_seconds=None)
    for number, t in ((1, 10.0), (2, 18.0), (3, 20.0)):
        log.publish(3, t, f"3.1.{number}", {})
    log.add(1, 21.1, "forwarded", event="3.1.2", to=links[1:], **{"from": None})
    assert reasons(log, tmp_path / "run") == {"3.1.1": "stale_route", "3.1.2": "handoff", "3.1.3": "handoff"}


@pytest.mark.extended
def test_a_loss_at_the_publishers_own_host_is_not_blamed_on_the_tree(tmp_path):
    log, _ = chain()
    log.publish(2, 20.0, "2.1.1", {})
    assert reasons(log, tmp_path / "run") == {"2.1.1": "unknown"}


@pytest.mark.extended
@pytest.mark.parametrize(
    ("detour", "broken", "crashed"), [(True, "link_broke", "node_down"), (False, "no_end_to_end_path", "partitioned")]
)
def test_a_fault_at_the_time_of_sending_is_not_a_radio_loss(tmp_path, detour, broken, crashed):
    log, links = chain()
    if detour:
        log.contact(0, 2, 0.0)
    log.scenario["node"]["retransmission"] = False
    log.add(-1, 20.0, "radio_down", **{"from": 0, "to": 1})
    log.add(-1, 21.0, "radio_up", **{"from": 0, "to": 1})
    log.add(-1, 25.0, "host_down", host=1, cause="crash")
    for number, t in ((1, 20.0), (2, 25.0)):
        log.publish(0, t, f"0.1.{number}", {})
        log.add(0, t, "forwarded", event=f"0.1.{number}", to=links[:1], **{"from": None})
    assert reasons(log, tmp_path / "run") == {"0.1.1": broken, "0.1.2": crashed}


def test_a_slow_client_is_an_overflow_without_a_hop(outcomes):
    row = outcomes.loc[("0.1.6", 3)]
    assert row["reason"] == "overflow"
    assert "read too slowly" in row["detail"]
    assert pd.isna(row["near"])


def test_delivered_pairs_have_no_cause(outcomes):
    assert outcomes["in_time"].sum() == 4
    assert outcomes[outcomes["in_time"]]["reason"].isna().all()


@pytest.mark.expensive
def test_every_drop_reason_of_the_node_has_a_cause():
    calls = [
        call
        for path in node_modules()
        for call in ast.walk(ast.parse(path.read_text()))
        if isinstance(call, ast.Call) and call.args
    ]
    records = [call for call in calls if ast.unparse(call.args[0]) == "'event_dropped'"]
    reasons = [keyword.value for call in records for keyword in call.keywords if keyword.arg == "reason"]
    reasons += [call.args[-1] for call in calls if ast.unparse(call.func) == "self._record_drop"]
    backlog = ast.walk(ast.parse((ROOT / "node/core/link/reliable/backlog.py").read_text()))
    reasons += [
        call.args[-1]
        for call in backlog
        if isinstance(call, ast.Call) and ast.unparse(call.func) in ("self._drop", "self._on_drop")
    ]
    assert {reason.value for reason in reasons if isinstance(reason, ast.Constant)} == set(DROPS)


@pytest.mark.extended
@pytest.mark.parametrize(
    "missing_log, expected",
    [
        (5, ["separate_trees", "tree_repair", "separate_trees", "tree_repair", "separate_trees"]),
        (4, ["unknown", "unknown", "separate_trees", "tree_repair", "separate_trees"]),
    ],
)
def test_causes_in_a_split_tree(tmp_path, missing_log, expected):
    """Hosts 0-1-4 and 2-3 form two trees. Link 1-4 is half-open from 10 to 11 s, and host 1 seeks from 20 to 21 s."""
    log = Log(7, 40.0)
    log.up(*range(7))
    log.contact(0, 3, 0.0)
    log.link(0, 1, 0.0)
    log.link(2, 3, 0.0)
    link = log.link(1, 4, 0.0)
    log.add(4, 10.0, "link_lost", link=link, neighbor=1, reason="silent")
    log.add(1, 11.0, "link_lost", link=link, neighbor=4, reason="silent")
    for host, t, seeking in ((1, 20.0, True), (1, 21.0, False), (6, 0.0, True)):
        log.add(host, t, "tree_state", leader=0, depth=1, parent=None, repairing=seeking)
    log.subscribe(3, 0.0, "app", [], "00")
    for number, t in enumerate((9.0, 10.5, 12.0, 20.0, 22.0), 1):
        log.publish(0, t, f"0.1.{number}", {})
    path = log.write(tmp_path / "run")
    (path / "nodes" / f"{missing_log}.jsonl").unlink()
    assert analyse_run(path).tables.read("outcomes")["reason"].to_pylist() == expected


@pytest.mark.extended
def test_rejected_events_without_a_record_are_counted(tmp_path):
    log = Log(2, 30.0)
    log.up(0, 1)
    log.add(1, 5.0, "event_rejected", event="0.1.1", received_from=0, reason="unsigned")
    dropped = [{"reason": "unsigned", "datagrams": 7}, {"reason": "replayed", "datagrams": 2}]
    log.add(1, 6.0, "traffic", sent=[], received=[], dropped=dropped, datagrams_sent=0, datagrams_received=9)
    notes = analyse_run(log.write(tmp_path / "run")).notes
    assert any("only 1 of the 7 events have a record" in note for note in notes)
