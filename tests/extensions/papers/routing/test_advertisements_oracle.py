"""After any history with advertisements, both tables equal those computed from scratch, and no event is lost."""

from functools import partial

import pytest

from roamcast.node.config import NodeConfig
from tests.node.support.reconcile import histories
from tests.node.support.reconcile.advertised_histories import AdvertisedHistory, drawn
from tests.node.support.reconcile.tree_world import RECONCILERS

FORWARDINGS = ("simple", "identity", "covering", "merging")


def check(forwarding, seed):
    """Run a history with one of the permitted reconcilers, and shrink it if it fails."""
    reconcilers = [
        made
        for name, made in RECONCILERS.items()
        if not list(NodeConfig(advertisements="on", forwarding=forwarding, reconcile=name).conflicts())
    ]
    run = partial(histories.run, forwarding=forwarding, events=True, make=AdvertisedHistory)

    def fails(history, reconciler):
        try:
            run(history, reconciler)
        except AssertionError:
            return True
        return False

    history = drawn(f"{forwarding} {seed}")
    reconciler = reconcilers[seed % len(reconcilers)]
    if fails(history, reconciler):
        run(histories.smaller(history, partial(fails, reconciler=reconciler)), reconciler)


@pytest.mark.seeds(2, extended=8, expensive=40)
@pytest.mark.parametrize("forwarding", FORWARDINGS)
def test_both_tables_match_the_oracle(forwarding, seed):
    check(forwarding, seed)
