"""Which of the captured messages belong to a repair or a handoff."""

import pytest

from roamcast.analysis.sequences.attribution import (
    BACKFILL_PAUSE,
    CLOCK_TOLERANCE,
    REACTION_TIME,
    attribute,
    purpose,
    types_of,
)
from roamcast.analysis.sequences.notes import ADD, REMOVE, Note
from tests.analysis.support import captures as build
from tests.analysis.support.histories import HANDOFF, REPAIR, lost, make_history, repeated, rows, sent

TOKEN = 0x1F  # of the repair's old link
LINK = [2, 4, TOKEN]
OTHER_LINK = [2, 4, TOKEN + 1]
JITTER = CLOCK_TOLERANCE / 2
PROMPTLY = REACTION_TIME * 0.8
PAUSE = BACKFILL_PAUSE * 0.8
LINK_OPENED = Note(9.0, 4, "opens a link", ADD)


@pytest.fixture(scope="module")
def history(tmp_path_factory):
    return make_history(tmp_path_factory.mktemp("history"))


def check(history, replacement, own, others=(), notes=()):
    """Assert that of all these messages, exactly the `own` ones belong to the replacement."""
    messages = sorted([*own, *others], key=lambda message: message.t)
    assert attribute(history, replacement, messages, notes) == list(own)


def event(sequence: int) -> list:
    return build.message("EVENT", source=1, epoch=1, sequence=sequence)


def test_a_repair_has_the_messages_that_name_its_old_link_and_the_replies_to_them(history):
    own = [
        sent(8.1, 4, 2, "PROBE", link_token=TOKEN),
        sent(8.6, 4, None, "RREQ", reconfiguration_id=LINK, request=7, route=[4]),
        sent(8.7, 3, 4, "RREP", request=7),
        sent(11.0, 1, 2, "FLUSH", reconfiguration_id=LINK),
    ]
    others = [
        sent(8.1, 4, 5, "PROBE", link_token=TOKEN + 1),
        sent(8.6, 4, None, "RREQ", reconfiguration_id=OTHER_LINK, request=8, route=[4]),
        sent(8.7, 3, 4, "RREP", request=8),
        sent(8.8, 4, 3, "STOP", reconfiguration_id=LINK),
    ]
    check(history, REPAIR, own, others)


def test_a_request_that_names_no_link_counts_if_the_host_started_it_during_its_search(history):
    search = REPAIR._replace(old_link_id=None, new_link_id=None)
    own = [
        sent(search.noticed - JITTER, 4, 3, "ADOPT_REQUEST", request=1),
        sent(8.6, 3, 4, "ADOPT_REPLY", request=1),
        sent(search.end + JITTER, 5, 3, "ACTIVATE", reconfiguration_id=None, route=[4, 5, 3]),
    ]
    others = [
        sent(8.4, 4, 3, "ADOPT_REQUEST", request=2),
        sent(8.6, 4, 2, "PROBE", link_token=TOKEN),
        sent(8.6, 4, 3, "JOIN", reconfiguration_id=None, request=3, route=[5, 4, 3]),
        sent(8.7, 4, 3, "SUB"),
        sent(9.1, 4, 3, "ADOPT_REQUEST", request=4),
    ]
    check(history, search, own, others)


def test_a_retransmission_belongs_where_its_original_does(history):
    earlier = sent(8.9, 4, 3, "SUB")
    caused = lost(sent(9.1, 4, 3, "SUB"))
    check(history, REPAIR, [caused, repeated(caused, 11.0)], [earlier, repeated(earlier, 9.05)], [LINK_OPENED])


def test_a_routing_update_is_followed_from_host_to_host(history):
    own = [
        sent(9.0 - JITTER, 4, 3, "SUB"),
        sent(9.0 + PROMPTLY, 3, 1, "SUB"),
        lost(sent(9.0 + 2 * PROMPTLY, 1, 0, "SUB")),
    ]
    others = [
        sent(8.9, 4, 5, "SUB"),  # before the cause
        sent(9.0 + 2 * PROMPTLY, 4, 5, "SUB"),  # too long after it
        sent(9.1, 3, 1, "UNSUB"),  # A new filter causes no withdrawal.
        sent(9.1, 3, 1, "SUB_FLUSH", reconfiguration_id=OTHER_LINK),
        sent(9.0 + 2.5 * PROMPTLY, 0, 6, "SUB"),  # Its sender did not get the update.
    ]
    check(history, REPAIR, own, others, [LINK_OPENED])


