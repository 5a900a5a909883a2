"""How a diagram merges messages into arrows, labels them, and orders its hosts."""

import pytest

from roamcast.analysis.sequences.activities import AFTERMATH, Activity, find_activities
from roamcast.analysis.sequences.diagram import Arrow, Principals, _merge, _order_hosts, build_diagram, build_part
from roamcast.analysis.sequences.notes import Note
from tests.analysis.support import captures as build
from tests.analysis.support.histories import HANDOFF, OLD_LINK, REPAIR, lost, make_history, repeated, rows, sent

SUB = sent(9.0, 4, 3, "SUB", filters=["f", "g"])
OFFER = sent(9.0, 3, 4, "BACKFILL_OFFER", events=["e"])
REQUEST = sent(9.0, 4, 3, "EVENT_REQUEST")
NOTE = Note(9.0, 4, "opens a link")


@pytest.mark.parametrize(
    ("messages", "label"),
    [
        ([REQUEST], "EVENT_REQUEST"),
        ([OFFER], "BACKFILL_OFFER (1 event)"),
        ([SUB, repeated(SUB, 9.1)], "SUB ×2 (4 filters)"),
        ([repeated(SUB, 9.1)], "SUB (2 filters, again)"),
        ([sent(9.0, 4, None, "RREQ")], "RREQ (broadcast)"),
    ],
)
def test_a_label_has_the_type_the_number_and_the_content_of_the_messages(messages, label):
    assert Arrow(messages).label == label


@pytest.mark.parametrize(
    ("items", "steps"),
    [
        ([SUB, SUB], [Arrow([SUB, SUB])]),
        ([lost(SUB), SUB], [Arrow([lost(SUB)]), Arrow([SUB])]),
        ([SUB, NOTE, SUB], [Arrow([SUB]), NOTE, Arrow([SUB])]),
        ([SUB, OFFER, SUB], [Arrow([SUB]), Arrow([OFFER]), Arrow([SUB])]),
        ([OFFER, REQUEST, OFFER, REQUEST], [Arrow([OFFER, OFFER]), Arrow([REQUEST, REQUEST])]),
        ([OFFER, SUB, OFFER], [Arrow([OFFER]), Arrow([SUB]), Arrow([OFFER])]),
    ],
    ids=["equal", "other outcome", "note between", "message between", "alternating backfill", "interrupted backfill"],
)
def test_messages_share_an_arrow_only_if_that_hides_no_order_of_interest(items, steps):
    assert _merge(items) == steps


def principals(replacement) -> Principals:
    return Principals(replacement.host, replacement.old_peer, replacement.new_link)


def activate(path: list[int], route: list[int]):
    return sent(9.0, 4, 3, "ACTIVATE", path=path, route=route)


@pytest.mark.parametrize(
    ("replacement", "messages", "hosts"),
    [
        (REPAIR, [], [2, 3, 4]),
        (REPAIR._replace(old_peer=None, new_link=None), [], [4]),
        (REPAIR, [activate(path=[4, 3, 1, 0, 2], route=[4, 3])], [2, 0, 1, 3, 4]),
        (REPAIR._replace(new_link=(6, 3)), [activate(path=[], route=[4, 5, 6, 3])], [2, 3, 6, 5, 4]),
        (HANDOFF, [sent(9.0, 0, 3, "HANDED", route=[0, 3, 1, 2])], [0, 3, 1, 2, 5]),
        (HANDOFF, [sent(9.0, 6, 2, "HANDED", route=[6, 2])], [0, 2, 5, 6]),
    ],
    ids=["links only", "host only", "path", "route", "transfer", "transfer from an earlier broker"],
)
def test_hosts_are_ordered_from_the_old_peer_over_the_new_link_to_the_host(replacement, messages, hosts):
    assert _order_hosts(principals(replacement), [Arrow([message]) for message in messages]) == hosts


def test_other_hosts_are_added_on_the_side_of_their_first_partner():
    messages = [sent(9.0, 2, 1, "UNSUB"), lost(sent(9.1, 1, 0, "UNSUB")), sent(9.2, 3, 5, "SUB")]
    steps = [*(Arrow([message]) for message in messages), Note(9.3, 6, "abandons the path")]
    assert _order_hosts(principals(REPAIR), steps) == [0, 1, 2, 3, 4, 5, 6]


