"""The interfaces between a node's parts: one Protocol per role, all in this module.

cugola-murphy-picco-mobile-environment, section 6: a core mediates among exchangeable parts. The rule, which
tests/test_architecture.py checks:

- A part imports data types (ids, messages, filters, the table), this module, and the `__init__` of packages, which
  define the exchangeable parts. It never imports another part.
- A part receives its collaborators in its constructor, typed as these Protocols: individually or, for exchangeable
  parts, as the `Context` of their package. It calls nothing else, and never reaches through them.
- Parts are constructed in the order in which they call each other. An earlier part notifies a later one through
  notices, which the core implements.
- Only a core knows the classes of the parts and connects them: `broker.Broker`, `roaming.device.Device`, and the
  dispatcher of the papers' evaluation, which has neither wire nor channels nor radio.
"""

from __future__ import annotations

import random
from collections.abc import Callable, Mapping, Sequence
from typing import Any, NamedTuple, Protocol

from roamcast.node import wire
from roamcast.node.config import NodeConfig
from roamcast.node.environment import Runtime
from roamcast.node.filters import Filter
from roamcast.node.types import LinkId, NodeId, Peer, Route
from roamcast.node.util.ratelimit import RateLimiter
from roamcast.node.util.workqueue import WorkQueue
from roamcast.node.wire.events import AnyEvent

Digest = tuple[
    NodeId, int, int, bytes
]  # neighbor, link_token, channel position, digest of the filters told up to there

# What a part does with messages, by their type. The second argument is the message.
HopHandlers = dict[type[wire.Message], Callable[[Peer, Any], None]]  # from a radio neighbor
LinkHandlers = dict[type[wire.Message], Callable[[LinkId, Any], None]]  # out of the channel of a link
RoutedHandlers = dict[type[wire.Message], Callable[[Route, Any], None]]  # off the tree; this node is the route's last


class TreeStatus(NamedTuple):
    """A node's position in its tree; carried in its HELLO."""

    leader: NodeId  # an orphan fragment names its root
    depth: int
    parent: NodeId | None
    seeking: bool  # the fragment has no leader at present


# ---- what lies beneath all parts (node/link/endpoint.py) -----------------------------------------------------
class LocalNode(Protocol):
    """The node that a part belongs to."""

    @property
    def local(self) -> Peer: ...
    @property
    def config(self) -> NodeConfig: ...
    @property
    def env(self) -> Runtime: ...
    @property
    def limiter(self) -> RateLimiter: ...
    @property
    def work(self) -> WorkQueue: ...
    def dropped(self, reason: str) -> None:
        """Count a received datagram or message that was rejected."""


class Broadcaster(LocalNode, Protocol):
    def broadcast(self, *messages: wire.Message) -> None:
        """Send these messages in one datagram to all hosts in range."""


class Radio(Broadcaster, Protocol):
    @property
    def counter(self) -> int:
        """Datagrams sent in this life."""

    @property
    def keyed(self) -> bool:
        """Whether the node has a group key. Epochs then have no order, and only the current life of a node is heard."""

    def unicast(self, to: NodeId, *messages: wire.Message) -> None:
        """Send these messages in one datagram to one radio neighbor."""

    def reply(self, to: NodeId, message: wire.Message) -> bool:
        """Unicast a reply, rate-limited unless the recipient is an established peer. Return whether it was sent."""


# ---- the ways to others ------------------------------------------------------------------------------
class Neighborhood(Protocol):
    @property
    def two_way(self) -> Mapping[NodeId, Peer]:
        """The two-way radio neighbors: a live view."""


class HopRelay(Protocol):
    def send(
        self,
        to: NodeId,
        message: wire.Message,
        failed: Callable[[], None] | None = None,
        force: bool = False,
        tries: int = ...,
    ) -> None:
        """Send a message to a radio neighbor outside the channels, retrying until acknowledged (node/link/relay.py)."""


