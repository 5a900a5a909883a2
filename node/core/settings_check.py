"""Detects settings that do not fit the network, which would otherwise lose events silently.

Nodes with leases, advertisements, hierarchical routing or simple forwarding send SETTINGS on each new link. Other nodes
send it only in reply to SETTINGS or to a message without a handler, so a default network has no overhead. The link
stays open, so that nodes can be reconfigured one at a time. Protocols that use the same messages are not distinguished
here; `roamcast fleet collect` compares all shared settings.

Nodes with different trees or roots form no link. Their beacons and unhandled messages reveal the difference.
"""

from collections.abc import Callable

from roamcast.node import schema, wire
from roamcast.node.config import NodeConfig
from roamcast.node.core.base.component import Component, HopHandlers, LinkHandlers
from roamcast.node.core.base.interfaces import Channels, LocalNode, TreeView
from roamcast.node.schema.config import as_text, defaults
from roamcast.node.types import LinkId, NodeId, Peer
from roamcast.node.util.containers import SeenSet

MAX_TRACKED = 256  # links, and reported differences
MAX_VALUE_BYTES = schema.bound("SETTINGS", "values", 0)
_ANNOUNCED_CHOICES = {("advertisements", "on"), ("forwarding", "simple"), ("strategy", "hierarchical")}
_COMMON_KEYS = ("strategy", "forwarding", "advertisements")
# These apply only to subscription forwarding. SETTINGS omits trailing defaults.
_PROTOCOL_KEYS = ("recovery", "reconcile", "optimize", "make_before_break", "location_tables")
# Hop messages that reveal the sender's tree protocol.
_TREE_BY_MESSAGE = {
    wire.Join: "maodv",
    wire.Rreq: "maodv",
    wire.AskPlace: "colored",
    wire.BroadcastFragment: "none",
    wire.StrategyEvent: "none",
}


def _shared_settings(config: NodeConfig) -> dict[str, str]:
    """Return the settings that all nodes must share, as text by key."""
    values = {key: getattr(config, key) for key in _COMMON_KEYS}
    if config.strategy in ("adaptive", "subscription"):
        values["strategy"] = "subscription"  # the two agree on tree links
        values |= {key: as_text(getattr(config, key)) for key in _PROTOCOL_KEYS}
    if config.base_strategy in ("leased", "wrapped"):
        values |= {key: f"{getattr(config, key):g}" for key in ("lease", "refresh")}
        values["hierarchical"] = str(config.hierarchical).lower()
    if config.base_strategy == "colored":
        values |= {key: f"{getattr(config, key):.10g}" for key in ("lease", "refresh", "root")}
    return {key: _printable(value) for key, value in values.items()}


def _printable(text: str) -> str:
    return ascii(text)[1:-1][:MAX_VALUE_BYTES]


class SettingsCheck(Component):
    """Records `settings_differ` once per neighbor and key, and `diameter_exceeded`."""

    def __init__(self, endpoint: LocalNode, channels: Channels, tree: TreeView, check_diameter: bool) -> None:
        super().__init__()
        self._endpoint = endpoint
        self._channels = channels
        self._tree = tree
        self._ours = ours = _shared_settings(endpoint.config)
        choices = [*ours.items(), ("strategy", endpoint.config.base_strategy)]
        self._initiates = "lease" in ours or not _ANNOUNCED_CHOICES.isdisjoint(choices)
        self._announced: SeenSet[LinkId] = SeenSet(MAX_TRACKED)
        self._reported: SeenSet[tuple[NodeId, str]] = SeenSet(MAX_TRACKED)
        self._longest_path = endpoint.config.diameter if check_diameter else 0  # hops; 0 turns the check off
        self.link_handlers = {wire.Settings: self._received}

    def link_gained(self, link: LinkId) -> None:
        if self._initiates:
            self.announce(link)

    def unhandled_link_message(self, link: LinkId) -> None:
        self.announce(link)

    def tree_changed(self) -> None:
        self.path_observed(self._tree.status().depth)

    def announce(self, link: LinkId) -> None:
        """Send SETTINGS, once for each link."""
        if self._announced.add_if_new(link):
            values = dict(self._ours)
            while (last := next(reversed(values))) in _PROTOCOL_KEYS and values[last] == as_text(defaults()[last]):
                del values[last]
            self._channels.send([link], wire.Settings(tuple(values.values())))

    def _received(self, link: LinkId, message: wire.Settings) -> None:
        self.announce(link)
        neighbor = link.other_end(self._endpoint.local.node)
        theirs = dict(zip(self._ours, message.values))
        if "subscription" in (strategies := {theirs.get("strategy"), self._ours["strategy"]}):
            if len(strategies) == 1:
                theirs |= {key: as_text(defaults()[key]) for key in _PROTOCOL_KEYS if key not in theirs}
            else:  # the remaining values belong to other keys
                theirs = {key: theirs[key] for key in _COMMON_KEYS if key in theirs}
        for key, value in theirs.items():
            self._compare(neighbor, key, self._ours[key], value)

    def wrap_handlers(self, handlers: LinkHandlers) -> LinkHandlers:
        """Return the handlers with a check for TAGGED_EVENT, which all nodes route but only pull recovery sends."""
        handler = handlers.get(wire.TaggedEvent)
        if handler is None or self._endpoint.config.recovery not in ("none", "push"):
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
        if theirs := _TREE_BY_MESSAGE.get(type(message)):
            self._compare(neighbor, "tree", self._endpoint.config.tree, theirs)
        elif type(message) is wire.Mode and self._endpoint.config.tree == "maodv":
            self._compare(neighbor, "strategy", self._endpoint.config.strategy, "adaptive")
        elif type(message) is wire.Once:
            self._compare(neighbor, "retransmission", "true", "false")

    def hello_received(self, neighbor: NodeId, hello: wire.Hello) -> None:
        config = self._endpoint.config
        if config.tree == "colored" and not hello.seeking:
            self._compare(neighbor, "root", str(config.root), str(hello.leader))
        elif config.tree == "none" and hello.leader != neighbor:
            self._compare(neighbor, "tree", "none", "maodv or colored")

    def path_observed(self, hops: int) -> None:
        """Record a path longer than `diameter`. Self-stabilization assumes that bound, but no tree enforces it."""
        if 0 < self._longest_path < hops:
            self._longest_path = hops
            self._endpoint.env.record("diameter_exceeded", hops=hops)

    def _compare(self, neighbor: NodeId, key: str, ours: str, theirs: str) -> None:
        if theirs != ours and self._reported.add_if_new((neighbor, key)):
            self._endpoint.env.record(
                "settings_differ", neighbor=neighbor, key=key, ours=ours, theirs=_printable(theirs)
            )
