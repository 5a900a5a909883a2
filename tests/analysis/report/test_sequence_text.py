"""Disruptions, repairs and handoffs as text."""

import pytest

from roamcast.analysis.io.schema import arrow_schema
from roamcast.analysis.report import sequence_text
from roamcast.analysis.sequences.diagram import Arrow, Diagram, Principals
from roamcast.analysis.sequences.notes import Note
from tests.analysis.support.histories import HANDOFF, REPAIR, lost, repeated, sent

NAMES = dict(enumerate("abcdef"))
ROW = dict.fromkeys(arrow_schema("disruptions").names) | {
    "id": "disruption-1",
    "kind": "link",
    "cause": "radio",
    "outcome": "repair",
    "host": 4,
    "peer": 2,
    "cut_off": [4, 5],
    "new_host": 4,
    "new_peer": 3,
    "links": ["2-4.00000001"],
    "broke": 8.0,
    "joined": 9.0,
    "seconds": 1.0,
    "lost_pairs": 0,
    "lost_expected_pairs": 0,
    "delayed_pairs": 2,
}


def diagram(hosts: list[int], steps: list, messages: list | None) -> Diagram:
    return Diagram(ROW, ROW["broke"], Principals(4, 2, (4, 3)), hosts, steps, messages)


def delayed(event: str, node: int, seconds: float = 0.5) -> dict:
    return {"event": event, "source": 0, "node": node, "published": 8.0, "delivered": 8.0 + seconds, "in_time": True}


def missed(event: str, node: int, reason: str | None = "link_broke") -> dict:
    return delayed(event, node) | {"delivered": None, "in_time": False, "reason": reason}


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
    assert sequence_text.replacement_title(replacement, NAMES) == title


@pytest.mark.parametrize(
    ("columns", "title"),
    [
        ({}, "the tree link between e and c broke, until a repair over e–d"),
        ({"kind": "client", "outcome": "handoff"}, "client e lost its broker c, until a handoff to d"),
        (
            {"kind": "client", "outcome": "handoff", "new_host": 3, "new_peer": 4},
            "client e lost its broker c, until a handoff to d",
        ),
        ({"kind": "host", "cause": "crash", "outcome": "open"}, "host e crashed, until the run ended"),
        (
            {"kind": "startup", "outcome": "formed", "host": None, "broke": 0.0},
            "the network started up, until the hosts in range had joined",
        ),
    ],
)
def test_the_title_of_a_disruption_says_what_broke_and_what_ended_it(columns, title):
    assert sequence_text.title(ROW | columns, NAMES) == title


def test_the_facts_are_those_of_the_row_with_times_since_the_break():
    times = {"noticed": 8.5, "reconciled": 9.25, "cleaned": 11.0, "no_path_seconds": 0.75, "protocol_seconds": 0.25}
    times |= {"detection_seconds": 0.0, "search_seconds": 0.25, "avoidable_pairs": 1, "avoidable_delay": 0.5}
    traffic = {
        column: 1 if column.endswith("messages") else 400
        for column in ROW
        if "_messages" in column or "_bytes" in column
    }
    assert sequence_text.facts(
        ROW | times | traffic | {"lost_pairs": 11, "lost_expected_pairs": 11}, {0: 1, 1: 5, 2: 2, 3: 3}, NAMES
    ) == [
        ("cut off", "e, f, at 8.000 s"),
        ("physics", "750 ms without a radio path"),
        ("protocol", "250 ms: detection 0 ms, search 250 ms"),
        ("joined", "after 1.00 s"),
        ("routes right", "after 1.25 s"),
        ("stale gone", "after 3.00 s"),
        ("messages", "3, with 1,200 B"),
        ("pairs", "11 lost, 2 delayed"),
        ("avoidable", "1 lost pair and 500 ms of delay"),
        ("lost at", "b (5), d (3), c (2), and 1 more"),
    ]
    assert sequence_text.facts(ROW | {"joined": None, "cut_off": range(7)}, {}, NAMES) == [
        ("cut off", "7 hosts, at 8.000 s"),
        ("protocol", "unknown"),
        ("joined", "not within 1.00 s"),
        ("pairs", "0 lost, 2 delayed"),
        ("avoidable", "unknown"),
    ]


def test_a_phase_that_was_rounded_to_minus_zero_has_no_sign():
    assert sequence_text.phases(ROW | {"detection_seconds": 0.5, "search_seconds": -0.0}).endswith("search 0 ms")


def test_a_fallen_host_is_down_and_the_protocol_has_the_time_to_bypass_it_and_to_serve_it_again():
    times = {"no_path_seconds": 4.0, "protocol_seconds": 3.0, "bypass_seconds": 2.0, "bypassed": 10.0}
    row = ROW | times | {"kind": "host", "cause": "crash", "outcome": "open"}
    assert sequence_text.title(row, NAMES) == "host e crashed for good, and was bypassed"
    facts = dict(sequence_text.facts(row | {"restarted": 14.0}, {}, NAMES))
    assert facts["physics"] == "4.00 s with the host down or out of range"
    assert facts["protocol"] == "3.00 s: bypass 2.00 s, return unknown"


