"""Random histories of planned exchanges, without faults and with them (exchange_histories.py has the oracle)."""

from __future__ import annotations

import pytest

from tests.node.exchange_histories import sweep

FOUND = {
    "": [73],  # a subscription had crossed the old link, and gray events overtook it on its own side
    "links": [],
    "brokers": [484],  # a request for replay stopped short of the new link
}


def test_exchanges_lose_nothing_double_nothing_and_keep_their_order():
    counts = sweep([*range(54), *FOUND[""]])
    assert counts["done"] > 100 and counts["busy"] and counts["no_path"] and counts["queued"] > 100


@pytest.mark.parametrize("faults", ["links", "brokers"])
def test_a_fault_in_an_exchange_loses_nothing_and_leaves_nothing_behind(faults):
    counts = sweep([*range(18), *FOUND[faults]], faults)
    assert counts["link_lost"] > 5 and counts["done"] > 5


@pytest.mark.slow
@pytest.mark.parametrize(("faults", "histories"), [("", 10_000), ("links", 1500), ("brokers", 1500)])
def test_many_histories(faults, histories):
    print(faults or "no faults", histories, dict(sweep(range(histories), faults)))
