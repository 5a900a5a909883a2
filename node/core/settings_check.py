"""Detects settings that do not fit the network, which would otherwise lose events silently.

A node whose choices supply "announced" (config.toml) sends SETTINGS on each new link. Other nodes send it only in reply
to SETTINGS or to a message without a handler, so a default network has no overhead. The link stays open, so that nodes
can be reconfigured one at a time. Protocols that use the same messages are not distinguished here.

Nodes with different trees or roots form no link. Their beacons and unhandled messages reveal the difference.
"""

from collections.abc import Callable

from roamcast.node import schema, wire
from roamcast.node.config import NodeConfig
from roamcast.node.core.base.component import Component, HopHandlers, LinkHandlers
from roamcast.node.core.base.interfaces import Channels, LocalNode
from roamcast.node.schema.config import as_text, base_of, defaults, keys
from roamcast.node.types import LinkId, NodeId, Peer
from roamcast.node.util.containers import SeenSet

MAX_TRACKED = 256  # links, and reported differences
MAX_VALUE_BYTES = schema.bound("SETTINGS", "values", 0)
_COMMON_KEYS = ("strategy", "forwarding", "advertisements")  # SETTINGS begins with these


def _compared_keys(strategy: str) -> tuple[str, ...]:
    return keys()["strategy"].choices[strategy].compared


def _shared_settings(config: NodeConfig) -> dict[str, str]:
    """Return the settings that all nodes must share, as text by key."""
    strategy = "subscription" if config.strategy == "adaptive" else config.strategy  # the two agree on tree links
    names = (*_COMMON_KEYS, *_compared_keys(base_of("strategy", strategy)))
    values = {key: as_text(getattr(config, key)) for key in names} | {"strategy": strategy}
    return {key: _printable(value) for key, value in values.items()}


def _printable(text: str) -> str:
    return ascii(text)[1:-1][:MAX_VALUE_BYTES]


class SettingsCheck(Component):
    """Records `settings_differ` once per neighbor and key."""

    def __init__(self, endpoint: LocalNode, channels: Channels) -> None:
        super().__init__()
        self._endpoint = endpoint
        self._channels = channels
        self._ours = _shared_settings(endpoint.config)
        self._omissible = _compared_keys("subscription")  # at the end of SETTINGS, if they have their defaults
        self._initiates = "announced" in endpoint.config.features()
        self._announced: SeenSet[LinkId] = SeenSet(MAX_TRACKED)
        self._reported: SeenSet[tuple[NodeId, str]] = SeenSet(MAX_TRACKED)
        self.link_handlers = {wire.Settings: self._received}

    def link_gained(self, link: LinkId) -> None:
        if self._initiates:
            self.announce(link)

    def unhandled_link_message(self, link: LinkId) -> None:
        self.announce(link)

    def announce(self, link: LinkId) -> None:
        """Send SETTINGS, once for each link."""
        if self._announced.add_if_new(link):
            values = dict(self._ours)
            while (last := next(reversed(values))) in self._omissible and values[last] == as_text(defaults()[last]):
                del values[last]
            self._channels.send([link], wire.Settings(tuple(values.values())))

    def _received(self, link: LinkId, message: wire.Settings) -> None:
        self.announce(link)
        neighbor = link.other_end(self._endpoint.local.node)
        theirs = dict(zip(self._ours, message.values))
        if theirs.get("strategy") == self._ours["strategy"]:
            omitted = [key for key in self._omissible if key in self._ours and key not in theirs]
            theirs |= {key: as_text(defaults()[key]) for key in omitted}
        else:  # the remaining values belong to other keys
            theirs = {key: theirs[key] for key in _COMMON_KEYS if key in theirs}
        for key, value in theirs.items():
            self.compare(neighbor, key, self._ours[key], value)

    def wrap_handlers(self, handlers: LinkHandlers) -> LinkHandlers:
        """Return the handlers with a check for TAGGED_EVENT, which all nodes route but only pull recovery sends."""
        handler = handlers.get(wire.TaggedEvent)
        if handler is None or "tagged" in self._endpoint.config.features():
            return handlers

        def tagged(link: LinkId, message: wire.Message) -> None:
            self.announce(link)
            handler(link, message)

        return {**handlers, wire.TaggedEvent: tagged}

    def wrap_hop_handlers(self, handlers: HopHandlers, unhandled: Callable[[Peer, wire.Message], None]) -> HopHandlers:
        """Return the handlers with a check for the events of flooding, which lack the header of `adaptive`."""
        if self._endpoint.config.base_strategy != "adaptive":
            return handlers
        handler = handlers[wire.StrategyEvent]

        def flooded(sender: Peer, message: wire.StrategyEvent) -> None:
            if message.header:
                handler(sender, message)
            else:
                self._endpoint.dropped("misplaced")
                unhandled(sender, message)

        return {**handlers, wire.StrategyEvent: flooded}

    def unhandled_message(self, neighbor: NodeId, message: wire.Message) -> None:
        """Infer a two-way neighbor's settings from a hop message that has no handler here."""
        if theirs := schema.messages()[message.name].reveals:
            self.compare(neighbor, "tree", self._endpoint.config.tree, theirs)
        elif type(message) is wire.Mode and self._endpoint.config.tree == "maodv":
            self.compare(neighbor, "strategy", self._endpoint.config.strategy, "adaptive")
        elif type(message) is wire.Once:
            self.compare(neighbor, "retransmission", "true", "false")

    def hello_received(self, neighbor: NodeId, hello: wire.Hello) -> None:
        if self._endpoint.config.tree == "none" and hello.leader != neighbor:
            trees = keys()["tree"].choices.values()
            on_radio = [tree.name for tree in trees if "links" in tree.supplies and "routed" not in tree.supplies]
            self.compare(neighbor, "tree", "none", " or ".join(on_radio))

    def compare(self, neighbor: NodeId, key: str, ours: str, theirs: str) -> None:
        """Record a difference in one key, unless it is known."""
        if theirs != ours and self._reported.add_if_new((neighbor, key)):
            self._endpoint.env.record(
                "settings_differ", neighbor=neighbor, key=key, ours=ours, theirs=_printable(theirs)
            )