def test_the_hosts_behind_a_fallen_one_were_cut_off_only_until_it_was_bypassed():
    row = ROW | {"kind": "host", "cut_off": [0, 1, 4, 5], "bypassed": 8.25}
    assert sequence_text.cut_off(row, NAMES) == "e, and for 250 ms also a, b, f"


def test_an_update_counts_once_on_each_link():
    withdrawal = sent(9.2, 2, 1, "UNSUB")
    messages = [
        sent(8.6, 4, None, "RREQ"),
        sent(9.0, 4, 3, "SUB_FLUSH"),
        sent(9.1, 3, 1, "SUB")._replace(recipients=(1, 5)),
        lost(withdrawal),
        repeated(withdrawal, 9.5),
    ]
    assert list(sequence_text.format_diagram(diagram([], [], messages), NAMES))[-1] == "updates      3 SUB, 1 UNSUB"


def test_lost_events_are_listed_first_and_delayed_ones_with_their_longest_delay():
    pairs = [
        *(delayed("0.1.1", node, seconds) for node, seconds in ((3, 0.25), (1, 0.75), (2, 0.5))),
        *(delayed("0.1.2", node) for node in (1, 2, 3, 4)),
        delayed("0.1.3", 1),
        missed("0.1.3", 2),
        missed("0.1.3", 3, None),
    ]
    lines = [
        "0.1.3 from a was lost for c (link_broke), and was lost for d (host down), and reached b after 500 ms",
        "0.1.1 from a reached b, c, d after 750 ms",
        "0.1.2 from a reached 4 hosts after 500 ms",
    ]
    assert sequence_text.describe_events(pairs, NAMES) == lines
    assert sequence_text.describe_events(pairs, NAMES, limit=1) == [lines[0], "and 2 more events"]


def test_the_lists_have_aligned_lines():
    handoffs = [HANDOFF._replace(disruption="disruption-1"), HANDOFF._replace(number=10)]
    assert list(sequence_text.format_replacements(handoffs, NAMES)) == [
        "  handoff-1      8.00 s  client f moves from broker a to c, in disruption-1",
        "  handoff-10     8.00 s  client f moves from broker a to c",
    ]
    lines = sequence_text.format_disruptions([ROW, ROW | {"id": "disruption-10", "protocol_seconds": 0.25}], NAMES)
    assert [line.replace(sequence_text.title(ROW, NAMES), "TITLE") for line in lines] == [
        "  disruption-1      8.00 s  protocol  unknown  TITLE; pairs: 0 lost, 2 delayed",
        "  disruption-10     8.00 s  protocol   250 ms  TITLE; pairs: 0 lost, 2 delayed",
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
    assert list(sequence_text.format_diagram(diagram([2, 1, 3, 4], steps, messages), NAMES))[:-1] == [
        "",
        "      ms   c   b   d   e",
        "     0.0   |   |   |   *  e loses radio contact with c",
        "   250.0   |x----------o  PROBE, not received",
        "   500.0   |   |   |<--o  RREQ (broadcast)",
        "   750.0   |   |   o-->|  RREP",
        "  1000.0   |<--o-->|--x|  SUB",
        "  1250.0   |   |   o   |  RREQ (broadcast)",
        "",
    ]


@pytest.mark.parametrize(
    ("client", "headings", "lifelines"),
    [
        ("phone", " east  hub  phone", "  |     |     *   "),
        ("tablet", "  east   hub   tablet", "   |      |      *   "),
    ],
)
def test_long_names_widen_the_columns_and_are_centered_on_their_lifelines(client, headings, lifelines):
    detachment = diagram([0, 2, 5], [Note(8.0, 5, "detaches")], None)
    lines = list(sequence_text.format_diagram(detachment, {0: "east", 2: "hub", 5: client}))
    assert lines[0] == sequence_text.NO_CAPTURES
    assert lines[2:4] == [f"      ms  {headings}", f"     0.0  {lifelines}{client} detaches"]


def test_merges_and_exchanges_name_their_new_link_and_a_step_outside_the_window_has_no_id():
    for outcome in ("merge", "exchange"):
        assert sequence_text.title(ROW | {"outcome": outcome}, NAMES).endswith(" over e–d")
    assert next(sequence_text.format_replacements([REPAIR._replace(number=0)], NAMES)).split()[:2] == ["–", "8.00"]
    facts = dict(sequence_text.facts(ROW | {"bypassed": 8.25, "resumed": 10.0, "cut_off": []}, {}, NAMES))
    assert (facts["cut off"], facts["bypassed"], facts["next event"]) == (
        "nobody, at 8.000 s",
        "after 250 ms",
        "after 2.00 s",
    )