def test_a_host_that_only_hears_a_broadcast_has_no_lifeline():
    request = sent(8.6, 2, None, "RREQ")._replace(received=(0, 1))
    assert _order_hosts(principals(REPAIR), [Arrow([request]), Note(9.0, 1, "has reserved the path")]) == [1, 2, 3, 4]


def test_each_diagram_has_the_messages_until_some_time_after_its_last_note(tmp_path):
    closed = 12.0
    link_lost = rows("t node link neighbor reason", (closed, 2, OLD_LINK, 4, "silent"))
    history = make_history(tmp_path, link_lost=link_lost)
    leave = build.message("LEAVE", link_token=0x1F)
    times = range(7, 20)
    frames = [build.ethernet(2, build.datagram(2, t, leave)) for t in times]
    (history.run.path / "captures").mkdir()
    (history.run.path / "captures/2.pcap").write_bytes(build.pcap(frames, start=times[0] - build.SECOND))
    overlapping = HANDOFF._replace(since=6.0, restored=20.0)
    activities = find_activities(history, [REPAIR, overlapping])
    repair, handoff = (build_part(history, one, activities) for one in activities)
    assert [message.t for message in repair.messages] == [t for t in times if REPAIR.since <= t < closed + AFTERMATH]
    assert [(step.t, type(step)) for step in repair.steps] == [(8, Note), (8, Arrow), (closed, Note), (closed, Arrow)]
    assert handoff.messages == []


DISRUPTION = {"kind": "link", "cause": "radio", "host": 4, "peer": 2, "new_host": 4, "new_peer": 3, "broke": 8.0}
DISRUPTION |= {"joined": 20.0, "seconds": 12.0, "no_path_seconds": 5.0, "control_messages": 1}


@pytest.fixture(scope="module")
def history(tmp_path_factory):
    return make_history(
        tmp_path_factory.mktemp("history"),
        uptime=rows("node up", (4, 0.0), (4, 15.0), (4, 18.0)),
        contacts=rows("i j up", (3, 4, 1.0), (3, 4, 10.0), (3, 4, 17.0), (3, 5, 19.0), (3, 4, 30.0)),
        disruptions=rows("id broke", ("disruption-1", 6.0)),
    )


@pytest.mark.parametrize(
    ("changes", "notes"),
    [
        (
            {},
            [
                (8, 4, "loses radio contact with h2"),
                (17, 4, "gains radio contact with h3"),
                (20, 4, "is connected to h3"),
            ],
        ),
        ({"kind": "host"}, [(8, 4, "goes down"), (15, 4, "starts again"), (20, 4, "is connected to h3")]),
        ({"kind": "host", "seconds": 2.0, "joined": None}, [(8, 4, "goes down")]),
        ({"cause": "broker_down", "no_path_seconds": 0.0}, [(8, 2, "goes down"), (20, 4, "is connected to h3")]),
        ({"kind": "startup", "cause": "start", "new_host": None}, [(8, 4, "starts")]),
    ],
)
def test_a_disruption_alone_gives_its_break_the_last_return_of_the_radio_and_the_join(history, changes, notes):
    assert [
        step[:3] for step in build_diagram(history, DISRUPTION | changes | {"id": "disruption-1"}, {}).steps
    ] == notes


def test_what_two_steps_share_is_drawn_once_and_a_recorded_note_replaces_the_rows(history):
    broke, equal = Note(8.0, 2, "goes down"), SUB._replace()
    activities = {REPAIR: Activity([broke, NOTE], [SUB, equal]), HANDOFF: Activity([broke], [SUB])}
    row = DISRUPTION | {"joined": None}
    diagram = build_diagram(history, row, activities)
    assert (diagram.steps, diagram.principals) == ([broke, NOTE, Arrow([SUB, SUB])], (4, 2, (4, 3)))
    assert build_diagram(history, row | {"control_messages": None}, activities).messages is None


def test_the_times_of_a_part_count_from_the_break_of_its_disruption(history):
    parts = [REPAIR, REPAIR._replace(disruption="disruption-1")]
    assert [build_part(history, one, {one: Activity([], None)}).start for one in parts] == [8, 6]
