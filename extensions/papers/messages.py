"""Written by `python -m roamcast.node.schema.generate` from messages.toml; do not edit."""

from collections.abc import Mapping
from typing import Any, Final, final

from roamcast.node.filters.language import Filter, Value
from roamcast.node.schema.message import Message
from roamcast.node.types import Epoch, NodeId


@final
class Switch(Message):
    """From the root down the tree: discard the older of the two routing tables and rebuild it."""

    __slots__ = ("tag",)

    def __init__(self, tag: int) -> None:
        self.tag: Final = tag  # names the new table; drawn by the root, at least 2
        self.encoded = b""

    def astuple(self) -> tuple[Any, ...]:
        return (self.tag,)


@final
class ForTable(Message):
    """A control message for one of the wrapper's two routing tables, or for the table of one color."""

    __slots__ = ("tag", "message")

    def __init__(self, tag: int, message: Message) -> None:
        self.tag: Final = tag  # as in SWITCH; 0 and 1 name the older and the newer table at the time the link opened; or the color
        self.message: Final = message  # a message of the inner strategy
        self.encoded = b""

    def astuple(self) -> tuple[Any, ...]:
        return (self.tag, self.message)


@final
class Ping(Message):
    """Fixed network: asks a seed or a cached broker which tree it is in."""

    __slots__ = ("request", "leader")

    def __init__(self, request: int, leader: NodeId | None) -> None:
        self.request: Final = request  # returned in the PONG
        self.leader: Final = leader  # of the sender's tree; null during a repair
        self.encoded = b""

    def astuple(self) -> tuple[Any, ...]:
        return (self.request, self.leader)


@final
class Pong(Message):
    """The answer to PING."""

    __slots__ = ("request", "leader", "contacts")

    def __init__(self, request: int, leader: NodeId | None, contacts: tuple[tuple[NodeId, bytes], ...]) -> None:
        self.request: Final = request  # as in PING
        self.leader: Final = leader  # as in PING
        self.contacts: Final = contacts  # some brokers that the sender has heard lately, each with its IPv4 address and port
        self.encoded = b""

    def astuple(self) -> tuple[Any, ...]:
        return (self.request, self.leader, self.contacts)


@final
class AdoptRequest(Message):
    """Fixed network: a root asks to become the receiver's child."""

    __slots__ = ("request", "depth", "lost")

    def __init__(self, request: int, depth: int | None, lost: NodeId | None) -> None:
        self.request: Final = request  # returned in the ADOPT_REPLY
        self.depth: Final = depth  # global repair: the new parent's depth must be lower
        self.lost: Final = lost  # the former parent
        self.encoded = b""

    def astuple(self) -> tuple[Any, ...]:
        return (self.request, self.depth, self.lost)


@final
class AdoptReply(Message):
    """The answer to ADOPT_REQUEST. After accept, the two are neighbors, and JOIN follows."""

    __slots__ = ("request", "answer", "referrals", "path")

    def __init__(self, request: int, answer: str, referrals: tuple[tuple[NodeId, bytes], ...], path: tuple[NodeId, ...]) -> None:
        self.request: Final = request  # as in ADOPT_REQUEST
        self.answer: Final = answer  # accept, reject, busy, up or down
        self.referrals: Final = referrals  # with up or down: the broker to ask next
        self.path: Final = path  # with accept: the sender's root path
        self.encoded = b""

    def astuple(self) -> tuple[Any, ...]:
        return (self.request, self.answer, self.referrals, self.path)


@final
class Relatives(Message):
    """Fixed network, from a parent: the brokers to ask if it fails."""

    __slots__ = ("ancestors", "children")

    def __init__(self, ancestors: tuple[tuple[NodeId, bytes], ...], children: tuple[tuple[NodeId, bytes], ...]) -> None:
        self.ancestors: Final = ancestors  # of the sender, nearest first
        self.children: Final = children  # of the sender
        self.encoded = b""

    def astuple(self) -> tuple[Any, ...]:
        return (self.ancestors, self.children)


