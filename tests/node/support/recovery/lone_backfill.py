"""The layer `backfill` of a node whose links are played by the test."""

from types import SimpleNamespace

from roamcast.node.layers.backfill.layer import Backfill


def lone_backfill(node, store, budget, send, forward=None):
    """Return the layer. `send` takes links and a message, and `forward` an event, a link and the publication time."""
    ctx = SimpleNamespace(endpoint=node, store=store, budget=budget, channels=SimpleNamespace(send=send))
    return Backfill(ctx, SimpleNamespace(forward_late=forward))
