"""Misrouted events and the papers' normalized cost, by hand."""

from __future__ import annotations

import math

import pandas as pd
import pytest

from roamcast.analysis import analyse
from roamcast.analysis.delivery.event import Event
from roamcast.analysis.metrics import overhead
from roamcast.analysis.metrics.misrouted import count, messages
from roamcast.analysis.network.attachments import Attached
from tests.analysis.support.rundirs import Log

A, B, C, D = "0-1.00000001", "1-2.00000002", "1-3.00000003", "3-4.00000004"


@pytest.mark.parametrize(
    "ways, found",
    [
        ([(0, A, "sent"), (1, None, "wanted")], (1, 0)),
        ([(0, A, "sent"), (1, B, "sent"), (1, C, "sent"), (2, None, "wanted")], (3, 1)),  # nobody at 3
        ([(0, A, "sent"), (1, B, "sent"), (1, C, "sent"), (3, D, "sent")], (4, 4)),
        ([(0, A, "sent"), (1, C, "sent"), (3, D, "sent"), (3, D, "lost")], (3, 0)),  # who knows who was behind it
        ([(0, A, "sent"), (1, A, "sent"), (1, None, "wanted")], (2, 1)),  # and back again, which is of no use
        ([(0, None, "wanted")], (0, 0)),
    ],
)
def test_misrouted_messages(ways, found):
    assert count(0, ways) == found


def test_an_event_that_its_sender_gave_up_but_that_went_on_is_judged_by_where_it_went():
    told = {
        "forwarded": [(1.0, 0, None, [A]), (1.1, 1, A, [B, C])],
        "event_dropped": [(2.0, 0, A, "link_lost")],
        "delivered": [(1.2, 2, 1, 2, False, 1.0)],
    }
    assert messages(Event("0.1.1", told)) == (3, 1)


SHORT = "0-2.00000005"


@pytest.mark.parametrize("roaming", [False, True])
@pytest.mark.parametrize(
    "told, found",
    [
        (  # 0-1-2 brought it; a replay over a shorter way came too late
            {
                "forwarded": [(1.0, 0, None, [A]), (1.1, 1, A, [B]), (3.0, 0, None, [SHORT])],
                "duplicate": [(3.1, 2, SHORT)],
            },
            (3, 1),
        ),
        ({"forwarded": [(1.0, 0, None, [A]), (1.1, 1, None, [B])]}, (2, 0)),  # 1 replays what 0 brought
        (  # the same, and 0 had no acknowledgement
            {"forwarded": [(1.0, 0, None, [A]), (1.1, 1, None, [B])], "event_dropped": [(2.0, 0, A, "link_lost")]},
            (2, 0),
        ),
    ],
)
def test_the_way_of_a_replayed_event_is_the_one_that_it_took(told, found, roaming):
    nobody = Attached(pd.DataFrame(columns=["device", "broker", "up", "down"])) if roaming else None
    event = Event("0.1.1", told | {"delivered": [(1.2, 2, "app", 2, False, 1.0)]})
    assert messages(event, nobody, nobody) == found


@pytest.mark.parametrize("carrier", ["EVENT", "TAGGED_EVENT", "LATE", "FRAGMENT"])
def test_misrouted_events_cost_the_same_whatever_carried_them(carrier):
    sent = pd.DataFrame({"type": ["SUB", carrier], "messages": [2, 3], "filters": [2, math.nan]})
    assert overhead.cost(sent.assign(cost=overhead.normalized(sent, 2)), treeless=False) == 4


@pytest.mark.extended
def test_the_cost_of_a_run(spark, tmp_path):
    log = Log(3, 30.0, deadline=5.0, world="hwsim")
    log.up(0, 1, 2)
    links = [log.link(0, 1, 1.0), log.link(1, 2, 1.0, down=20.0, nonce=2), log.link(1, 2, 21.0, down=25.0, nonce=3)]
    for number, wanted in ((1, True), (2, False)):
        event, t = f"0.1.{number}", 5.0 * number
        log.publish(0, t, event, {"kind": "a"})
        log.add(0, t, "forwarded", event=event, to=[links[0]], **{"from": None})
        log.add(1, t, "forwarded", event=event, to=[links[1]], **{"from": links[0]})
        if wanted:
            log.deliver(2, t, event, 2, t)
    sent = [
        {"type": "SUB", "messages": 3, "bytes": 200, "filters": 7},
        {"type": "FLUSH", "messages": 20, "bytes": 400},
        {"type": "HELLO", "messages": 90, "bytes": 9000},
        {"type": "EVENT", "messages": 8, "bytes": 800},
    ]
    for host in (0, 1):
        log.add(host, 29.0, "traffic", sent=sent, received=[], dropped=[], datagrams_sent=1, datagrams_received=0)
    path = log.write(tmp_path / "run")
    summary = analyse(path)
    # two hosts' 7 filters and 20 messages without any, and the two misrouted messages of the second event
    assert summary["normalized_cost"] == pytest.approx(2 * (7 + 20 * 0.1) + 2)
    assert summary["cost_per_loss"] == pytest.approx(20 / 2)
    assert summary["misrouted_share"] == 0.5
    assert math.isnan(summary["airtime_share"])  # no medium said anything
    report = (path / "report.html").read_text()
    assert "20.00 in all, 10.00 per tree link lost" in report
    assert "normalized cost per lost link" in summary.table()
    assert "Radio traffic was not recorded" in report