@final
class OtherTree(Message):
    """Fixed network, up to the root: a tree with a lower leader id was found."""

    __slots__ = ("leader", "contact", "hop_count")

    def __init__(self, leader: NodeId, contact: tuple[NodeId, bytes], hop_count: int) -> None:
        self.leader: Final = leader  # of that tree
        self.contact: Final = contact  # one of its brokers
        self.hop_count: Final = hop_count  # links crossed so far
        self.encoded = b""

    def astuple(self) -> tuple[Any, ...]:
        return (self.leader, self.contact, self.hop_count)


@final
class Recolor(Message):
    """From the root down the colored tree, once per lease: move on by one color. The thesis calls it REC."""

    __slots__ = ("color", "depth", "exchanges")

    def __init__(self, color: int, depth: int, exchanges: tuple[tuple[int, bool], ...]) -> None:
        self.color: Final = color  # of the new tree: 0, 1 or 2
        self.depth: Final = depth  # of the receiver
        self.exchanges: Final = exchanges  # to apply to the new tree: token and first_below, as in PROPOSED
        self.encoded = b""

    def astuple(self) -> tuple[Any, ...]:
        return (self.color, self.depth, self.exchanges)


@final
class Recolored(Message):
    """A child acknowledges RECOLOR. The thesis calls it ACK."""

    __slots__ = ()

    def __init__(self) -> None:
        self.encoded = b""

    def astuple(self) -> tuple[Any, ...]:
        return ()


@final
class AskPlace(Message):
    """The sender is not in the colored tree and asks to become the receiver's child. The answer is PLACED or POINTER."""

    __slots__ = ("link_token",)

    def __init__(self, link_token: int) -> None:
        self.link_token: Final = link_token  # of the link, if it is granted
        self.encoded = b""

    def astuple(self) -> tuple[Any, ...]:
        return (self.link_token,)


@final
class Pointer(Message):
    """The sender has reached its maximum number of children."""

    __slots__ = ("link_token", "child")

    def __init__(self, link_token: int, child: NodeId | None) -> None:
        self.link_token: Final = link_token  # as in ASK_PLACE
        self.child: Final = child  # the node to ask next; null if the sender is too deep, or not in the tree
        self.encoded = b""

    def astuple(self) -> tuple[Any, ...]:
        return (self.link_token, self.child)


@final
class Placed(Message):
    """Over a new link: the receiver is now the sender's child in the trees of all three colors."""

    __slots__ = ("color", "depth", "exchanged")

    def __init__(self, color: int, depth: int, exchanged: bool) -> None:
        self.color: Final = color  # of the new tree
        self.depth: Final = depth  # of the receiver
        self.exchanged: Final = exchanged  # the last RECOLOR announced an exchange
        self.encoded = b""

    def astuple(self) -> tuple[Any, ...]:
        return (self.color, self.depth, self.exchanged)


@final
class Propose(Message):
    """Along a path of the new colored tree: link its two ends, and remove one of its links."""

    __slots__ = ("color", "cycle", "old", "link_token", "first_below")

    def __init__(self, color: int, cycle: tuple[NodeId, ...], old: int, link_token: int, first_below: bool) -> None:
        self.color: Final = color  # of the new tree
        self.cycle: Final = cycle  # the path, from the initiator
        self.old: Final = old  # the link to remove joins cycle[old] and cycle[old + 1]
        self.link_token: Final = link_token  # of the new link
        self.first_below: Final = first_below  # cycle[old] is the child of cycle[old + 1]; set by cycle[old]
        self.encoded = b""

    def astuple(self) -> tuple[Any, ...]:
        return (self.color, self.cycle, self.old, self.link_token, self.first_below)


