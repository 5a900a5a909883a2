"""Roaming clients: expected deliveries, loss causes and the cost of moves."""

import math

import numpy as np
import pytest

from roamcast import mobility
from roamcast.analysis.network import roaming
from roamcast.analysis.pipeline.driver import analyse_run
from roamcast.analysis.report.html import render
from roamcast.analysis.report.text import Summary
from tests.analysis.support.rundirs import Log

DEVICE = 3  # hosts 0-1-2 are brokers in a row


@pytest.fixture(scope="module")
def result(tmp_path_factory):
    """The device walks at 2 m/s and wants every event. It is at broker 0 from 5 to 20 s, at 2 from 22 to 40 s."""
    log = Log(4, 60.0)
    log.scenario["workload"] = {"roam": [DEVICE]}
    still = [mobility.Trajectory(np.zeros(1), np.array([[100.0 * host, 0.0]])) for host in range(3)]
    way = mobility.Trajectory(np.array([0.0, 60.0]), np.array([[0.0, 0.0], [120.0, 0.0]]))
    log.movement = mobility.Movement([f"h{i}" for i in range(4)], [*still, way], 60.0)
    log.up(*range(4))
    links = {}
    for i, j in ((0, 1), (1, 2)):
        log.contact(i, j, 0.0)
        links[i, j] = log.link(i, j, 1.0)
    for broker in (0, 1, 2):
        log.contact(broker, DEVICE, 0.0)
    log.subscribe(DEVICE, 2.0, "app", [], "00")
    log.subscribe(2, 2.0, "app", [("kind", "=", ["mine"])], "01")
    moved(log, 5.0, 0, 1, [], None)
    log.add(DEVICE, 20.0, "device_detached", broker=0, attach_sequence=1, reason="silent", announced=False)
    moved(log, 22.0, 2, 2, [0], 2.0, timed_out=True)
    log.add(
        2,
        22.5,
        "handoff",
        device=DEVICE,
        previous_broker=0,
        outcome="fetched",
        events=3,
        bytes=60,
        duplicates=1,
        late=True,
        stop_requests=2,
        seconds=0.5,
    )
    log.add(DEVICE, 23.0, "duplicate", event="1.1.1", link="2-3.00000001")
    log.add(DEVICE, 40.0, "device_detached", broker=2, attach_sequence=2, reason="channel", announced=False)
    for number, (t, came, sent) in enumerate(
        (
            (8.0, 8.1, 0),
            (9.0, None, 0),
            (12.0, None, 0),
            (15.0, None, None),
            (23.5, 23.6, 2),
            (24.0, None, 2),
            (41.0, None, None),
        ),
        1,
    ):
        event = f"1.1.{number}"
        log.publish(1, t, event, {"n": number})
        if sent is not None:
            log.add(1, t, "forwarded", event=event, to=[links[min(1, sent), max(1, sent)]], **{"from": None})
        if came is not None:
            log.deliver(DEVICE, came, event, 1, t)
    log.add(0, 5.0, "session_opened", device=DEVICE, epoch=1, attach_sequence=1, resumed=False, previous_brokers=[])
    log.publish(1, 16.0, "1.1.8", {"n": 8})  # its broker had it, and the next one fetched it there
    log.add(1, 16.0, "forwarded", event="1.1.8", to=[links[0, 1]], **{"from": None})
    log.add(0, 22.4, "session_closed", device=DEVICE, attach_sequence=1, reason="stopped", events=1)
    log.deliver(DEVICE, 22.6, "1.1.8", 1, 16.0)
    log.publish(1, 23.0, "1.1.9", {"n": 9})  # from its broker; the copy sent to 0 after STOP had no subscriber
    log.add(1, 23.0, "forwarded", event="1.1.9", to=[links[0, 1], links[1, 2]], **{"from": None})
    log.deliver(DEVICE, 23.1, "1.1.9", 1, 23.0)
    log.add(0, 18.0, "buffer_dropped", device=DEVICE, event="1.1.2", reason="bytes")
    log.publish(DEVICE, 10.0, "3.1.1", {"kind": "mine"})
    log.add(0, 10.1, "forwarded", event="3.1.1", to=[links[0, 1]], **{"from": None})
    log.add(1, 10.1, "forwarded", event="3.1.1", to=[links[1, 2]], **{"from": links[0, 1]})
    log.deliver(2, 10.2, "3.1.1", 2, 10.0)
    log.publish(DEVICE, 21.0, "3.1.2", {"kind": "mine"})
    log.publish(DEVICE, 12.0, "3.1.3", {"kind": "mine"})
    log.add(DEVICE, 19.0, "publication_dropped", event="3.1.3", reason="bytes")
    log.add(
        0,
        50.0,
        "traffic",
        sent=[
            {"type": "STOP", "messages": 4, "bytes": 200},
            {"type": "HELLO", "messages": 9, "bytes": 9},
            {"type": "WANT", "messages": 2, "bytes": 60, "filters": 2},
        ],
        received=[],
        dropped=[],
        datagrams_sent=15,
        datagrams_received=0,
    )
    return analyse_run(log.write(tmp_path_factory.mktemp("roaming") / "run"))


def moved(
    log: Log, t: float, broker: int, turn: int, holders: list[int], away: float | None, timed_out: bool = False
) -> None:
    log.add(
        DEVICE,
        t,
        "device_attached",
        broker=broker,
        attach_sequence=turn,
        previous_brokers=holders,
        detached_seconds=away,
    )
    log.add(DEVICE, t + 0.25, "device_admitted", broker=broker, attach_sequence=turn, seconds=0.25, timed_out=timed_out)


