"""The interfaces that the protocols need from each other and from the link layer.

The protocols run in `Broker`, and also on the ideal links of the papers' evaluations. They therefore receive
their collaborators as these types. A lower layer notifies a higher one through a listener.

The interfaces that serve each received datagram are base classes, because compiled code calls only those directly.
"""

import math
from collections.abc import Callable, Sequence
from typing import NamedTuple, Protocol

from roamcast.node import wire
from roamcast.node.config import NodeConfig
from roamcast.node.core.base.component import Component
from roamcast.node.core.base.layer import Layers
from roamcast.node.environment import Runtime
from roamcast.node.filters import Filter
from roamcast.node.mypyc import mypyc_attr
from roamcast.node.types import LinkId, NodeId, Peer, Route, SendFailure
from roamcast.node.util.ratelimit import RateLimiter
from roamcast.node.util.workqueue import WorkQueue
from roamcast.node.wire.events import AnyEvent

type Digest = tuple[NodeId, int, int, bytes]  # neighbor, link token, channel position, digest of the announced filters


class TreeStatus(NamedTuple):
    """A node's position in its tree; carried in its HELLO."""

    leader: NodeId  # the root; during a repair, the node that lost its parent
    depth: int
    parent: NodeId | None
    repairing: bool  # this subtree is cut off from its leader, and a repair is under way


# ---- services of the node (link/endpoint.py) -----------------------------------------------------------------------
@mypyc_attr(allow_interpreted_subclasses=True)
class LocalNode:
    """The identity, settings and shared services of the node that a component belongs to."""

    def __init__(self, local: Peer, config: NodeConfig, env: Runtime) -> None:
        self.local = local
        self.config = config
        self.env = env
        self.limiter = RateLimiter(env)
        self.work = WorkQueue(env, self.limiter)
        self.layers = Layers()

    def dropped(self, reason: str) -> None:
        """Count a received datagram or message that was rejected."""
        raise NotImplementedError


@mypyc_attr(allow_interpreted_subclasses=True)
class Broadcaster(LocalNode):
    """A node that can send.

    Attributes:
        broadcast_time, unicast_time: The airtime (s) of its datagrams so far, at the nominal rates and without retries.
    """

    def __init__(self, local: Peer, config: NodeConfig, env: Runtime) -> None:
        super().__init__(local, config, env)
        self.broadcast_time = 0.0
        self.unicast_time = 0.0

    def broadcast(self, *messages: wire.Message) -> None:
        """Send these messages in one datagram to all hosts in range."""
        raise NotImplementedError


@mypyc_attr(allow_interpreted_subclasses=True)
class Radio(Broadcaster):
    """The sending side of `Endpoint`.

    Attributes:
        counter: The number of datagrams sent in this incarnation.
        keyed: Whether the node has a group key. Challenges then identify the incarnation.
    """

    def __init__(self, local: Peer, config: NodeConfig, env: Runtime, keyed: bool = False) -> None:
        super().__init__(local, config, env)
        self.counter = 0
        self.keyed = keyed

    def unicast(self, destination: NodeId, *messages: wire.Message) -> None:
        """Send these messages in one datagram to one radio neighbor."""
        raise NotImplementedError

    def send_once(self, destination: NodeId, message: wire.Message) -> None:
        """Send a message to one radio neighbor without the radio's retries, which would hold up all other frames.

        That takes a broadcast, so it is an ordinary unicast with `multicast = false`.
        """
        if self.config.multicast:
            self.broadcast(message, wire.Addressed(destination, True))
        else:
            self.unicast(destination, message)

    def try_unicast_with_feedback(
        self, destination: NodeId, message: wire.Message, on_failure: Callable[[SendFailure], None]
    ) -> bool:
        """Send as `Environment.unicast_with_feedback` does. Return False, and send nothing, if the radio cannot."""
        return False

    def reply(self, destination: NodeId, message: wire.Message) -> bool:
        """Unicast a reply, rate-limited unless the recipient is an established peer. Return whether it was sent."""
        raise NotImplementedError


