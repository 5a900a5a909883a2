"""The three answers of the first screen."""

import pytest

from roamcast.analysis.definitions.reasons import CAUSES
from roamcast.analysis.report.answers import answers

COUNTS = {"expected": 80, "expected_all": 100, "ratio": 0.95, "ratio_all": 0.9, "avoidable_losses": 1}


def texts(**numbers):
    zeros = {f"budget_{quantity}_{cause}": 0.0 for quantity in ("lost", "delay") for cause in CAUSES}
    return [answer.text for answer in answers(COUNTS | zeros | numbers)]


def test_the_losses_add_up_and_the_largest_cause_names_the_remedy():
    lost = {"subscriber_down": 6, "radio": 1, "detection": 2, "routes": 0.5, "search": 0.5}
    arrived, why, remedy = texts(**{f"budget_lost_{cause}": count for cause, count in lost.items()})
    assert arrived == "90.0 % of 100 expected deliveries arrived in time, and 95.0 % of the 80 at hosts that stayed up."
    assert why == (
        "10 were lost: 6 while the subscriber was down, 2 before a break was noticed, 1 to the radio's lost frames, "
        "and 1 for other causes."
    )
    assert "durable subscriptions" in remedy


@pytest.mark.parametrize(("expected", "among"), [(100, "in time. Of the rest"), (80, "stayed up. At those hosts")])
def test_the_late_pairs_are_said_to_be_among_those_that_their_metric_counts(expected, among):
    assert texts(expected=expected, delivered_late=3)[0].endswith(f"{among}, 3 came too late, and count as lost.")


def test_nothing_is_asked_of_a_protocol_that_reached_the_bound():
    assert texts(budget_lost_out_of_range=10, avoidable_losses=0)[2].startswith("No protocol could have delivered more")


@pytest.mark.parametrize("cause", CAUSES)
def test_without_losses_the_longest_delay_names_the_remedy(cause):
    _, why, remedy = texts(**{"budget_delay_radio": 1, f"budget_delay_{cause}": 2})
    assert why == "Nothing was lost."
    assert cause.replace("_", " ") in remedy


def test_a_quick_measurement_says_only_what_arrived():
    assert [answer.question for answer in answers(COUNTS)] == ["Arrived"]
    assert answers({"expected_all": 0}) == []