@final
class Proposed(Message):
    """Up the new colored tree to the root: all brokers of a cycle have accepted a PROPOSE."""

    __slots__ = ("color", "link_token", "first_below", "hop_count")

    def __init__(self, color: int, link_token: int, first_below: bool, hop_count: int) -> None:
        self.color: Final = color  # of the new tree
        self.link_token: Final = link_token  # as in PROPOSE
        self.first_below: Final = first_below  # as in PROPOSE
        self.hop_count: Final = hop_count  # links crossed so far
        self.encoded = b""

    def astuple(self) -> tuple[Any, ...]:
        return (self.color, self.link_token, self.first_below, self.hop_count)


@final
class InColor(Message):
    """An event that follows the tree and the tables of one color."""

    __slots__ = ("color", "message")

    def __init__(self, color: int, message: Message) -> None:
        self.color: Final = color  # the current color at its publisher
        self.message: Final = message  # EVENT
        self.encoded = b""

    def astuple(self) -> tuple[Any, ...]:
        return (self.color, self.message)


@final
class Adv(Message):
    """Announces that publishers behind this link may publish events that match these filters."""

    __slots__ = ("filters",)

    def __init__(self, filters: tuple[Filter, ...]) -> None:
        self.filters: Final = filters  # the new advertisements
        self.encoded = b""

    def astuple(self) -> tuple[Any, ...]:
        return (self.filters,)


@final
class Unadv(Message):
    """Withdraws these advertisements over this link."""

    __slots__ = ("filters",)

    def __init__(self, filters: tuple[bytes, ...]) -> None:
        self.filters: Final = filters  # hashes of advertisements sent earlier
        self.encoded = b""

    def astuple(self) -> tuple[Any, ...]:
        return (self.filters,)


@final
class Loc(Message):
    """Announces where the brokers behind this link are, for the peer's location table."""

    __slots__ = ("box",)

    def __init__(self, box: tuple[int, int, int, int] | None) -> None:
        self.box: Final = box  # m: x_min, y_min, x_max, y_max, each in zigzag encoding (0, -1, 1 as 0, 1, 2); null if no broker has a position
        self.encoded = b""

    def astuple(self) -> tuple[Any, ...]:
        return (self.box,)


@final
class AdvResync(Message):
    """Like RESYNC, for advertisements, whose digest a HELLO lists under the link's inverted token."""

    __slots__ = ("position",)

    def __init__(self, position: int) -> None:
        self.position: Final = position  # channel position of the comparison; the request is void if advertisements were sent after it, unless it is 2^32 - 1
        self.encoded = b""

    def astuple(self) -> tuple[Any, ...]:
        return (self.position,)


@final
class AdvSnapshot(Message):
    """Like SNAPSHOT, for advertisements."""

    __slots__ = ("index", "last", "filters")

    def __init__(self, index: int, last: bool, filters: tuple[Filter, ...]) -> None:
        self.index: Final = index  # counts from 0; a gap voids the snapshot
        self.last: Final = last  # the snapshot is complete with this part
        self.filters: Final = filters  # in the order of their hashes
        self.encoded = b""

    def astuple(self) -> tuple[Any, ...]:
        return (self.index, self.last, self.filters)


@final
class Turn(Message):
    """In a planned exchange, the sender has made the receiver its parent. The receiver reverses its own parent pointer when it commits."""

    __slots__ = ("link_token",)

    def __init__(self, link_token: int) -> None:
        self.link_token: Final = link_token  # token of the new link
        self.encoded = b""

    def astuple(self) -> tuple[Any, ...]:
        return (self.link_token,)


@final
class Height(Message):
    """In a planned exchange, precedes TURN, and LOCK from the old link on. The receiver derives the height that it needs in the new tree."""

    __slots__ = ("link_token", "height")

    def __init__(self, link_token: int, height: int) -> None:
        self.link_token: Final = link_token  # token of the new link
        self.height: Final = height  # of the old link's child end
        self.encoded = b""

    def astuple(self) -> tuple[Any, ...]:
        return (self.link_token, self.height)


