"""The notes of a diagram, from the hosts' records."""

import pytest

from roamcast.analysis.sequences.notes import ADD, ANY_UPDATE, REMOVE, notes_of, part_notes
from tests.analysis.support.histories import HANDOFF, NEW_LINK, OLD_LINK, REPAIR, make_history, rows


@pytest.mark.parametrize(
    ("tables", "host", "text"),
    [
        ({"uptime": rows("node down", (2, 3.0), (2, 8.0))}, 2, "goes down"),
        ({"host_association": rows("t host", (8.0, 4))}, 4, "leaves its access point"),
        ({"uptime": rows("node down", (2, 3.0))}, 4, "loses radio contact with h2"),
    ],
)
def test_the_first_note_says_why_the_link_broke(tmp_path, tables, host, text):
    assert notes_of(make_history(tmp_path, **tables), REPAIR) == [(8.0, host, text, ())]


def test_a_link_that_still_worked_has_no_note_about_a_break(tmp_path):
    assert notes_of(make_history(tmp_path), REPAIR._replace(lost=None)) == []


def test_a_repair_has_the_records_of_its_two_links_with_the_updates_that_each_may_cause(tmp_path):
    history = make_history(
        tmp_path,
        link_lost=rows("t node link neighbor reason", (8.5, 4, OLD_LINK, 2, "no_ack"), (8.5, 1, "0-1.1", 0, "silent")),
        link_gained=rows("t node link neighbor", (9.0, 3, NEW_LINK, 4)),
        unsubscriptions_deferred=rows("t node reconfiguration_id filters", (8.6, 2, OLD_LINK, 1)),
        link_activated=rows("t node reconfiguration_id held_filters", (9.1, 4, OLD_LINK, 1200)),
        subscriptions_released=rows("t node link", (9.2, 4, NEW_LINK)),
    )
    assert notes_of(history, REPAIR)[1:] == [
        (8.5, 4, "closes the link to h2 (no ack)", REMOVE),
        (8.6, 2, "defers withdrawing 1 filter", ()),
        (9.0, 3, "opens a link to h4", ANY_UPDATE),
        (9.1, 4, "activates the link, holds back 1,200 filters", ADD),
        (9.2, 4, "releases the held filters", ADD),
    ]


def test_a_repair_without_known_links_has_notes_for_its_start_and_end(tmp_path):
    search = REPAIR._replace(old_peer=None, new_link=None, lost=None, old_link_id=None, new_link_id=None)
    assert notes_of(make_history(tmp_path), search) == [
        (8.5, 4, "searches for a parent", ()),
        (9.0, 4, "has a parent again", ("add", "remove")),
    ]


def test_a_handoff_has_the_first_records_of_its_client_and_of_the_old_session(tmp_path):
    history = make_history(
        tmp_path,
        device_detached=rows("t node reason", (8.5, 5, "broker_silent"), (12.0, 5, "moved")),
        host_association=rows("t host access_point", (8.1, 5, None), (8.2, 5, "ap2")),
        device_attached=rows("t node broker", (3.0, 5, 0), (8.7, 5, 2), (8.9, 5, 1)),
        session_suspended=rows("t node device", (8.3, 1, 5), (8.4, 0, 5), (8.6, 0, 5)),
        session_closed=rows("t node device", (8.8, 0, 5)),
        device_admitted=rows("t node timed_out", (9.0, 5, False), (11.0, 5, True)),
    )
    assert notes_of(history, HANDOFF) == [
        (8.0, 5, "loses radio contact with h0", ()),
        (8.2, 5, "joins the access point ap2", ()),
        (8.4, 0, "buffers the client's events", ()),
        (8.5, 5, "detaches (broker silent)", ()),
        (8.7, 5, "attaches to h2", ()),
        (8.8, 0, "ends the session", REMOVE),
        (9.0, 5, "is served", ()),
    ]


@pytest.mark.parametrize(
    ("outcome", "events", "duplicates", "text"),
    [
        ("fetched", 1, 0, "has 1 event from h0"),
        ("fetched", 3, 2, "has 3 events from h0, 2 of them twice"),
        ("unreachable", 0, 0, "gets no events from h0 (unreachable)"),
    ],
)
def test_the_new_broker_notes_what_it_got_from_the_old_one(tmp_path, outcome, events, duplicates, text):
    columns = "t node device previous_broker outcome events duplicates"
    history = make_history(tmp_path, handoff=rows(columns, (8.9, 2, 5, 0, outcome, events, duplicates)))
    assert notes_of(history, HANDOFF)[1:] == [(8.9, 2, text, ())]


def test_the_steps_of_a_path_name_their_reasons_and_a_timeout_is_noted(tmp_path):
    steps = ["unsubscriptions_processed", "path_reserved", "path_refused", "path_broken", "path_done"]
    record = {"node": 2, "reconfiguration_id": OLD_LINK, "cause": "timer", "reason": "too_long"}
    tables = {kind: [record | {"t": 9.0 + index}] for index, kind in enumerate(steps)}
    history = make_history(tmp_path, device_admitted=rows("t node timed_out", (9.0, 5, True)), **tables)
    assert [note[2:] for note in notes_of(history, REPAIR)[1:]] == [
        ("withdraws the old routes (timer)", REMOVE),
        ("has reserved the path", ANY_UPDATE),
        ("falls back to informed (too long)", ANY_UPDATE),
        ("abandons the path (too long)", ANY_UPDATE),
        ("learns that the path is done", ANY_UPDATE),
    ]
    assert notes_of(history, HANDOFF)[-1].text == "is served, after a timeout"
    failed = REPAIR._replace(kind="search", lost=None, old_link_id="0-4.1", new_link_id=None, outcome="stopped")
    assert notes_of(history, failed) == [(9.0, 4, "stops searching", ())]


def test_the_phases_of_parts_count_if_they_overlap_and_records_from_the_first_of_them_on(tmp_path):
    history = make_history(
        tmp_path,
        part_phase=rows(
            "t node name device outcome seconds",
            (7.0, 5, "over", None, None, 1.0),
            (8.5, 5, "approach", None, "better_broker", 2.0),
            (9.5, 2, "fetching", 5, None, 0.75),
            (9.5, 2, "fetching", 6, None, 0.75),
            (9.5, 5, "later", None, None, 0.25),
        ),
        part_record=rows(
            "t node name data",
            (6.0, 5, "Early", "{}"),
            (7.0, 5, "Decision", '{"gain": 3.14159, "why": "weak"}'),
            (7.5, 5, "Damaged", "{"),
            (8.0, 6, "Other", "{}"),
        ),
    )
    assert sorted(note[:3] for note in part_notes(history, 5, 8.0, 9.0)) == [
        (6.5, 5, "begins the phase approach"),
        (7.0, 5, "records Decision (gain=3.142, why='weak')"),
        (8.5, 5, "ends the phase approach (better broker)"),
        (8.75, 2, "begins the phase fetching"),
        (9.5, 2, "ends the phase fetching"),
    ]
