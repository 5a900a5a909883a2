"""Repairs and handoffs as text."""

from __future__ import annotations

import pytest

from roamcast.analysis.report import sequence_text
from roamcast.analysis.sequences.diagram import Arrow, Diagram
from roamcast.analysis.sequences.notes import Note
from tests.analysis.support.histories import HANDOFF, REPAIR, lost, repeated, sent

NAMES = dict(enumerate("abcdef"))


def delayed(event: str, node: int, seconds: float = 0.5) -> dict:
    return {"event": event, "source": 0, "node": node, "published": 8.0, "delivered": 8.0 + seconds, "reason": None}


def missed(event: str, node: int, reason: str = "link_broke") -> dict:
    return delayed(event, node) | {"delivered": None, "reason": reason}


@pytest.mark.parametrize(
    ("replacement", "title"),
    [
        (REPAIR, "the link e–d replaces e–c"),
        (REPAIR._replace(new_link=(5, 9)), "the link f–9 replaces e–c"),
        (REPAIR._replace(new_link=None), "host e loses its parent c, and finds another"),
        (REPAIR._replace(old_peer=None), "host e finds a parent"),
        (HANDOFF, "client f moves from broker a to c"),
    ],
)
def test_the_title_names_the_hosts(replacement, title):
    assert sequence_text.title(replacement, NAMES) == title


@pytest.mark.parametrize(
    ("replacement", "times"),
    [
        (REPAIR, {"link lost": "at 8.000 s", "link closed": "after 500 ms", "joined": "after 1.00 s"}),
        (REPAIR._replace(lost=None), {"link closed": "at 8.500 s", "joined": "after 500 ms"}),
        (HANDOFF, {"link lost": "at 8.000 s", "detached": "after 500 ms", "served": "after 1.00 s"}),
        (
            HANDOFF._replace(lost=None, restored=None),
            {"detached": "at 8.500 s", "served": "never: the client left first"},
        ),
    ],
)
def test_times_count_from_the_first_sign_of_the_break(replacement, times):
    assert sequence_text.facts(Diagram(replacement, [], [], None, [])) == [
        *times.items(),
        ("events", "0 delayed, 0 lost"),
    ]


def test_an_update_counts_once_on_each_link_and_an_event_as_lost_if_any_subscriber_missed_it():
    withdrawal = sent(9.2, 2, 1, "UNSUB")
    messages = [
        sent(8.6, 4, None, "RREQ"),
        sent(9.0, 4, 3, "SUB_FLUSH"),
        sent(9.1, 3, 1, "SUB")._replace(recipients=(1, 5)),
        lost(withdrawal),
        repeated(withdrawal, 9.5),
    ]
    pairs = [delayed("0.1.1", 4), delayed("0.1.1", 5), delayed("0.1.2", 4), delayed("0.1.3", 4), missed("0.1.3", 5)]
    assert sequence_text.facts(Diagram(REPAIR, [], [], messages, pairs))[3:] == [
        ("duration", "1.50 s, to the last message"),
        ("messages", "5"),
        ("updates", "3 SUB, 1 UNSUB"),
        ("events", "2 delayed, 1 lost"),
    ]


def test_lost_events_are_listed_first_and_delayed_ones_with_their_longest_delay():
    pairs = [
        *(delayed("0.1.1", node, seconds) for node, seconds in ((3, 0.25), (1, 0.75), (2, 0.5))),
        *(delayed("0.1.2", node) for node in (1, 2, 3, 4)),
        delayed("0.1.3", 1),
        missed("0.1.3", 2),
        missed("0.1.3", 3, "late"),
    ]
    lines = [
        "0.1.3 from a was lost for c (link_broke), and was lost for d (late), and reached b after 500 ms",
        "0.1.1 from a reached b, c, d after 750 ms",
        "0.1.2 from a reached 4 hosts after 500 ms",
    ]
    assert sequence_text.describe_events(pairs, NAMES) == lines
    assert sequence_text.describe_events(pairs, NAMES, limit=1) == [lines[0], "and 2 more"]


def test_a_list_has_an_aligned_line_for_each_replacement():
    unserved = HANDOFF._replace(number=10, restored=None)
    assert list(sequence_text.format_list([(HANDOFF, [delayed("0.1.1", 5)]), (unserved, [])], NAMES)) == [
        "  handoff-1      8.00 s  client f moves from broker a to c in 1.00 s; events: 1 delayed, 0 lost",
        "  handoff-10     8.00 s  client f moves from broker a to c; events: 0 delayed, 0 lost",
    ]


def test_arrows_lead_from_the_sender_to_each_recipient():
    messages = [
        lost(sent(8.25, 4, 2, "PROBE")),
        sent(8.5, 4, None, "RREQ")._replace(received=(3, 5)),  # Host 5 has no lifeline.
        sent(8.75, 3, 4, "RREP"),
        sent(9.0, 1, 2, "SUB")._replace(recipients=(2, 3, 4), received=(2, 3)),
        sent(9.25, 3, None, "RREQ"),
    ]
    steps = [Note(8.0, 4, "loses radio contact with c"), *(Arrow([message]) for message in messages)]
    lines = list(
        sequence_text.format_diagram(Diagram(REPAIR, [2, 1, 3, 4], steps, messages, [delayed("0.1.1", 4)]), NAMES)
    )
    assert lines[:11] == [
        "Repair 1: the link e–d replaces e–c",
        "",
        "      ms   c   b   d   e",
        "     0.0   |   |   |   *  e loses radio contact with c",
        "   250.0   |x----------o  PROBE, not received",
        "   500.0   |   |   |<--o  RREQ (broadcast)",
        "   750.0   |   |   o-->|  RREP",
        "  1000.0   |<--o-->|--x|  SUB",
        "  1250.0   |   |   o   |  RREQ (broadcast)",
        "",
        "link lost    at 8.000 s",
    ]
    assert lines[-2:] == ["events       1 delayed, 0 lost", "  0.1.1 from a reached e after 500 ms"]


@pytest.mark.parametrize(
    ("client", "headings", "lifelines"),
    [
        ("phone", " east  hub  phone", "  |     |     *   "),
        ("tablet", "  east   hub   tablet", "   |      |      *   "),
    ],
)
def test_long_names_widen_the_columns_and_are_centered_on_their_lifelines(client, headings, lifelines):
    diagram = Diagram(HANDOFF, [0, 2, 5], [Note(8.0, 5, "detaches")], None, [])
    lines = list(sequence_text.format_diagram(diagram, {0: "east", 2: "hub", 5: client}))
    assert lines[1] == sequence_text.NO_CAPTURES
    assert lines[3:5] == [f"      ms  {headings}", f"     0.0  {lifelines}{client} detaches"]
