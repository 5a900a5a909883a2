"""What became of a frame at each host."""

from roamcast.analysis.network.transmission import radio_transmission


def test_a_recipient_that_the_medium_does_not_list_was_out_of_range():
    sent = radio_transmission("EVENT", 1.0, 1.5, 0, [1, 2, 3, 4, 5], 2, [1], [2, 3], [8, 9], [4])
    assert sent.in_order() == [("received", [1]), ("collided", [2, 3]), ("faded", [4]), ("out_of_range", [5])]
    assert sent.interferers == {2: 8, 3: 9}
    assert [sent.outcome_at(host) for host in (3, 5, 6)] == ["collided", "out_of_range", None]
    assert not sent.is_fragment


def test_a_unicast_that_only_others_got_missed_its_recipient_but_a_broadcast_has_none():
    unicast = radio_transmission("CHANNEL_FRAGMENT", 1.0, 1.5, 0, [1], 1, [2], None, None, None)
    assert unicast.receivers == {"received": [2], "out_of_range": [1]}
    assert unicast.is_fragment
    assert radio_transmission("EVENT", 1.0, 1.5, 0, None, None, [], [], [], []).receivers == {}
