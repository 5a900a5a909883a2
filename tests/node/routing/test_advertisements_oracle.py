"""After any history with advertisements, both tables equal those computed from scratch, and no event is lost."""

from __future__ import annotations

from functools import partial

import pytest

from roamcast.node.config import NodeConfig
from roamcast.node.core import RECONCILERS
from tests.node.support import histories
from tests.node.support.advertised_histories import AdvertisedHistory, drawn
from tests.support.examples import history_counts

FORWARDINGS = ("simple", "identity", "covering", "merging")


def check(forwarding, count, events):
    """Run histories with each permitted reconciler in turn, and shrink the first that fails."""
    reconcilers = [
        made
        for name, made in RECONCILERS.items()
        if not list(NodeConfig(advertisements="on", forwarding=forwarding, reconcile=name).conflicts())
    ]
    run = partial(histories.run, forwarding=forwarding, events=events, make=AdvertisedHistory)

    def fails(history, reconciler):
        try:
            run(history, reconciler)
        except AssertionError:
            return True
        return False

    for seed in range(count):
        history = drawn(f"{forwarding} {seed}")
        reconciler = reconcilers[seed % len(reconcilers)]
        if fails(history, reconciler):
            run(histories.smaller(history, partial(fails, reconciler=reconciler)), reconciler)


@pytest.mark.parametrize("forwarding", FORWARDINGS)
@history_counts(8, 40)
def test_both_tables_match_the_oracle(forwarding, count):
    check(forwarding, count, events=count < 1000)