# ---- link layer ----------------------------------------------------------------------------------------------------
@mypyc_attr(allow_interpreted_subclasses=True)
class Neighborhood(Component):
    """A neighbor table. This base class remains empty, as for a roaming client, which sends no beacons.

    Attributes:
        two_way: The two-way radio neighbors, which only the table itself modifies.
    """

    def __init__(self) -> None:
        super().__init__()
        self.two_way: dict[NodeId, Peer] = {}

    def heard_at(self, node: NodeId) -> float:
        """Return the arrival time (s) of the node's latest datagram, or minus infinity."""
        return -math.inf

    def beacon_sequence(self, node: NodeId) -> int | None:
        """Return the sequence number of the node's latest beacon, or None if it is unknown."""
        return None

    def hears_us(self, node: NodeId) -> bool:
        """Return whether a node's beacons arrive and have not shown the link to be one-way. The link may be new."""
        return False

    def heard_within(self, intervals: float) -> list[NodeId]:
        """Return the nodes of `hears_us` whose silence is shorter than this many of their beacon intervals."""
        return []

    def etx(self, node: NodeId) -> float:
        """Return the expected number of transmissions per datagram to the node, at least 1."""
        return 1.0

    def is_fading(self, node: NodeId) -> bool:
        """Return whether many of the node's latest beacons are missing. The ETX can take longer to show this."""
        return False

    def has_stalled(self, node: NodeId) -> bool:
        """Return whether the node's present silence holds up events."""
        return False

    def has_just_arrived(self) -> bool:
        """Return whether this node has just started among established neighbors, which have all greeted it at once."""
        return False

    def hears_other_tree(self) -> bool:
        """Return whether a lasting one-way link leads here from another tree, so that the two cannot merge."""
        return False


class HopRelay(Protocol):
    def send(
        self,
        destination: NodeId,
        message: wire.Message,
        failed: Callable[[], None] | None = None,
        force: bool = False,
        tries: int | None = None,
        may_delay_ack: bool = False,
        is_urgent: bool = False,
    ) -> None:
        """Send a message to a radio neighbor outside the channels, until it is acknowledged (link/unicast/relay.py)."""

    def abandon(self, neighbor: NodeId) -> None:
        """Fail all messages in flight to this neighbor."""

    def was_quiet(self) -> bool:
        """Return whether there has been too little traffic lately to explain lost beacons."""

    def is_busy(self) -> bool:
        """Return whether traffic takes much of the airtime."""

    def slowdown(self) -> float:
        """Return the factor, at least 1, by which congestion lengthens a handshake."""


class SourceRouting(Protocol):
    last_fragment_at: float  # s; arrival of the latest fragment of a long message

    def send(self, route: Route, message: wire.Message) -> None:
        """Send a message along a route that starts at this node, with best effort (link/unicast/source_route.py)."""


class Channels(Protocol):
    """The reliable channels of tree links (link/reliable/channels.py)."""

    def send(self, links: Sequence[LinkId], message: wire.Message) -> None: ...
    def sent_position(self, link: LinkId) -> int:
        """Return the number of segments queued so far, without events that can still be overtaken."""

    def received_position(self, link: LinkId) -> int:
        """Return the number of segments delivered, including the message that is being handled."""

    def acknowledged_position(self, link: LinkId) -> int:
        """Return the peer's cumulative acknowledgement."""


class TreeChannels(Channels, Protocol):
    def serves_tree(self, link: LinkId) -> bool:
        """Return whether the channel is open and does not belong to a roaming client."""


class ManagedChannels(Channels, Protocol):
    """Channels that the caller may open before their link joins the tree, and close after it has left."""

    def open(self, link: LinkId) -> None: ...
    def close(self, link: LinkId) -> None: ...
    def accepts_control(self, link: LinkId) -> bool:
        """Return whether flow control lets further subscription changes into the link's channel."""


class AckListener(Protocol):
    """A sender that keeps its own queue and paces it by the channel's acknowledgements."""

    def acknowledged(self) -> None:
        """New data was acknowledged."""


# ---- tree, routing and clients -------------------------------------------------------------------------------------
class TreeView(Protocol):
    def status(self) -> TreeStatus: ...


class Router(Protocol):
    """The routing, as clients see it; `client` names a local client or a roaming client's session."""

    def subscribe(self, client: str, subscription: Filter) -> None: ...
    def unsubscribe(self, client: str, key: bytes) -> None: ...
    def unsubscribe_all(self, client: str, keys: Sequence[bytes]) -> None:
        """Withdraw several filters in one pass."""

    def publish(self, event: wire.Event) -> None: ...


PUBLISHERS = "publishers"  # the hop of all local clients in the advertisement table
type FilterObserver = Callable[[str, Filter, bool], None]  # the hop, the filter, and whether it was added


