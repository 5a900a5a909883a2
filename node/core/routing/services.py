"""The bases of mesh and plug-in strategies, which have the services of a part."""

from random import Random

from roamcast.node.core.parts.part import Part
from roamcast.node.core.routing.strategy import Context, Strategy
from roamcast.node.core.routing.subscription import SubscriptionForwarding

_NEIGHBOR_CALLBACKS = ("on_neighbor_up", "on_neighbor_down", "on_beacon")


class BaseStrategy(Part, Strategy):
    """The base of `MeshStrategy`, `UnicastStrategy` and `SubscriptionStrategy`. Its members are those of `Part`."""

    def __init__(self, ctx: Context | None = None) -> None:
        if ctx is None:  # from a plug-in's plain `__init__`, before which `create_strategy` has passed the context
            return
        super().__init__(ctx)
        # On a tree, a generator of its own would make an empty subclass differ from `subscription`.
        random = self._env.random if self.uses_tree else Random(self._env.random.getrandbits(64))
        ctx.parts.add(self, "", random)
        self.needs_beacons = "neighbors" in self.used_services() or ctx.endpoint.config.force_beacons

    @classmethod
    def used_services(cls) -> frozenset[str]:
        """Return `uses`, with the services that the class implies."""
        overrides = any(getattr(cls, name) is not getattr(Part, name) for name in _NEIGHBOR_CALLBACKS)
        return frozenset([*cls.uses, "neighbors"] if overrides or cls.uses_tree else cls.uses)


class SubscriptionStrategy(BaseStrategy, SubscriptionForwarding):
    """Subscription forwarding over the tree, as a base for variants.

    Override `next_hops(event, in_link)`, which returns the lists of tree links and local clients that get an event.
    The event has `source`, `attributes`, `payload` and `hop_count`. `link.other_end(self.node)` is a link's neighbor.
    """