class SourceRouting(Protocol):
    last_fragment_at: float  # s: when the latest part of a long message came for this node

    def send(self, route: Route, message: wire.Message) -> None:
        """Relay a message along these ids, from this node to the last; it may get lost (node/link/source_route.py)."""


class Channels(Protocol):
    """The reliable channels of tree links (node/link/channels.py)."""

    def send(self, links: Sequence[LinkId], message: wire.Message) -> None: ...
    def sent_position(self, link: LinkId) -> int: ...
    def received_position(self, link: LinkId) -> int: ...
    def acknowledged_position(self, link: LinkId) -> int: ...


class TreeChannels(Channels, Protocol):
    def serves_tree(self, link: LinkId) -> bool:
        """Whether the link's channel is open, and not a device's."""


class ManagedChannels(Channels, Protocol):
    """Adds channels that are not tree links yet, or not any more."""

    def open(self, link: LinkId) -> None: ...
    def close(self, link: LinkId) -> None: ...


class Feeder(Protocol):
    """Hands messages to a channel by a window of its own."""

    def acknowledged(self) -> None:
        """An acknowledgement has told something new."""


# ---- the tree and the routing --------------------------------------------------------------------------
class TreeView(Protocol):
    def status(self) -> TreeStatus: ...


COLORS = 3


class Coloring(NamedTuple):
    """The three trees of node/overlay/colored/tree.py at one broker."""

    turn: int  # grows by one at each RECOLOR, and by COLORS when all three trees begin anew
    color: int  # of the new tree
    links: Sequence[Sequence[LinkId]]  # of the old, the current and the new tree
    exchanged: bool  # somewhere, the current tree differs from the old one


class ColoredOverlay(Protocol):
    """The colored tree, as its routing sees it. It issues the notice `tree_changed` after each change."""

    def coloring(self) -> Coloring: ...
    def corrupt_clock(self, chance: random.Random) -> None:
        """For an injected fault: set the timer to a random phase."""

    def corrupt_pointers(self, chance: random.Random, share: float) -> int:
        """For an injected fault: damage each color, pointer and flag with probability `share`; returns how many."""


class Router(Protocol):
    """The routing, as clients see it; `client` names a local client or a device's session."""

    def subscribe(self, client: str, wanted: Filter) -> None: ...
    def unsubscribe(self, client: str, key: bytes) -> None: ...
    def unsubscribe_all(self, client: str, keys: Sequence[bytes]) -> None:
        """Like `unsubscribe` for each, but in one pass."""

    def publish(self, event: wire.Event) -> None: ...


class Exchanger(Protocol):
    """The planned exchange of one tree link by another (node/exchange/)."""

    @property
    def busy(self) -> bool:
        """Whether this node is locked for an exchange, or waits to try one of its own again."""

    def exchange(self, cycle: Route, old: int, done: Callable[[str], None] | None = None) -> None:
        """Link this node, `cycle[0]`, to `cycle[-1]`, and remove the link between `cycle[old]` and `cycle[old + 1]`.

        `cycle` is the tree path, of 3 to 128 nodes. `done` is called once, and never from within this call, with one
        of: done; busy (other exchanges held the cycle at every attempt); no_path (`cycle` is no path of the tree);
        refused (by the tree); link_lost, timeout or overflow (the exchange fell back).
        """


PUBLISHERS = "publishers"  # the hop of all local clients in the advertisement table
FilterObserver = Callable[[str, Filter, bool], None]  # the hop, the filter, and whether it came or went


class Source(Protocol):
    """A part whose own list of filters the routing tables are built from."""

    def watch(self, watcher: FilterObserver) -> None:
        """Report the present filters, and every change from now on."""


class Advertiser(Protocol):
    """The routing, as publishers see it. It is told of each distinct filter for all local clients together."""

    def advertise(self, offered: Filter) -> None: ...
    def unadvertise(self, key: bytes) -> None: ...