@pytest.mark.parametrize("forwarding", ["covering", "merging"])
def test_a_withdrawal_may_cause_subscriptions_if_filters_cover_each_other(tmp_path, forwarding):
    history = make_history(tmp_path, node={"forwarding": forwarding})
    notes = [Note(8.5, 2, "closes the link", REMOVE), Note(8.5, 4, "defers withdrawing")]
    check(history, REPAIR, [sent(8.6, 2, 1, "SUB"), sent(8.6, 2, 1, "UNSUB")], [sent(8.6, 4, 5, "SUB")], notes)


def test_slower_timers_leave_more_time_for_updates_and_backfill(tmp_path):
    history = make_history(tmp_path, node={"time_scale": 4.0})
    update = sent(9.0 + 4 * PROMPTLY, 4, 3, "SUB")
    check(history, REPAIR, [update, sent(update.t + 4 * PAUSE, 3, 4, "BACKFILL_OFFER")], notes=[LINK_OPENED])


def test_backfill_is_followed_on_the_links_of_an_update_and_onward_by_its_events(history):
    own = [
        sent(9.0, 4, 3, "SUB"),
        sent(9.0 + PAUSE, 3, 4, "BACKFILL_OFFER"),
        sent(9.0 + 2 * PAUSE, 4, 3, "EVENT_REQUEST"),
        sent(9.0 + 3 * PAUSE, 3, 4, "LATE", event=event(1)),
        sent(9.0 + 4 * PAUSE, 4, 5, "LATE", event=event(1)),
    ]
    others = [
        sent(9.1, 3, 1, "BACKFILL_OFFER"),  # on another link
        sent(9.1, 3, 4, "FLUSH", reconfiguration_id=OTHER_LINK),  # no backfill
        sent(9.0 + 4 * PAUSE, 4, 5, "LATE", event=event(2)),
        sent(9.0 + 4 * PAUSE, 3, 4, "LATE", event=event(3)),  # too long after the request
        sent(9.0 + 5 * PAUSE, 4, 6, "LATE", event=event(1)),  # too long after its arrival
    ]
    check(history, REPAIR, own, others, [LINK_OPENED])


def test_a_handoff_has_the_clients_exchange_with_its_old_broker_during_the_outage(history):
    own = [
        lost(sent(HANDOFF.start - JITTER, 5, 0, "ALIVE")),
        sent(8.6, 0, 5, "MOVED_OUT"),
        sent(HANDOFF.end, 5, 0, "RESET"),
    ]
    others = [
        sent(7.9, 5, 0, "ALIVE"),
        sent(8.6, 6, 0, "ALIVE"),  # of another client
        sent(8.9, 5, 2, "ALIVE"),  # for the new broker
        sent(9.1, 0, 5, "RESET"),
    ]
    check(history, HANDOFF, own, others)


def test_a_handoff_has_the_clients_solicitation_and_the_answer_of_its_new_broker(history):
    own = [sent(8.5, 5, None, "SOLICIT"), sent(8.55, 2, None, "AVAILABLE")]
    others = [
        sent(7.9, 5, None, "SOLICIT"),
        sent(8.5, 6, None, "SOLICIT"),  # of another client
        sent(8.55, 1, None, "AVAILABLE"),  # of a broker that was not chosen
    ]
    check(history, HANDOFF, own, others)


def test_a_handoff_has_the_attachment_until_the_client_is_served_and_its_later_confirmation(history):
    own = [
        sent(HANDOFF.noticed - JITTER, 5, None, "ATTACH"),
        sent(8.7, 5, 2, "WANT"),
        sent(8.8, 2, 1, "SUB"),
        sent(HANDOFF.end, 2, 5, "READY"),
        sent(10.0, 2, 5, "SETTLED"),
    ]
    others = [
        sent(8.4, 5, 0, "WANT"),
        sent(8.6, 6, 2, "ATTACH"),
        sent(9.5, 5, 2, "WANT"),
        sent(HANDOFF.until, 2, 5, "SETTLED"),  # of the next handoff
    ]
    check(history, HANDOFF, own, others)


