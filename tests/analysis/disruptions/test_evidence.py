"""When a loss was noticed, how it ended, and when events flowed again."""

import math
from functools import cache

import pytest

from roamcast.analysis.disruptions import evidence
from roamcast.analysis.disruptions.episodes import Episode, Gap
from roamcast.analysis.disruptions.host_sets import set_of
from roamcast.analysis.disruptions.service import ServiceLink
from tests.analysis.support.histories import rows
from tests.analysis.support.memory_tables import MemoryTables, frame


@cache
def reactions(hands_off=True):
    records = {
        "link_lost": frame("t link reason", (14, "A", "silent"), (13, "A", "silent"), (11, "B", "exchanged")),
        "repair_started": frame("t reconfiguration_id", (14, "A")),
        "repair_ended": frame(
            "t reconfiguration_id outcome", (15, "E", "elected"), (15, "A", "joined"), (25, "A", "elected")
        ),
        "device_detached": frame("t node", (5, 1), (12, 1), (11, 2)),
        "neighbor_down": frame("t node neighbor", (15, 1, 2), (16, 2, 1), (14, 3, 1), (25, 3, 4)),
    }
    return evidence.Reactions(records, hands_off)


@pytest.mark.parametrize(
    ("kind", "host", "peer", "links", "noticed"),
    [
        ("link", 1, 2, ["A"], 13),
        ("host", 1, None, ["A", "B"], 11),
        ("host", 1, None, [], 14),
        ("client", 1, 2, [], 12),
        ("partition", 1, 2, [], 15),
        ("partition", 2, 1, [], 15),
        ("partition", 3, 4, [], math.nan),
    ],
)
def test_a_loss_is_noticed_with_its_own_first_record_during_the_episode(kind, host, peer, links, noticed):
    episode = Episode(kind, "radio", 10.0, host, peer, links)
    assert reactions().noticed(episode, 20.0) == pytest.approx(noticed, nan_ok=True)


def outcome(kind, lost=(), new=("link", 3, "N"), closed=20.0, is_noticed=True, hands_off=True):
    """Host 1 lost host 2 at 10 s. `new` has the kind, the peer and the id of the link that ended the episode."""
    link = new and ServiceLink(new[0], 1, new[1], closed, 99.0, False, new[2])
    gap = Gap(0, None, None, [], closed=closed, new_link=link)
    cause = "start" if kind == "startup" else "radio"
    return reactions(hands_off).outcome(Episode(kind, cause, 10.0, 1, 2, list(lost), [gap]), is_noticed)


@pytest.mark.parametrize(
    ("kind", "given", "expected"),
    [
        ("link", {"new": None, "closed": math.inf}, "open"),
        ("link", {"new": None}, "host_down"),
        ("startup", {}, "formed"),
        ("host", {}, "restart"),
        ("client", {}, "handoff"),
        ("client", {"hands_off": False}, "reattachment"),
        ("client", {"new": ("client", 2, None)}, "return"),
        ("client", {"new": ("client", 2, None), "is_noticed": False}, "contact"),
        ("partition", {}, "merge"),
        ("partition", {"new": ("partition", 3, None)}, "contact"),
        ("link", {"lost": "A", "new": ("link", 2, "A")}, "contact"),
        ("link", {"lost": "A", "new": ("partition", 3, None)}, "left_tree"),
        ("link", {"lost": "B"}, "exchange"),
        ("link", {"lost": "A"}, "repair"),
        ("link", {"lost": "A", "closed": 30.0}, "merge"),
        ("link", {"lost": "AE"}, "merge"),
    ],
)
def test_the_outcome_follows_from_the_new_link_and_what_happened_before_it(kind, given, expected):
    assert outcome(kind, **given) == expected


@pytest.mark.parametrize("search_rows", [2, 100])
def test_only_a_delivery_from_one_part_to_the_other_shows_that_events_flow(monkeypatch, search_rows):
    monkeypatch.setattr(evidence, "SEARCH_ROWS", search_rows)
    delivered = [(17.0, 0, "2.1.1"), (9.0, 2, "0.1.1"), (11.0, 1, "0.1.2"), (12.0, 9, "0.1.2"), (13.0, 3, "2.1.1")]
    tables = MemoryTables(delivered=rows("t node event", *delivered, (14.0, 2, "1.7.2"), (30.0, 2, "0.1.3")))
    deliveries = evidence.Deliveries(tables, patience=5.0, starts=(10.0, 26.0))
    parts = set_of([0, 1]), set_of([2])
    found = [deliveries.first_between(parts, since) for since in (10.0, 15.0, 18.0, 26.0)]
    assert found == pytest.approx([14, 17, math.nan, 30], nan_ok=True)
