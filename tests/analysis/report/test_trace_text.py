"""A trace as the terminal shows it."""

import pytest

from roamcast.analysis.network.transmission import Action, Transmission
from roamcast.analysis.report.trace_text import MAYBE_DELIVERED, format_candidates, format_trace
from roamcast.analysis.tracing.sample import COLUMNS
from roamcast.analysis.tracing.trace import Trace

NAMES = {0: "ann", 1: "ben", 2: "chloe"}


def sent(start, sender, to=None, attempt=None, message="EVENT", interferers=(), **receivers):
    return Transmission(start, start + 0.001, sender, to, attempt, message, receivers, dict(interferers))


def lines(*transmissions, actions=(), outcomes=(), basis="medium"):
    trace = Trace("0.1.1", 0, 500.0, list(transmissions), [Action(500.0, 0, "published", "app"), *actions], basis)
    return [" ".join(line.split()) for line in format_trace(trace, outcomes, NAMES) if line]


def outcome(**values):
    return dict.fromkeys(COLUMNS) | {"event": "0.1.1", "client": "app", "node": 2} | values


def test_steps_are_in_order_with_their_milliseconds_since_the_publication():
    actions = [Action(500.25, 2, "dropped", "the queue for host 1 was full"), Action(500.003, 1, "delivered", "b")]
    actions += [Action(500.5, 1, "not_sent", "for host 2"), Action(500.1, 7, "not_forwarded")]
    assert lines(sent(500.002, 0, received=[7, 1], faded=[2]), sent(500.1, 1), actions=actions)[:-1] == [
        "Event 0.1.1, published at 500.000000 s by host ann",
        "ms host",
        "0.000 ann published by app",
        "2.000 ann broadcast: received at ben, 7; faded at chloe",
        "3.000 ben delivered to b",
        "100.000 ben broadcast: nobody in range",
        "250.000 chloe dropped: the queue for host ben was full",
        "500.000 ben queued for host chloe and never transmitted",
        "Not forwarded by 7.",
    ]


def test_a_senders_consecutive_attempts_with_one_outcome_share_a_line():
    tries = [sent(500.001, 0, [1], 1, faded=[1]), sent(500.002, 2, [1], 2, faded=[1])]
    tries += [sent(500.003, 0, [1], 2, faded=[1]), sent(500.004, 0, [1], 3, received=[1])]
    assert lines(*tries, sent(500.005, 0, [1], 1, received=[1]))[3:-1] == [
        "1.000 ann unicast to ben, attempts 1 to 2: faded at ben",
        "2.000 chloe unicast to ben, attempt 2: faded at ben",
        "4.000 ann unicast to ben, attempt 3: received at ben",
        "5.000 ann unicast to ben: received at ben",
    ]


def test_collisions_are_grouped_by_the_other_frame():
    collision = sent(500.001, 0, message="GOSSIP", interferers={1: 2, 2: 2, 3: 2}, collided=[1, 2, 3, 4])
    assert lines(collision)[3] == (
        "1.000 ann broadcast (GOSSIP): collided at ben, 3 with a frame of chloe; "
        "collided at chloe with its own frame; collided at 4 with another frame"
    )


@pytest.mark.parametrize(("basis", "verb"), [("medium", "broadcast for"), ("node records", "sent to")])
def test_only_the_medium_knows_that_a_frame_for_some_hosts_was_a_broadcast(basis, verb):
    assert lines(sent(500.001, 0, [1], received=[1]), basis=basis)[-2] == f"1.000 ann {verb} ben: received at ben"


@pytest.mark.parametrize(
    ("values", "text"),
    [
        ({"in_time": True, "latency": 0.25}, "delivered after 250 ms"),
        ({"in_time": True, "latency": 0.25, "clocks_apart": 0.125}, "delivered after 250 ms ± 125 ms"),
        ({"in_time": True}, "delivered after an unknown time, because the clock error has no bound"),
        ({}, "lost while the host was down, which counts only in the ratio over all subscribers"),
        (dict(zip(("reason", "detail"), MAYBE_DELIVERED)), f"not counted, because {MAYBE_DELIVERED[1]}"),
        ({"reason": "r", "detail": "d", "near": 1, "far": 0}, "lost between ben and ann (r): d"),
        ({"reason": "r", "detail": "at hosts 1, 2", "near": 1, "far": 0}, "lost (r): at hosts ben, chloe"),
        ({"reason": "r", "detail": "d", "disruption": "link-3"}, "lost (r): d; during link-3"),
    ],
)
def test_each_expected_delivery_has_its_fate(values, text):
    assert lines(outcomes=[outcome(**values)])[-1] == f"app at host chloe: {text}"


def test_a_list_of_losses_says_if_it_is_a_sample():
    assert next(format_candidates([outcome()], 1, [], NAMES)) == "Losses (1):"
    assert next(format_candidates([outcome()], 1200, [], NAMES)) == "Losses (1,200, of which 1 spread over the run):"
    assert list(format_candidates([], 0, [], NAMES)) == ["No delivery was expected."]


def test_a_trace_from_captures_names_its_source_and_does_not_claim_that_nobody_was_in_range():
    assert lines(sent(500.001, 0), basis="captures")[1:] == [
        "The transmissions are those in the hosts' captures.",
        "ms host",
        "0.000 ann published by app",
        "1.000 ann broadcast: no reception recorded",
        "No delivery was expected: no subscription matched, or the event lies outside the measurement window.",
    ]


def test_losses_and_slow_deliveries_are_listed_under_their_own_titles():
    lost, slow = outcome(reason="r", detail="d"), outcome(event="1.1.20", in_time=True, latency=2.0)
    assert list(format_candidates([lost], 1, [slow], NAMES)) == [
        "Losses (1):",
        "  0.1.1  app at host chloe: lost (r): d",
        "Slowest deliveries:",
        "  1.1.20  app at host chloe: delivered after 2.00 s",
    ]
