"""The text of a gap notice, and the credit that a program returns to its node."""

import pytest

from roamcast.node.layers.durable.program import UPDATE_COST, WINDOW, CreditWindow, Gap
from roamcast.node.schema.record_values import GAP_REASONS


@pytest.mark.parametrize(("after", "span"), [(None, "before 7.2.9"), ("7.1.4", "between 7.1.4 and 7.2.9")])
def test_a_notice_names_the_publisher_the_span_and_the_reason(after, span):
    text = str(Gap(7, after, "7.2.9", "overflow"))
    assert text == f"events of node 7 {span} may be missing: {GAP_REASONS['overflow']}"


def test_the_whole_window_is_granted_first_and_then_all_that_was_taken_once_that_is_half_of_it():
    window = CreditWindow()
    assert [window.take_grant(), window.take_grant()] == [WINDOW, 0]
    for excess in (0, 70):
        window.consume(WINDOW // 2 - 2 * UPDATE_COST)
        assert window.take_grant() == 0
        window.consume(excess)
        assert window.take_grant() == WINDOW // 2 + excess