@final
class Reparent(Message):
    """The sender is about to stop, and asks its child to exchange their link for a spare one."""

    __slots__ = ("attempt",)

    def __init__(self, attempt: int) -> None:
        self.attempt: Final = attempt  # number of earlier requests on this link; each widens the search
        self.encoded = b""

    def astuple(self) -> tuple[Any, ...]:
        return (self.attempt,)


@final
class NoSpare(Message):
    """The answer to REPARENT if the child has found no spare link."""

    __slots__ = ("searched",)

    def __init__(self, searched: bool) -> None:
        self.searched: Final = searched  # false if a repair or another exchange has prevented the search
        self.encoded = b""

    def astuple(self) -> tuple[Any, ...]:
        return (self.searched,)


@final
class Scout(Message):
    """The child end of a weak tree link looks for a spare link. Broadcast, and passed on down its subtree."""

    __slots__ = ("request", "path", "below", "reach", "flaw")

    def __init__(self, request: int, path: tuple[NodeId, ...], below: int, reach: int, flaw: int) -> None:
        self.request: Final = request  # search number at the child end
        self.path: Final = path  # root path of the sender
        self.below: Final = below  # index of the child end in `path`
        self.reach: Final = reach  # hops below the child end up to which the message is passed on
        self.flaw: Final = flaw  # the largest flaw that a spare link may have
        self.encoded = b""

    def astuple(self) -> tuple[Any, ...]:
        return (self.request, self.path, self.below, self.reach, self.flaw)


@final
class Spare(Message):
    """Answers a SCOUT: the link over which it was heard could replace the weak one. Routed to the child end."""

    __slots__ = ("request", "cycle", "flaw", "depth")

    def __init__(self, request: int, cycle: tuple[NodeId, ...], flaw: int, depth: int) -> None:
        self.request: Final = request  # search number of the SCOUT
        self.cycle: Final = cycle  # tree path from the SCOUT's last sender, over the weak link, to the sender
        self.flaw: Final = flaw  # flaw of the spare link
        self.depth: Final = depth  # depth of the sender
        self.encoded = b""

    def astuple(self) -> tuple[Any, ...]:
        return (self.request, self.cycle, self.flaw, self.depth)


@final
class TakeSpare(Message):
    """The child end has chosen a spare link. Routed to that link's near end, which starts the exchange."""

    __slots__ = ("request", "cycle")

    def __init__(self, request: int, cycle: tuple[NodeId, ...]) -> None:
        self.request: Final = request  # search number of the SCOUT
        self.cycle: Final = cycle  # cycle of the chosen SPARE
        self.encoded = b""

    def astuple(self) -> tuple[Any, ...]:
        return (self.request, self.cycle)


@final
class Fading(Message):
    """A parent reports to its child that their link loses beacons or needs retries."""

    __slots__ = ("link_token", "flaw")

    def __init__(self, link_token: int, flaw: int) -> None:
        self.link_token: Final = link_token  # token of the link
        self.flaw: Final = flaw  # flaw of the link, as the parent sees it
        self.encoded = b""

    def astuple(self) -> tuple[Any, ...]:
        return (self.link_token, self.flaw)


@final
class PushGossip(Message):
    """Push: events in the initiator's cache that match a pattern (figure 2's gossipMsg)."""

    __slots__ = ("route", "pattern", "digest")

    def __init__(self, route: tuple[NodeId, ...], pattern: bytes, digest: tuple[tuple[NodeId, Epoch, tuple[int, ...]], ...]) -> None:
        self.route: Final = route  # brokers visited, the initiator first and the sender last
        self.pattern: Final = pattern  # hash of the filter
        self.digest: Final = digest  # source, its epoch, sequence numbers of its events
        self.encoded = b""

    def astuple(self) -> tuple[Any, ...]:
        return (self.route, self.pattern, self.digest)


