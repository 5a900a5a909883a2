"""The gateways' decisions, one rule at a time."""

import pytest

from roamcast.extensions.deployment.mqtt.gateways import journal
from roamcast.extensions.deployment.mqtt.gateways.cursors import SharedCursors
from roamcast.extensions.deployment.mqtt.gateways.election import (
    CALM_TIME,
    GRACE,
    MAX_SILENCE,
    SILENCE,
    SPLIT_TIME,
    STAGGER,
    Claim,
    Election,
    Health,
)
from roamcast.extensions.deployment.mqtt.gateways.journal import MIN_AGE, Journal, Stored, next_term
from roamcast.extensions.deployment.mqtt.gateways.numbering import NO_NUMBER, Arrivals, Number, Run, Verdict
from roamcast.extensions.deployment.mqtt.gateways.records import Membership, Records
from roamcast.extensions.deployment.mqtt.gateways.relay import Parcel
from roamcast.extensions.deployment.mqtt.gateways.runs import MARK_INTERVAL, Runs
from roamcast.extensions.deployment.mqtt.gateways.term import Term
from roamcast.extensions.deployment.mqtt.message import COPY, Message, attributes_of
from roamcast.extensions.deployment.mqtt.presence import Heartbeat
from roamcast.node.client.checkpoint import Checkpoint
from roamcast.node.client.received import Received
from roamcast.node.layers.durable.cursor import Cursor, LogPosition
from roamcast.node.layers.durable.program import Gap

SERVER = 77
EMPTY = Stored.decode([])


def claim(node=1, health=Health.CONNECTED, silence=SILENCE):
    return Claim(node, 0, 0, health, int(silence), 0)


def connected(election, now):
    election.on_status(has_neighbors=True, can_store=True, now=now)
    return election


@pytest.mark.parametrize(("asked", "rank", "wait"), [(SILENCE, 0, SILENCE), (12, 0, 12), (12, 2, 12 + 2 * STAGGER)])
def test_a_standby_with_a_node_takes_over_after_the_silence_that_the_claim_asks_for(asked, rank, wait):
    election = Election(5)
    for start in (1e6, 2e6):
        election.stand_by(start)
        election.on_claim(claim(silence=asked), start + 1)
        assert not election.takes_over(rank, start + 100), "its node does not answer"
        assert not connected(election, start + wait).takes_over(rank, start + wait + 0.9)
        assert election.takes_over(rank, start + wait + 1)


@pytest.mark.parametrize("health", Health)
def test_only_a_healthier_standby_replaces_a_gateway_that_claims(health):
    election = connected(Election(5), 1e6)
    for now in (1e6, 1e6 + GRACE - 0.1):
        election.on_claim(claim(health=health), now)
        assert not election.takes_over(0, now)
    assert election.takes_over(0, 1e6 + GRACE) == (health < Health.CONNECTED)


def test_each_needless_replacement_doubles_the_silence_until_a_calm_time_has_passed():
    election = Election(5)
    for start in (1e6, 2e6):
        election.on_replaced([claim()], start - 100)  # by a healthier gateway
        silences = [election.silence(start)]
        for _ in range(5):
            connected(election, start).on_replaced([claim()], start)
            silences.append(election.silence(start + CALM_TIME - 1))
        assert silences == [3, 6, 12, 24, MAX_SILENCE, MAX_SILENCE]


@pytest.mark.parametrize(("heard", "relays"), [(None, True), (8, False), (4, False), (6, True)])
def test_a_standby_relays_unless_it_hears_the_active_gateway_or_a_relay_with_a_lower_id(heard, relays):
    election = connected(Election(5), 1e6)
    election.stand_by(1e6)
    election.on_claim(claim(8), 1e6)
    if heard:
        election.on_heartbeat(heard, True, 1e6 + 1)
    assert not election.relays(1e6 + SPLIT_TIME - 1)
    assert election.relays(1e6 + SPLIT_TIME) == relays
    assert election.relays(1e6 + SPLIT_TIME + 1)


def test_a_standby_forgets_the_claim_of_its_last_connection():
    election = Election(5)
    election.stand_by(1e6)
    election.on_claim(claim(silence=MAX_SILENCE), 1e6)
    election.stand_by(2e6)
    assert connected(election, 2e6 + SILENCE).takes_over(0, 2e6 + SILENCE)
    assert not connected(election, 2e6 + SPLIT_TIME).relays(2e6 + SPLIT_TIME)