class Advertiser(Protocol):
    """The routing, as publishers see it. Called once per distinct filter of all local clients."""

    def advertise(self, advertisement: Filter) -> None: ...
    def unadvertise(self, key: bytes) -> None: ...


class SessionRouter(Router, Protocol):
    """The routing, as the sessions of roaming clients see it."""

    def subscribe_all(self, client: str, filters: Sequence[Filter]) -> None:
        """Subscribe to several filters with as few messages as possible."""

    def is_on_tree(self) -> bool:
        """Return whether this node now forwards events along the tree, and not by mesh routing."""

    def session_missed(self, hop: str, since: float) -> None:
        """Recover the events since a time (s) for a client whose buffer is missing, where backfill has no tree."""

    def session_forgone(self, hop: str, since: float) -> None:
        """Like `session_missed`, for a client that has arrived while `handoff` is off. Most strategies do nothing."""

    def synchronized_links(self) -> list[LinkId]:
        """Return the tree links on which no filter is held back."""

    def after_announcements(self, action: Callable[[], object]) -> None:
        """Run `action` once all subscriptions so far are in the channels, so that its messages follow them."""


class Delivery(Protocol):
    """Local clients and sessions, as the routing sees them."""

    def deliver(self, client: str, event: AnyEvent, published_at: float | None = None) -> bool:
        """Deliver an event, and return whether it was handed over.

        `published_at` is None unless the event is late. It then estimates the publication time (s, by this node's
        clock), and the client receives the event only if it was subscribed at that time.
        """


# ---- listeners, which Broker and RoutingCore implement -------------------------------------------------------------
class NeighborListener(Protocol):
    """Receives the notifications of neighbor discovery, and supplies the content of each HELLO."""

    def neighbor_up(self, peer: Peer) -> None: ...
    def neighbor_down(self, peer: Peer, reason: str) -> None:
        """A neighbor was lost. `reason` is silent, one_way, restarted or channel."""

    def suspected(self, peer: Peer, tries: int) -> None:
        """The neighbor has been silent for unusually long, or has not acknowledged data. Called once per silence.

        It takes `tries` unanswered attempts to distinguish a lost neighbor from bad luck.
        """

    def hello_received(self, peer: Peer, hello: wire.Hello, digests: list[Digest], repeated: bool) -> None:
        """A beacon arrived from a two-way neighbor.

        `digests` are those meant for this node. If `repeated`, the previous call for the peer had the same HELLO.
        """

    def tree_neighbors(self) -> list[NodeId]:
        """Return the tree neighbors, oldest link first."""

    def tree_status(self) -> TreeStatus: ...
    def digests(self) -> list[Digest]: ...


class ChannelOwner(Protocol):
    """The component that receives the messages and failures of a channel."""

    def link_message(self, link: LinkId, message: wire.Message) -> None:
        """A channel delivered a message, in order and exactly once."""

    def link_failed(self, link: LinkId, reason: str) -> None:
        """A channel failed.

        `reason` is channel (no ACK within `channel_give_up`), reset (the peer does not know the link), overflow (no
        capacity for a control message), malformed (reassembly failed), out_of_sync (the ends disagree on sequence
        numbers) or superseded (a tree link has taken the id of a roaming client's link).
        """

    def link_unanswered(self, link: LinkId, since: float) -> None:
        """Data sent at `since` (s) is being retransmitted because no acknowledgement has arrived."""


class LinkListener(ChannelOwner, Protocol):
    """The default owner of channels, which also decides about data for a link that is not open."""

    def link_pending(self, link: LinkId) -> bool:
        """Return whether the peer may have opened this link although it is not open here."""

    def confirm_pending_link(self, link: LinkId) -> None:
        """Handle the first message over a pending link, which shows that the peer has opened its end."""


class SourceRouteListener(Protocol):
    def routed_message(self, route: Route, message: wire.Message) -> None:
        """A message relayed along `route` has reached this node, its destination."""


class TreeListener(Protocol):
    """Receives changes of the tree, as specified in overlay/__init__.py."""

    def gained(self, link: LinkId) -> None: ...
    def lost(self, link: LinkId, reason: str) -> None: ...
    def replaced(
        self, reconfiguration_id: LinkId, lost: LinkId, new: LinkId, path: Route | None, role: str
    ) -> None: ...
    def abandoned(self, reconfiguration_id: LinkId) -> None: ...
    def tree_changed(self) -> None:
        """The node's position in its tree has changed."""
