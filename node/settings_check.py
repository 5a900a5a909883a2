"""Reports a neighbor whose routing settings differ from this node's, because events would be lost in silence.

Nodes with leases, advertisements, hierarchical routing or simple forwarding send SETTINGS over each new link. Other
nodes only reply, to SETTINGS or to a message that none of their parts takes, so a network without these features sends
nothing extra. The link stays open, which lets you change one node at a time. Parts that send the same messages go
unnoticed here; `collect` compares all shared settings.

Nodes with different trees or roots form no link. Their beacons, and the messages that no part takes, give them away.
"""

from __future__ import annotations

from roamcast.node import wire
from roamcast.node.config import NodeConfig
from roamcast.node.interfaces import Channels, LinkHandlers, LocalNode
from roamcast.node.schema.config import defaults
from roamcast.node.types import LinkId, NodeId
from roamcast.node.util.containers import SeenSet

REMEMBERED = 256  # links, and reported differences
LONGEST = 32  # bytes of a value, as in schema/messages.toml
_TELLING = {("advertisements", "on"), ("forwarding", "simple"), ("strategy", "hierarchical")}
_COMMON = ("strategy", "forwarding", "advertisements")
# Keys of the parts that only subscription forwarding has. SETTINGS leaves out defaults at the end.
_PARTS = ("recovery", "reconcile", "optimize", "make_before_break")
# Messages outside links that a node sends only with this tree.
_OF_TREE = {wire.Join: "maodv", wire.Rreq: "maodv", wire.AskPlace: "colored", wire.Flood: "none"}


def shared(config: NodeConfig) -> dict[str, str]:
    """The settings that all nodes should have in common, as text by key."""
    values = {key: getattr(config, key) for key in _COMMON}
    if config.strategy == "subscription":
        values |= {key: getattr(config, key) for key in _PARTS}
    if config.strategy in ("leased", "wrapped"):
        values |= {key: f"{getattr(config, key):g}" for key in ("lease", "refresh")}
        values["hierarchical"] = str(config.hierarchical).lower()
    if config.strategy == "colored":
        values |= {key: f"{getattr(config, key):.10g}" for key in ("lease", "refresh", "root")}
    return {key: _printable(value) for key, value in values.items()}


def _printable(text: str) -> str:
    return ascii(text)[1:-1][:LONGEST]


class SettingsCheck:
    """Records `settings_differ` once per neighbor and key."""

    def __init__(self, endpoint: LocalNode, channels: Channels) -> None:
        self._endpoint = endpoint
        self._channels = channels
        self._ours = ours = shared(endpoint.config)
        self._speaks_first = "lease" in ours or not _TELLING.isdisjoint(ours.items())
        self._told: SeenSet[LinkId] = SeenSet(REMEMBERED)
        self._reported: SeenSet[tuple[NodeId, str]] = SeenSet(REMEMBERED)
        self.link_handlers: LinkHandlers = {wire.Settings: self._received}

    def gained(self, link: LinkId) -> None:
        if self._speaks_first:
            self.tell(link)

    def tell(self, link: LinkId) -> None:
        """Send SETTINGS, once for each link."""
        if self._told.add_if_new(link):
            told = dict(self._ours)
            while (last := next(reversed(told))) in _PARTS and told[last] == defaults()[last]:
                del told[last]
            self._channels.send([link], wire.Settings(tuple(told.values())))

    def _received(self, link: LinkId, message: wire.Settings) -> None:
        self.tell(link)
        neighbor = link.other_end(self._endpoint.local.node)
        theirs = dict(zip(self._ours, message.values))
        if "subscription" in (strategies := {theirs.get("strategy"), self._ours["strategy"]}):
            if len(strategies) == 1:
                theirs |= {key: defaults()[key] for key in _PARTS if key not in theirs}
            else:  # the later values are of other keys
                theirs = {key: theirs[key] for key in _COMMON if key in theirs}
        for key, value in theirs.items():
            self._compare(neighbor, key, self._ours[key], value)

    def watching(self, handlers: LinkHandlers) -> LinkHandlers:
        """Handlers that stand in for these. The routing takes tagged events, but only a node that pulls tags them."""
        handler = handlers.get(wire.TaggedEvent)
        if handler is None or self._endpoint.config.recovery not in ("none", "push"):
            return {}

        def tagged(link: LinkId, message: wire.Message) -> None:
            self.tell(link)
            handler(link, message)

        return {wire.TaggedEvent: tagged}

    def misplaced(self, neighbor: NodeId, message: wire.Message) -> None:
        """No part takes this message of a two-way neighbor."""
        if theirs := _OF_TREE.get(type(message)):
            self._compare(neighbor, "tree", self._endpoint.config.tree, theirs)
        elif type(message) is wire.Once:
            self._compare(neighbor, "retransmission", "true", "false")

    def hello_received(self, neighbor: NodeId, hello: wire.Hello) -> None:
        config = self._endpoint.config
        if config.tree == "colored" and not hello.seeking:
            self._compare(neighbor, "root", str(config.root), str(hello.leader))
        elif config.tree == "none" and hello.leader != neighbor:
            self._compare(neighbor, "tree", "none", "maodv or colored")

    def _compare(self, neighbor: NodeId, key: str, ours: str, theirs: str) -> None:
        if theirs != ours and self._reported.add_if_new((neighbor, key)):
            self._endpoint.env.record(
                "settings_differ", neighbor=neighbor, setting=key, ours=ours, theirs=_printable(theirs)
            )