def test_a_handoff_has_the_transfer_that_its_new_broker_requested(history):
    own = [
        sent(8.7, 2, 1, "STOP", device=5, request=1),
        sent(8.8, 1, 0, "STOP", device=5, request=1),
        sent(13.0, 0, 1, "HANDED", device=5, request=1),  # even after the client has moved on
    ]
    others = [
        sent(8.0, 2, 1, "STOP", device=5, request=2),  # of an earlier visit
        sent(8.7, 2, 1, "STOP", device=6, request=1),
        sent(8.7, 3, 1, "STOP", device=5, request=3),  # of another broker
        sent(8.9, 2, 1, "HANDED", device=5, request=4),
        sent(12.5, 2, 1, "STOP", device=5, request=5),  # of a later visit
    ]
    check(history, HANDOFF, own, others)


def test_a_handoff_has_the_events_that_waited_for_its_new_link(tmp_path):
    history = make_history(tmp_path, published=rows("event t", ("1.1.1", 8.0), ("1.1.2", 8.9), ("1.1.3", 9.1)))
    own = [sent(9.1, 2, 5, "HAND_OUT", event=event(1)), sent(9.2, 5, 2, "PUBLISH", event=event(2))]
    others = [
        sent(8.0, 2, 5, "HAND_OUT", event=event(1)),
        sent(8.6, 0, 5, "HAND_OUT", event=event(1)),
        sent(9.1, 2, 5, "LATE", event=event(1)),
        sent(9.3, 2, 5, "HAND_OUT", event=event(3)),
    ]
    check(history, HANDOFF, own, others)


@pytest.mark.parametrize(
    ("replacement", "expected", "types"),
    [
        (
            REPAIR,
            "control",
            "PROBE LEAVE RESET RREQ RREP JOIN GRANT REFUSE ACTIVATE ADOPT_REQUEST ADOPT_REPLY REPLACED",
        ),
        (REPAIR, "reconciliation", "FLUSH INFORMED_ACTIVATE RESERVE RESERVED REC REC_ACK BROKEN PATH_REFUSED"),
        (REPAIR, "backfill", "BACKFILL_OFFER EVENT_REQUEST LATE"),
        (HANDOFF, "control", "MOVE_ON MOVE_OUT ATTACHED WANT DENIED MOVE_IN FETCH"),
        (HANDOFF, "reconciliation", "SUB SUB_FLUSH UNSUB ADV UNADV SNAPSHOT"),
        (HANDOFF, "backfill", "HAND_OUT PUBLISH LATE"),
    ],
)
def test_each_message_of_a_step_has_its_purpose(replacement, expected, types):
    assert set(types.split()) <= types_of(replacement)
    assert {purpose(sent(9.0, 4, 3, name)) for name in types.split()} == {expected}


def test_a_rec_may_cause_either_update_and_backfill_and_an_advertisement_only_its_own_kind(history):
    own = [
        sent(9.0, 4, 3, "REC", reconfiguration_id=LINK),
        sent(9.1, 3, 1, "UNADV"),
        sent(9.1, 3, 5, "ADV"),
        sent(9.15, 1, 0, "UNSUB"),
        sent(9.5, 3, 4, "BACKFILL_OFFER"),
    ]
    check(history, REPAIR, own, [sent(9.2, 1, 0, "SUB"), sent(9.2, 5, 6, "UNSUB")])


def test_a_parts_message_counts_if_it_involves_the_host_or_its_search_has_prompted_it(history):
    own = [
        sent(6.0, 4, 3, "repair"),  # in a phase before the break
        sent(8.6, 4, 5, "repair"),
        sent(8.6 + PROMPTLY, 5, 6, "repair"),
        sent(8.9, 6, 4, "repair"),
    ]
    others = [
        sent(6.1, 3, 1, "repair"),  # prompted, but before the search
        sent(6.2, 4, 2, "PROBE", link_token=TOKEN),  # A phase does not extend the built-in messages' time.
        sent(8.7, 1, 0, "repair"),
        sent(8.7, 4, 3, "handoff"),
        sent(8.7, 4, 3, "neighbors"),
        sent(9.1, 4, 3, "repair"),
    ]
    check(history, REPAIR, own, others)


def test_a_parts_updates_and_recovery_are_followed_like_the_built_in_ones(history):
    own = [sent(9.0, 4, 3, "reconcile"), sent(9.1, 3, 1, "reconcile"), sent(9.0 + PAUSE, 3, 4, "recovery")]
    check(history, REPAIR, own, [sent(9.1, 5, 6, "reconcile"), sent(9.2, 5, 6, "recovery")], [LINK_OPENED])
    assert list(map(purpose, [*own, sent(9.0, 4, 3, "repair")])) == [*["reconciliation"] * 2, "backfill", "control"]