def test_a_term_exceeds_the_known_one_whatever_the_clock_says():
    first = next_term(0, 3, 1.8e9)
    assert first < next_term(first, 2, 0.0) < next_term(0, 1, 1.9e9) != next_term(0, 2, 1.9e9)


def write(writer, stored, payloads, now):
    """Journal a batch, and keep its records in `stored`."""
    batch = [Message("t", payload, retain=False, run=writer.next_run()) for payload in payloads]
    stored.update((record.topic, record) for record in writer.add(batch, now))


def test_the_journal_keeps_what_a_bridge_lacks_and_every_recent_message():
    writer = Journal(SERVER, 1, 9, EMPTY)
    stored = {}
    for now, payloads in ((1e6, [b"a", b"b"]), (1e6, [b"c"]), (2e6, [b"d"])):
        write(writer, stored, payloads, now)
    for confirmed, left in ((1, [1, 3, 4]), (2, [3, 4]), (4, [4])):
        stored.update((record.topic, record) for record in writer.trim(Number(9, confirmed), 2e6 + MIN_AGE - 1))
        assert [entry.first.sequence for entry in Stored.decode(stored.values()).entries] == left


def test_a_full_journal_drops_its_oldest_entries_and_the_next_gateway_says_so(monkeypatch):
    monkeypatch.setattr(journal, "MAX_ENTRIES", 2)
    writer = Journal(SERVER, 1, 9, EMPTY)
    stored = {}
    for payload in (b"a", b"b", b"c", b"d"):
        write(writer, stored, [payload], 1e6)
    copies = Runs(SERVER, 2, 0, heard=Number(9, 3)).replay(Stored.decode(stored.values()), with_values=False)
    assert [(copy.payload, copy.run[2:]) for copy in copies] == [
        (b"", (3, 2)),
        (b"c", (3, 3)),
        (b"d", (3, 4)),
        (b"", (3, 4)),
    ]
    assert [attributes_of(copy, "server", 1e6).get(COPY) for copy in copies] == [None, "t", None, None]
    own = Runs(SERVER, 1, 0, NO_NUMBER).replay(Stored.decode(stored.values()), with_values=False)
    assert [(copy.topic, copy.run[2:]) for copy in own] == [("", (1, 4))]