@final
class GossipRequest(Message):
    """Push: asks the initiator for the events in its digest that the sender has not received (figure 2's reqMsg)."""

    __slots__ = ("digest",)

    def __init__(self, digest: tuple[tuple[NodeId, Epoch, tuple[int, ...]], ...]) -> None:
        self.digest: Final = digest  # as in PUSH_GOSSIP
        self.encoded = b""

    def astuple(self) -> tuple[Any, ...]:
        return (self.digest,)


@final
class GossipAnswer(Message):
    """A cached event, sent to the node that requested it."""

    __slots__ = ("age", "event")

    def __init__(self, age: int, event: Message) -> None:
        self.age: Final = age  # ms: approximate time since publication
        self.event: Final = event  # EVENT or TAGGED_EVENT
        self.encoded = b""

    def astuple(self) -> tuple[Any, ...]:
        return (self.age, self.event)


@final
class SubscriberPull(Message):
    """Subscriber pull: events of one pattern that the initiator has lost (figure 3, left, gossipMsg)."""

    __slots__ = ("route", "pattern", "lost")

    def __init__(self, route: tuple[NodeId, ...], pattern: bytes, lost: tuple[tuple[NodeId, Epoch, tuple[int, ...]], ...]) -> None:
        self.route: Final = route  # brokers visited, the initiator first and the sender last
        self.pattern: Final = pattern  # hash of the filter
        self.lost: Final = lost  # source, its epoch, the numbers of its events for this filter
        self.encoded = b""

    def astuple(self) -> tuple[Any, ...]:
        return (self.route, self.pattern, self.lost)


@final
class PublisherPull(Message):
    """Publisher pull: events from one source that the initiator has lost; travels back towards that source (figure 3, right, gossipMsg)."""

    __slots__ = ("route", "epoch", "lost")

    def __init__(self, route: tuple[NodeId, ...], epoch: Epoch, lost: tuple[tuple[bytes, tuple[int, ...]], ...]) -> None:
        self.route: Final = route  # from the initiator to the source
        self.epoch: Final = epoch  # boot epoch of the source that published them
        self.lost: Final = lost  # hash of a filter, the numbers of the source's events for it
        self.encoded = b""

    def astuple(self) -> tuple[Any, ...]:
        return (self.route, self.epoch, self.lost)


@final
class Counters(Message):
    """Pull: the latest event numbers for the receiver's subscriptions, so that it can also detect the loss of the last event."""

    __slots__ = ("latest",)

    def __init__(self, latest: tuple[tuple[bytes, tuple[tuple[NodeId, Epoch, int], ...]], ...]) -> None:
        self.latest: Final = latest  # hash of a filter; source, its epoch, the number of its last event for the filter
        self.encoded = b""

    def astuple(self) -> tuple[Any, ...]:
        return (self.latest,)


@final
class Patterns(Message):
    """Pull with covering: subscriptions that wider ones hide from publishers, who must number their events for them."""

    __slots__ = ("filters", "lifetimes")

    def __init__(self, filters: tuple[Filter, ...], lifetimes: tuple[int, ...]) -> None:
        self.filters: Final = filters  # the covered filters
        self.lifetimes: Final = lifetimes  # s: the remaining lease of each filter
        self.encoded = b""

    def astuple(self) -> tuple[Any, ...]:
        return (self.filters, self.lifetimes)


@final
class PatternDigest(Message):
    """Pull with covering: sent once over a new link. A receiver with another digest replies with all its PATTERNS."""

    __slots__ = ("digest",)

    def __init__(self, digest: bytes) -> None:
        self.digest: Final = digest  # digest of the hashes of the sender's covered patterns
        self.encoded = b""

    def astuple(self) -> tuple[Any, ...]:
        return (self.digest,)


