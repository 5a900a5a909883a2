"""The base class of the optimizers."""

from roamcast.node.core.base.component import Component
from roamcast.node.mypyc import mypyc_attr
from roamcast.node.types import EventId


@mypyc_attr(allow_interpreted_subclasses=True)
class Optimizer(Component):
    """Searches periodically for a cheaper tree. Until `start`, an optimizer only responds to messages."""

    def consumed(self, event: EventId) -> None:
        """Note an event that a local client published or received. Consecutive calls for one event count once."""

    def subscriptions_changed(self) -> None:
        """Note that the local clients' entries in the table have changed."""