class SessionRouter(Router, Protocol):
    def subscribe_all(self, client: str, filters: Sequence[Filter]) -> None:
        """Like `subscribe` for each, but they share messages."""

    def synchronized_links(self) -> list[LinkId]:
        """Return the tree links on which no filter is held back."""

    def after_announcements(self, action: Callable[[], object]) -> None:
        """Run `action` once all subscriptions so far are in the channels, so that its messages follow them."""


class Delivery(Protocol):
    """Local clients and sessions, as the routing sees them."""

    def deliver(self, client: str, event: AnyEvent, published_at: float | None = None) -> bool:
        """Deliver an event, and return whether it was handed over.

        For a late event, `published_at` is its approximate publication time (s, by this node's clock), and only clients that
        were subscribed at that time receive it. For any other event, `published_at` is None.
        """


class RecoveryDelivery(Protocol):
    """Local clients and sessions, as recovery sees them."""

    def deliver_recovered(self, event: AnyEvent, published_at: float) -> int:
        """Deliver to local clients subscribed both now and at publication, `published_at` (s). Returns how many."""


# ---- notices, which the core implements ------------------------------------------------------------------
class NeighborListener(Protocol):
    """Notices from neighbor discovery, and its queries for the next HELLO."""

    def neighbor_up(self, peer: Peer) -> None: ...
    def neighbor_down(self, peer: Peer, reason: str) -> None:
        """`reason`: silent, one_way, restarted or channel."""

    def suspected(self, peer: Peer, tries: int) -> None:
        """The neighbor has been silent for unusually long, or has not acknowledged data. Called once per silence.

        It takes `tries` unanswered attempts to distinguish a lost neighbor from bad luck.
        """

    def hello_received(self, peer: Peer, hello: wire.Hello) -> None:
        """A beacon arrived from a two-way neighbor."""

    def linked(self) -> list[NodeId]:
        """The far ends of the tree links."""

    def tree_status(self) -> TreeStatus: ...
    def digests(self) -> list[Digest]: ...


class ChannelOwner(Protocol):
    """The component that receives the messages and failures of a channel."""

    def link_message(self, link: LinkId, message: wire.Message) -> None:
        """A channel delivered a message, in order and exactly once."""

    def link_failed(self, link: LinkId, reason: str) -> None:
        """A link failed. `reason` is channel (no acknowledgement for `channel_give_up`), reset (the far end does not
        know the link), overflow (the queue was full for a message other than an event), malformed (the received data
        cannot be reassembled) or superseded (a tree link takes the id of a device's link)."""

    def link_unanswered(self, link: LinkId, since: float) -> None:
        """Data sent at `since` (s) is being retransmitted because no acknowledgement has arrived."""


class LinkListener(ChannelOwner, Protocol):
    def link_pending(self, link: LinkId) -> bool:
        """Whether the far end may have opened this link although it is not open here."""

    def link_heard(self, link: LinkId) -> None:
        """A message arrived over a pending link (see `link_pending`)."""


class SourceRouteListener(Protocol):
    def routed_message(self, route: Route, message: wire.Message) -> None:
        """A message relayed along `route` has reached this node, its destination."""


class ExchangeListener(Protocol):
    """An exchange issues these instead of the tree's `lost` and `gained`. It has updated channels and routing itself,
    so no reconciler hears of them."""

    def retired(self, link: LinkId) -> None:
        """The old link is no tree link any more."""

    def adopted(self, link: LinkId) -> None:
        """The new link has become a tree link."""

    def link_message(self, link: LinkId, message: wire.Message) -> None:
        """Handle a message of the tree that came over the new link before it was adopted here."""


class TreeListener(Protocol):
    """The contract of node/overlay/__init__.py."""

    def gained(self, link: LinkId) -> None: ...
    def lost(self, link: LinkId, reason: str) -> None: ...
    def replaced(
        self, reconfiguration_id: LinkId, lost: LinkId, new: LinkId, path: Route | None, role: str
    ) -> None: ...
    def abandoned(self, reconfiguration_id: LinkId) -> None: ...
    def tree_changed(self) -> None:
        """The node's position in its tree has changed."""
