"""The election of a gateway, and the records that gateways share."""

import pytest

from roamcast.extensions.deployment.mqtt.gateways import ISOLATED, PREEMPTION_TIME, STARTING, Claim, Gateways


@pytest.mark.parametrize(
    ("claims", "yields"), [([], False), ([(6, STARTING)], False), ([(4, STARTING)], True), ([(6, 0)], True)]
)
def test_a_starting_bridge_yields_to_an_active_one_or_to_a_lower_id(claims, yields):
    assert Gateways(5, "server").must_yield([Claim(node, 0, reach, 0) for node, reach in claims]) == yields


def test_a_standby_preempts_only_after_it_has_reached_more_without_a_break():
    standby = Gateways(5, "server")
    active = Claim(1, 0, 2, 0)
    for start, rival in ((1e6, 4), (2e6, 6)):
        assert not standby.takes_over([active], 2, start)
        assert not standby.takes_over([active], 3, start + 100)
        assert not standby.takes_over([active], 3, start + 99 + PREEMPTION_TIME)
        assert standby.takes_over([active], 3, start + 100 + PREEMPTION_TIME)
        assert standby.must_yield([active, Claim(rival, 0, STARTING, 0)]) == (rival < 5)
        assert standby.must_yield([active])


def test_an_isolated_gateway_is_replaced_at_once_but_not_by_another_isolated_one():
    standby = Gateways(5, "server")
    active = Claim(1, 0, ISOLATED, 0)
    for now in (1e6, 2e6):
        assert not standby.takes_over([active], ISOLATED, now)
        assert standby.takes_over([active], ISOLATED + 1, now + 3)
        assert not standby.must_yield([active])


def test_gateways_share_their_addresses_and_each_new_cursor_once():
    first, second = Gateways(1, "server"), Gateways(2, "10.0.0.1")
    assert first.take_records({7: "a"}) == []
    second.must_yield([Claim(1, 0, 1, 0)])
    first.on_message(*second.take_records({}))
    for cursors in ({7: "a", 8: "b"}, {7: "a", 8: "c"}):
        stored = {}
        for _ in range(2):  # a new connection reads the records again
            first.connected()
            for record in first.take_records(cursors):
                first.on_message(record)
                second.on_message(record)
            assert second.must_yield([]) == (not stored)
            second.store_cursors(stored.__setitem__)
        assert stored.items() >= {(8, cursors[8])}
        assert (first.must_yield([]), first.take_records(cursors)) == (False, [])
    assert first.count_hosts({"1", "2", "7"}) == second.count_hosts({"1", "7"}) == 1
    origins = [(1, "server"), (2, "10.0.0.1"), (1, "localhost"), (3, "server"), (3, None)]
    assert [second.is_origin(*origin) for origin in origins] == [True, True, False, False, False]
