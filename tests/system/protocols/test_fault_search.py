"""The guarantees under random faults (tests/support/fault_search.py), and the proof that the search finds faults."""

import math

import pytest

from roamcast.node.client.checkpoint import Checkpoint
from roamcast.node.core.roaming import buffer
from roamcast.node.core.roaming.uplink import Uplink
from roamcast.node.layers.carry import retained, write_order
from roamcast.node.layers.carry.roaming import RoamingValues
from roamcast.node.layers.durable import scheduler
from roamcast.node.layers.durable.participant import DurableParticipant
from roamcast.node.layers.durable.saved_parts import SavedParts
from roamcast.node.wire.stamp import stamp_of
from tests.support.fault_search import History, broken_rule

MAX_SEEDS = 400


@pytest.mark.seeds(2, extended=60, expensive=2000)
def test_no_history_breaks_a_rule(seed):
    History(seed).run()


def no_greetings(patch):
    patch.setattr(DurableParticipant, "_greet", lambda self, kind, max_delay: None)


def no_age_after_a_reboot(patch):
    bounds = write_order._age_bounds

    def undated(event, age):
        return (0.0, math.inf) if stamp_of(event).uncertainty == math.inf else bounds(event, age)

    patch.setattr(write_order, "_age_bounds", undated)


def one_duplicate_filter_for_a_roaming_node(patch):
    receive = Uplink.receive

    def receive_once(self, buffered, *more, **keys):
        is_seen = buffered.event.options and self._seen.has(*buffered.event[:4], buffered.published_at)
        return not is_seen and receive(self, buffered, *more, **keys)

    patch.setattr(Uplink, "receive", receive_once)


def no_dates(patch):
    patch.setattr(write_order, "DATE_ERROR", math.inf)


def no_waits_in_buffers(patch):
    patch.setattr(buffer, "with_wait", lambda event, seconds: event)


def no_offers_of_roaming_clients(patch):
    patch.setattr(RoamingValues, "_offer", lambda self: None)


def no_saved_parts(patch):
    patch.setattr(SavedParts, "save", lambda self, publisher, after, data: None)


def no_early_syncs_of_checkpoints(patch):
    confirm = Checkpoint.confirm

    def confirm_unsynced(self, publisher, cursor):
        self._changes = 2  # the third change is not synced
        confirm(self, publisher, cursor)

    patch.setattr(Checkpoint, "confirm", confirm_unsynced)


def no_raised_revisions(patch):
    patch.setattr(retained, "raised_above", lambda winner, loser: winner)


def no_patience_on_slow_routes(patch):
    patch.setattr(scheduler, "OPEN_REQUESTS", 2)
    patch.setattr(scheduler._Transfer, "timeout", lambda self: scheduler.RETRY_DELAYS[min(self.failures, 3)])


@pytest.mark.expensive
@pytest.mark.parametrize(
    ("undo", "rule"),
    [
        (no_greetings, "arrives"),
        (no_saved_parts, "arrives"),
        (no_early_syncs_of_checkpoints, "arrives"),
        (no_patience_on_slow_routes, "arrives"),
        (no_raised_revisions, "later wins"),
        (no_age_after_a_reboot, "later wins"),
        (one_duplicate_filter_for_a_roaming_node, "later wins"),
        (no_dates, "later wins"),
        (no_waits_in_buffers, "later wins"),
        (no_offers_of_roaming_clients, "later wins"),
    ],
)
def test_the_search_finds_the_fault_if_a_mechanism_is_taken_out(undo, rule, monkeypatch):
    undo(monkeypatch)
    errors = ((seed, broken_rule(seed)) for seed in range(MAX_SEEDS))
    seed = next((seed for seed, error in errors if error is not None and error.rule == rule), None)
    assert seed is not None
    monkeypatch.undo()
    assert broken_rule(seed) is None