@final
class CostBroadcast(Message):
    """A broker's costs and interests, for the optimizers of the brokers within a few tree hops."""

    __slots__ = ("path", "processing", "links", "bloom")

    def __init__(self, path: tuple[NodeId, ...], processing: tuple[float, ...], links: tuple[float, ...], bloom: bytes) -> None:
        self.path: Final = path  # the brokers so far, the origin first
        self.processing: Final = processing  # the processing cost of each
        self.links: Final = links  # the cost of each link between them
        self.bloom: Final = bloom  # Bloom filter of the events that the origin's clients published or received; empty if there are none
        self.encoded = b""

    def astuple(self) -> tuple[Any, ...]:
        return (self.path, self.processing, self.links, self.bloom)


@final
class CostRequest(Message):
    """Proposes a link between the ends of a tree path, and collects each broker's estimates of which edge to remove for it."""

    __slots__ = ("cycle", "processing", "links", "estimates")

    def __init__(self, cycle: tuple[NodeId, ...], processing: tuple[float, ...], links: tuple[float, ...], estimates: tuple[float, ...]) -> None:
        self.cycle: Final = cycle  # the path, the proposing broker first
        self.processing: Final = processing  # the processing cost of each broker
        self.links: Final = links  # the cost of each edge; the proposed link is the last
        self.estimates: Final = estimates  # for each edge, the cost of the cycle without it, summed over the brokers so far
        self.encoded = b""

    def astuple(self) -> tuple[Any, ...]:
        return (self.cycle, self.processing, self.links, self.estimates)


@final
class Lock(Message):
    """Locks each broker of the cycle for one exchange. Returns to the initiator over the new link."""

    __slots__ = ("link_token", "cycle", "old")

    def __init__(self, link_token: int, cycle: tuple[NodeId, ...], old: int) -> None:
        self.link_token: Final = link_token  # token of the new link, which joins the first and the last broker
        self.cycle: Final = cycle  # the tree path between the ends of the new link, the initiator first
        self.old: Final = old  # the old link joins cycle[old] and the next broker
        self.encoded = b""

    def astuple(self) -> tuple[Any, ...]:
        return (self.link_token, self.cycle, self.old)


@final
class Begin(Message):
    """The cycle is locked. Travels from the initiator to both ends of the old link."""

    __slots__ = ("link_token",)

    def __init__(self, link_token: int) -> None:
        self.link_token: Final = link_token  # as in LOCK
        self.encoded = b""

    def astuple(self) -> tuple[Any, ...]:
        return (self.link_token,)


@final
class Relayed(Message):
    """From an end of the old link to the end of the new link on its side, which handles it as if it had come over the new link."""

    __slots__ = ("link_token", "message")

    def __init__(self, link_token: int, message: Message) -> None:
        self.link_token: Final = link_token  # as in LOCK
        self.message: Final = message  # SUB, UNSUB, SNAPSHOT, OWNED, or the side's first SEPARATOR. A SUB without filters and with since 0 has the new end request a backfill
        self.encoded = b""

    def astuple(self) -> tuple[Any, ...]:
        return (self.link_token, self.message)


@final
class Separator(Message):
    """Turns the brokers of one side gray, from the new link to the old one. From there it follows that side's last black events to both ends of the new link."""

    __slots__ = ("link_token", "left")

    def __init__(self, link_token: int, left: bool) -> None:
        self.link_token: Final = link_token  # as in LOCK
        self.left: Final = left  # it belongs to the initiator's side
        self.encoded = b""

    def astuple(self) -> tuple[Any, ...]:
        return (self.link_token, self.left)


@final
class End(Message):
    """Nothing more is relayed on this side. Travels from the old link to the new one, and over it."""

    __slots__ = ("link_token", "held")

    def __init__(self, link_token: int, held: tuple[bytes, ...]) -> None:
        self.link_token: Final = link_token  # as in LOCK
        self.held: Final = held  # over the new link: hashes of the filters that the sender holds for it; otherwise empty. A full list continues in another END
        self.encoded = b""

    def astuple(self) -> tuple[Any, ...]:
        return (self.link_token, self.held)