@pytest.mark.extended_after(4)
@pytest.mark.parametrize(
    "event, node, reason, detail",
    [
        ("1.1.2", DEVICE, "handoff", "buffer for the client was full"),
        ("1.1.3", DEVICE, "handoff", "the client moved before the deadline"),
        ("1.1.4", DEVICE, "handoff", "the client moved before the deadline"),
        ("1.1.6", DEVICE, "stale_route", "had no route onward"),  # at its broker for all of the time
        ("1.1.7", DEVICE, "handoff", "the client was attached to no broker"),
        ("3.1.2", 2, "handoff", "the publisher was attached to no broker"),
        ("3.1.3", 2, "handoff", "the publisher gave it up"),
    ],
)
def test_loss_causes(result, event, node, reason, detail):
    pairs = result.tables.read("outcomes").to_pandas().set_index(["event", "node"])
    assert pairs.loc[event, node]["reason"] == reason
    assert detail in pairs.loc[event, node]["detail"]


def test_roaming_clients_count_as_subscribers(result):
    assert (result.numbers["expected"], result.numbers["delivered"]) == (12, 5)
    assert result.numbers["lost_handoff"] == 6


@pytest.mark.extended
def test_each_move_has_a_row(result):
    rows = result.moves.to_dict("records")
    assert [(row["broker"], row["at"], row["moved"]) for row in rows] == [(0, 5.0, False), (2, 22.0, True)]
    last = rows[1]
    assert last["speed"] == pytest.approx(2.0, abs=0.01)
    assert last["first"] == pytest.approx(0.6)
    assert (
        last["detached_seconds"],
        last["admission_delay"],
        last["timed_out"],
        last["fetched"],
        last["duplicates"],
    ) == (
        2.0,
        0.25,
        True,
        3,
        2,
    )
    [handoff] = result.tables.read("handoffs").to_pylist()
    assert (handoff["speed"], handoff["first_event"], handoff["fetched_events"]) == (last["speed"], 22.6, 3)


def test_roaming_metrics(result):
    numbers = result.numbers
    assert (numbers["roam_attachments"], numbers["roam_moves"], numbers["roam_waited"]) == (2, 1, 1)
    assert numbers["roam_control"] == 3.0
    assert numbers["roam_dropped"] == 2
    table = Summary("title", [numbers]).table()
    assert "Roaming" in table
    assert "first event, median" in table
    assert roaming.by_speed(result.moves)[0]["speed"] == "1.5 to 3"


def test_roaming_clients_are_not_part_of_the_tree(result):
    assert result.numbers["tree_share"] > 0.97
    assert result.shape["hosts"].max() == 3


def test_messages_to_a_broker_with_a_session_are_not_misrouted(result):
    """Messages are useful even if a former broker buffered the event, or dropped it."""
    assert (result.totals["sent"], result.totals["misrouted"]) == (10, 2)


@pytest.mark.extended
def test_the_report_has_a_section_of_moves_by_speed(result):
    page = render(result)
    assert "Roaming clients" in page
    assert "<td>1.5 to 3</td><td>1</td>" in page
    assert "250 ms" in page


@pytest.mark.expensive
def test_a_run_without_roaming_clients_has_no_roaming_section(tmp_path):
    log = Log(2, 60.0)
    log.up(0, 1)
    quiet = analyse_run(log.write(tmp_path / "run"))
    assert quiet.moves is None
    assert all(math.isnan(value) for key, value in quiet.numbers.items() if key.startswith("roam_"))
    assert "Roaming" not in Summary.of_run(quiet).table()
    assert "Roaming clients" not in render(quiet)


@pytest.mark.extended
def test_a_handoff_counts_for_its_move_after_the_client_has_left(tmp_path):
    log = Log(4, 60.0)
    log.scenario["workload"] = {"roam": [DEVICE]}
    log.up(*range(4))
    for turn, (t, broker) in enumerate(((5.0, 0), (10.0, 1), (15.0, 0), (20.0, 1)), 1):
        moved(log, t, broker, turn, [], 1.0 if turn > 1 else None)
        log.add(DEVICE, t + 4, "device_detached", broker=broker, attach_sequence=turn, reason="silent", announced=False)
    rest = {
        "device": DEVICE,
        "previous_broker": 0,
        "outcome": "fetched",
        "bytes": 9,
        "late": True,
        "stop_requests": 1,
        "seconds": 1.0,
    }
    log.add(1, 16.0, "handoff", events=3, duplicates=1, **rest)
    log.add(1, 21.0, "handoff", events=5, duplicates=2, **rest)
    moves = analyse_run(log.write(tmp_path / "run")).moves
    assert (moves["fetched"].tolist(), moves["duplicates"].tolist()) == ([0, 3, 0, 5], [0, 1, 0, 2])


@pytest.mark.extended
def test_time_to_first_event_after_a_move_ignores_own_events(tmp_path):
    log = Log(4, 60.0)
    log.scenario["workload"] = {"roam": [DEVICE]}
    log.up(*range(4))
    log.subscribe(DEVICE, 2.0, "app", [], "00")
    moved(log, 5.0, 0, 1, [], None)
    for source, t, hops in ((DEVICE, 5.5, 0), (0, 7.0, 1)):
        log.publish(source, t, f"{source}.1.1", {"n": 1})
        log.deliver(DEVICE, t, f"{source}.1.1", hops, t)
    assert analyse_run(log.write(tmp_path / "run")).moves["first"].tolist() == [2.0]


def test_a_denial_is_a_control_message():
    assert "DENIED" in roaming.CONTROL
    assert len(roaming.CONTROL) == 18