def test_long_topics_count_towards_the_size_of_an_entry():
    writer = Journal(SERVER, 1, 9, EMPTY)
    topic = "t" * (journal.ENTRY_BYTES // 2 + 1)
    batch = [Message(topic, b"x", False, run=writer.next_run()) for _ in range(5)]
    entries = Stored.decode(writer.add(batch, 1e6)).entries
    assert [len(entry.messages) for entry in entries] == [2, 2, 1]


def test_new_messages_get_one_mark_and_at_most_one_in_each_interval():
    runs = Runs(SERVER, 1, 0, NO_NUMBER)
    for start, last in (1e6, 1), (2e6, 3):
        runs.add(Run(SERVER, 9, 1, last))
        assert [mark.run.last for mark in runs.take_mark(start)] == [last]
        runs.add(Run(SERVER, 9, 1, last + 1))
        assert runs.take_mark(start + MARK_INTERVAL / 2) == []
        assert [mark.run.last for mark in runs.take_mark(start + MARK_INTERVAL)] == [last + 1]
        assert runs.take_mark(start + 9 * MARK_INTERVAL) == []


def test_an_entry_keeps_a_message_whole_and_its_expiry_on_another_clock():
    writer = Journal(SERVER, 1, 9, EMPTY)
    message = Message("t", b"x", True, "55", {"CorrelationData": b"id"}, 1e6 + 30, has_uplink=True)
    record, _ = writer.add([message._replace(run=writer.next_run())], 1e6)
    [entry] = Stored.decode([record._replace(expires_at=record.expires_at - 9e5)]).entries
    assert entry.messages == [message._replace(expires_at=1e5 + 30)]


def test_a_receipt_from_a_forgotten_later_term_ends_the_term():
    term = Term(1, SERVER, Membership(SERVER, 9, 0), EMPTY, None)
    for receipt, overtaken_by in ((Number(9, 5), 0), (Number(12, 1), 12)):
        term.on_heartbeat(Heartbeat.of(Heartbeat(4, None, {SERVER: receipt}).attributes()))
        assert term.overtaken_by == overtaken_by


def test_a_bridge_remembers_the_numbers_across_a_restart_and_for_each_server():
    arrivals = Arrivals()
    for server in (SERVER, SERVER + 1):
        assert arrivals.on_message(Run(server, 9, 1, 3), is_late=False) is Verdict.IN_ORDER
        assert [arrivals.on_mark(Run(server, 9, last + 1, last)) for last in (3, 4)] == [False, True]
        assert arrivals.on_message(Run(server, 12, 1, 1), is_late=False) is Verdict.IN_ORDER
        arrivals = Arrivals(arrivals.encode())
        verdicts = [arrivals.on_message(Run(server, 9, 1, last), is_late) for last, is_late in ((2, 0), (2, 1), (4, 0))]
        assert verdicts == [Verdict.DUPLICATE, Verdict.LATE, Verdict.LATE]
    assert arrivals.receipts() == dict.fromkeys((SERVER, SERVER + 1), (12, 1))


def cursor(*positions):
    result = Cursor(7)
    for position in positions:
        result.advance(LogPosition(*position))
    return result.encode()


@pytest.mark.parametrize("further", [cursor((50, 9)), cursor((50, 5), (20, 1))])
@pytest.mark.parametrize("order", [1, -1])
def test_the_furthest_cursor_is_shared_once(further, order):
    first, second = SharedCursors(1), SharedCursors(2)
    for text in (cursor((50, 5)), further)[::order]:
        first.add(text)
    [record] = first.take_records()
    second.on_record(record)
    assert (second.texts(), second.take_records(), first.take_records()) == ({7: further}, [], [])
    assert second.on_event("7.50.4", is_logged=True) is Verdict.DUPLICATE
    assert [second.on_event("7.50.3", is_logged=False) for _ in range(2)] == [Verdict.IN_ORDER, Verdict.DUPLICATE]


@pytest.mark.parametrize(("own_age", "start", "has_skipped"), [(1, 5000 - 101, False), (900, 4999, True)])
def test_a_spare_takes_the_others_start_and_cursors_and_tells_if_its_own_were_older(own_age, start, has_skipped):
    first, second = Records(1, "server"), Records(2, "10.0.0.1")
    for record in first.take_over(Checkpoint(), 1e6, SERVER):
        second.on_message(record)
    checkpoint = Checkpoint()
    checkpoint.subscribed("all", 4999)
    checkpoint.confirm(7, cursor((50, 9)))
    assert second.must_yield(checkpoint, replaces=1)
    assert second.follow(checkpoint, own_age, 1e6 + 100, 5000) == has_skipped
    assert (checkpoint.subscriptions, checkpoint.cursors) == (
        {"all": start},
        {7: cursor((50, 9)) if has_skipped else cursor()},
    )
    assert [second.must_yield(checkpoint, replaces) for replaces in (None, 1)] == [True, False]
    origins = [(1, "server"), (2, "10.0.0.1"), (1, "localhost"), (3, "server"), (3, None)]
    assert [second.is_origin(*origin) for origin in origins] == [True, True, False, False, False]


def test_a_relay_begins_at_the_shared_progress_although_its_checkpoint_could_not_store_that():
    records = Records(2, "server")
    records.cursors.add(cursor((50, 9)))
    checkpoint = Checkpoint()
    checkpoint.confirm(7, cursor((50, 5)))
    assert records.copy_progress(checkpoint, 1, 1e6, 5000).cursors == {7: cursor((50, 9))}
    assert checkpoint.cursors == {7: cursor((50, 5))}


def test_a_parcel_arrives_as_it_was_sent():
    event = Received("7.1.2", {"topic": "t", "data": b"\0", "pairs": [["a", "b"]]}, b"x", 2, 1.5, late=True, age=4.0)
    parcel = Parcel(2, 99, [event], [Gap(7, None, "7.1.2", "overflow")], [cursor((1, 2))], [event])
    assert Parcel.decode(parcel.encode()) == parcel
