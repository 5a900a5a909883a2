"""Random histories of gateways keep the rules, and break them once any mechanism is taken away."""

import math

import pytest

from roamcast.extensions.deployment.mqtt.gateways.active import ActiveGateway
from roamcast.extensions.deployment.mqtt.gateways.cursors import SharedCursors
from roamcast.extensions.deployment.mqtt.gateways.election import Election
from roamcast.extensions.deployment.mqtt.gateways.journal import Journal
from roamcast.extensions.deployment.mqtt.gateways.numbering import Arrivals, Verdict
from roamcast.extensions.deployment.mqtt.gateways.records import Records
from tests.node.support.host import gateway_steps, gateway_world
from tests.node.support.host.gateway_histories import random_history

follow = Records.follow
on_message = Arrivals.on_message


@pytest.mark.seeds(40, extended=118, expensive=2000)
def test_the_decisions_keep_the_rules(seed):
    assert gateway_steps.violations(random_history(seed)) == []


@pytest.mark.seeds(1, extended=4, expensive=100)
def test_whole_bridges_and_nodes_keep_the_rules(seed):
    assert gateway_world.violations(random_history(seed)) == []


def follow_from_the_own_start(records, checkpoint, own_age, now, uptime):
    follow(records, checkpoint, math.inf, now, uptime)
    return False


def mark_nothing(arrivals, run, is_late):
    verdict = on_message(arrivals, run, is_late)
    return Verdict.IN_ORDER if verdict is Verdict.LATE else verdict


MECHANISMS = {
    "the shared start": (Records, "follow", follow_from_the_own_start, "lost: sensors"),
    "the journal": (Journal, "add", lambda *_: [], "lost: valves"),
    "the notice of a full journal": (Arrivals, "on_mark", lambda *_: False, "lost: valves"),
    "the numbers": (Arrivals, "on_message", lambda *_, **__: Verdict.IN_ORDER, "out of order: valves"),
    "the late mark": (Arrivals, "on_message", mark_nothing, "out of order: valves"),
    "the relay": (Election, "relays", lambda *_: False, "lost"),
    "the check for relayed duplicates": (SharedCursors, "on_event", lambda *_, **__: Verdict.IN_ORDER, "twice"),
    "the longer silence": (Election, "on_replaced", lambda *_: None, "restless"),
    "the health of a full disk": (Election, "on_stuck", lambda *_: None, "lost"),
}


def is_found(violation, play, histories):
    return any(line.startswith(violation) for history in histories for line in play(history))


@pytest.mark.extended
@pytest.mark.parametrize("mechanism", MECHANISMS)
def test_the_search_finds_the_fault_without_a_mechanism(monkeypatch, mechanism):
    *replacement, violation = MECHANISMS[mechanism]
    monkeypatch.setattr(*replacement)
    assert is_found(violation, gateway_steps.violations, map(random_history, range(2000)))


@pytest.mark.expensive
def test_the_search_finds_takeovers_if_claims_wait_behind_payloads(monkeypatch):
    async def never_claim(gateway):
        pass

    monkeypatch.setattr(ActiveGateway, "keep_claiming", never_claim)
    histories = (history for history in map(random_history, range(2000)) if history.slow == "each")
    assert is_found("restless", gateway_world.violations, (history for history in histories if not history.faults))
