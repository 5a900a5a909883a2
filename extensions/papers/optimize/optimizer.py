"""The base class of the optimizers, which observes the clients' events (jaeger-self-managing-thesis, figure 5.5)."""

from collections.abc import Callable, Mapping

from roamcast.extensions.papers.optimize import Context
from roamcast.node.config import implementations
from roamcast.node.core.base.layer import Layer
from roamcast.node.mypyc import mypyc_attr
from roamcast.node.types import EventId
from roamcast.node.wire.events import AnyEvent, id_of


@mypyc_attr(allow_interpreted_subclasses=True)
class Optimizer(Layer):
    """Searches periodically for a cheaper tree. Until `start`, an optimizer only responds to messages."""

    def routed(self, event: AnyEvent, published_at: float | None, published_here: bool) -> None:
        if published_here:
            self.consumed(id_of(event))

    def delivering(self, event: AnyEvent, published_at: float | None) -> None:
        self.consumed(id_of(event))

    def consumed(self, event: EventId) -> None:
        """Note an event that a local client published or received. Consecutive calls for one event count once."""


OPTIMIZERS: Mapping[str, Callable[[Context], Optimizer]] = implementations("optimize")  # by their names in config.toml
