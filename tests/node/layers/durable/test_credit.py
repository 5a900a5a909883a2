"""The credit that a program returns to its node."""

from roamcast.node.layers.durable.credit import UPDATE_COST, WINDOW, CreditWindow


def test_the_whole_window_is_granted_first_and_then_all_that_was_taken_once_that_is_half_of_it():
    window = CreditWindow()
    assert [window.take_grant(), window.take_grant()] == [WINDOW, 0]
    for excess in (0, 70):
        window.consume(WINDOW // 2 - 2 * UPDATE_COST)
        assert window.take_grant() == 0
        window.consume(excess)
        assert window.take_grant() == WINDOW // 2 + excess