@final
class Unlock(Message):
    """The sender has committed the exchange. Travels from each end of the old link over that link, and along its side over the new link."""

    __slots__ = ("link_token",)

    def __init__(self, link_token: int) -> None:
        self.link_token: Final = link_token  # as in LOCK
        self.encoded = b""

    def astuple(self) -> tuple[Any, ...]:
        return (self.link_token,)


@final
class Abort(Message):
    """The exchange was refused or has failed. Travels both ways round the cycle."""

    __slots__ = ("link_token", "reason", "begun")

    def __init__(self, link_token: int, reason: str, begun: bool) -> None:
        self.link_token: Final = link_token  # as in LOCK
        self.reason: Final = reason  # busy, no_path, refused, link_lost, timeout, overflow
        self.begun: Final = begun  # false if LOCK was refused, so that there is nothing to undo
        self.encoded = b""

    def astuple(self) -> tuple[Any, ...]:
        return (self.link_token, self.reason, self.begun)


@final
class Gray(Message):
    """An event that may cross the new link but not the old one, on a link of the cycle that still carries black events."""

    __slots__ = ("link_token", "message")

    def __init__(self, link_token: int, message: Message) -> None:
        self.link_token: Final = link_token  # as in LOCK
        self.message: Final = message  # EVENT or TAGGED_EVENT
        self.encoded = b""

    def astuple(self) -> tuple[Any, ...]:
        return (self.link_token, self.message)


@final
class Zone(Message):
    """The sender's zone of interest: the filters of its own clients. Sent over a new link and after each change."""

    __slots__ = ("filters",)

    def __init__(self, filters: tuple[Filter, ...]) -> None:
        self.filters: Final = filters  # they replace those sent before
        self.encoded = b""

    def astuple(self) -> tuple[Any, ...]:
        return (self.filters,)


@final
class Dreq(Message):
    """Discovery request: looks for the first broker whose associativity with the initiator exceeds the threshold."""

    __slots__ = ("number", "route", "zone", "known", "threshold", "missed")

    def __init__(self, number: int, route: tuple[NodeId, ...], zone: tuple[Filter, ...], known: tuple[Filter, ...], threshold: float, missed: bool) -> None:
        self.number: Final = number  # identifies the request among the initiator's
        self.route: Final = route  # brokers so far, the initiator first
        self.zone: Final = zone  # the initiator's zone of interest
        self.known: Final = known  # zones of its other neighbors, which the metric `share` does not count again
        self.threshold: Final = threshold  # its associativity with the neighbor that it asked
        self.missed: Final = missed  # a broker on the way exceeded the threshold but cannot link to the initiator
        self.encoded = b""

    def astuple(self) -> tuple[Any, ...]:
        return (self.number, self.route, self.zone, self.known, self.threshold, self.missed)


@final
class Prep(Message):
    """Positive reply to DREQ, sent back along its route: the last broker offers itself as the new neighbor."""

    __slots__ = ("number", "route", "zone", "shared")

    def __init__(self, number: int, route: tuple[NodeId, ...], zone: tuple[Filter, ...], shared: tuple[float, ...]) -> None:
        self.number: Final = number  # number of the DREQ
        self.route: Final = route  # the initiator first, the new neighbor last
        self.zone: Final = zone  # the new neighbor's zone of interest
        self.shared: Final = shared  # associativity of each link from the sender to the new neighbor
        self.encoded = b""

    def astuple(self) -> tuple[Any, ...]:
        return (self.number, self.route, self.zone, self.shared)


@final
class Nrep(Message):
    """Negative reply to DREQ, sent back along its route."""

    __slots__ = ("number", "initiator", "again")

    def __init__(self, number: int, initiator: NodeId, again: bool) -> None:
        self.number: Final = number  # number of the DREQ
        self.initiator: Final = initiator  # the broker that sent the DREQ
        self.again: Final = again  # another try may succeed: the request was blocked, met an exchange, or missed a broker
        self.encoded = b""

    def astuple(self) -> tuple[Any, ...]:
        return (self.number, self.initiator, self.again)
