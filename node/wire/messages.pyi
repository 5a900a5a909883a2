"""Written by `python -m roamcast.node.schema.generate` from schema/messages.toml; do not edit."""

from collections.abc import Mapping
from typing import Any, ClassVar, NamedTuple

from roamcast.node.filters.language import Filter, Value
from roamcast.node.types import Epoch, NodeId

__all__ = [
    "Message",
    "Hello",
    "Data",
    "Fragment",
    "Ack",
    "Reset",
    "Beat",
    "News",
    "Missed",
    "Mprs",
    "Challenge",
    "Reply",
    "Sub",
    "Unsub",
    "Event",
    "Late",
    "BackfillOffer",
    "BackfillRequest",
    "History",
    "Outage",
    "Contact",
    "CarryOffer",
    "CarryRequest",
    "Carried",
    "EventFragment",
    "Resync",
    "Snapshot",
    "Owned",
    "Switch",
    "ForTable",
    "Ping",
    "Pong",
    "AdoptRequest",
    "AdoptReply",
    "Relatives",
    "OtherTree",
    "Recolor",
    "Recolored",
    "AskPlace",
    "Pointer",
    "Placed",
    "Propose",
    "Proposed",
    "InColor",
    "Settings",
    "Adv",
    "Unadv",
    "Loc",
    "AdvResync",
    "AdvSnapshot",
    "Relay",
    "RelayAck",
    "Leader",
    "Rreq",
    "Rrep",
    "Join",
    "Grant",
    "Refuse",
    "Activate",
    "Replaced",
    "Offer",
    "Leave",
    "Probe",
    "Turn",
    "Scout",
    "Spare",
    "TakeSpare",
    "Fading",
    "Flush",
    "SubFlush",
    "Routed",
    "InformedActivate",
    "Reserve",
    "Reserved",
    "Rec",
    "RecAck",
    "Broken",
    "PathRefused",
    "Addressed",
    "StrategyControl",
    "StrategyEvent",
    "Flood",
    "TaggedEvent",
    "PushGossip",
    "GossipRequest",
    "GossipAnswer",
    "SubscriberPull",
    "PublisherPull",
    "Counters",
    "Patterns",
    "PatternDigest",
    "Part",
    "Once",
    "Attach",
    "Attached",
    "Alive",
    "Served",
    "MoveOut",
    "MovedOut",
    "Want",
    "Unwant",
    "Denied",
    "MoveIn",
    "Ready",
    "Settled",
    "HandOut",
    "Publish",
    "Stop",
    "StopFlood",
    "Handed",
    "Fetch",
    "CostBroadcast",
    "CostRequest",
    "Lock",
    "Begin",
    "Relayed",
    "Separator",
    "End",
    "Unlock",
    "Abort",
    "Gray",
    "Zone",
    "Dreq",
    "Prep",
    "Nrep",
]

class Message(tuple[Any, ...]):
    code: ClassVar[int]
    name: ClassVar[str]
    family: ClassVar[str]
    scope: ClassVar[str]

CLASSES: Mapping[str, type[Message]]

class _Hello(NamedTuple):
    sequence: int  # increases by one per beacon
    interval: int  # ms: time to the next beacon, before jitter
    heard: tuple[tuple[NodeId, Epoch], ...]  # neighbors heard, with their epochs
    heard_count: int  # total number of neighbors heard; if they do not all fit, the list rotates from beacon to beacon
    leader: NodeId  # leader of the sender's tree; an orphan fragment names its root
    depth: int  # hops from the leader along the tree
    seeking: bool  # the fragment has no leader at present
    digests: tuple[tuple[NodeId, int, int, bytes], ...]  # tree neighbor, link token, channel position, digest of the filters sent up to that position

class Hello(_Hello, Message):
    """A node's beacon: the neighbors that it hears and its position in its tree."""

class _Data(NamedTuple):
    recipients: tuple[tuple[NodeId, int, int], ...]  # neighbor, token of the link, sequence number in its channel
    message: Message  # the message carried

class Data(_Data, Message):
    """One message in the reliable channels of one or several tree links, unicast or broadcast."""

class _Fragment(NamedTuple):
    recipients: tuple[tuple[NodeId, int, int], ...]  # as in DATA
    last: bool  # the message is complete with this fragment
    data: bytes  # a slice of the encoded message

class Fragment(_Fragment, Message):
    """A fragment of a message too large for one datagram; each fragment has its own sequence number."""

class _Ack(NamedTuple):
    recipient: NodeId  # the peer of the channel
    link_token: int  # token of the link
    cumulative_ack: int  # next sequence number expected; all lower ones have arrived
    sack: int  # bit i: cumulative_ack + 1 + i has also arrived (a sender keeps at most 64 in flight)
    delay: int  # ms: time since the latest segment arrived, which the peer subtracts from the round trip

class Ack(_Ack, Message):
    """Cumulative and selective acknowledgement for one channel. It names its recipient because it may be piggybacked on a broadcast."""

class _Reset(NamedTuple):
    link_token: int  # token of the dead link

class Reset(_Reset, Message):
    """The sender has no link with this token; the reply to a message from a dead incarnation."""

class _Beat(NamedTuple):
    sequence: int  # beacon sequence number, modulo 16
    checksum: int  # first two bytes of the BLAKE2s hash of the equivalent HELLO with sequence 0

class Beat(_Beat, Message):
    """A beacon that reports no change since the previous one."""

class _News(NamedTuple):
    sequence: int  # as in BEAT
    heard: tuple[tuple[NodeId, Epoch], ...] | None  # as in HELLO; the complete list
    tree_state: tuple[NodeId, int, bool] | None  # leader, depth and seeking, as in HELLO
    digests: tuple[tuple[NodeId, int, int, bytes], ...] | None  # as in HELLO
    checksum: int  # as in BEAT

class News(_News, Message):
    """A beacon that carries only changes; a null field is unchanged since the previous beacon."""

class _Missed(NamedTuple):
    nodes: tuple[NodeId, ...]  # neighbors whose beacons do not match their known state

class Missed(_Missed, Message):
    """Piggybacked on a beacon: the sender missed updates from these neighbors, so their next beacon is a HELLO."""

class _Mprs(NamedTuple):
    nodes: tuple[NodeId, ...]  # neighbors that are to repeat the sender's FLOOD messages

class Mprs(_Mprs, Message):
    """Piggybacked on a beacon under MPR flooding: the sender's multipoint relays."""

class _Challenge(NamedTuple):
    nonce: bytes  # fresh, and unpredictable without the key

class Challenge(_Challenge, Message):
    """With a group key: asks a peer to show that its datagrams are fresh. In a broadcast, it challenges all nodes in range."""

class _Reply(NamedTuple):
    nonce: bytes  # nonce of the CHALLENGE

class Reply(_Reply, Message):
    """The answer to a CHALLENGE. The sender's latest beacon follows it, because the challenger had to drop that beacon. A CHALLENGE piggybacked on a beacon is answered on a beacon."""

class _Sub(NamedTuple):
    filters: tuple[Filter, ...]  # the new filters
    since: int | None  # 10 ms: how far back to backfill matching events that may have been missed; null: future events only

class Sub(_Sub, Message):
    """Subscribes, over this link, to events that match these filters."""

class _Unsub(NamedTuple):
    filters: tuple[bytes, ...]  # hashes of filters sent earlier

class Unsub(_Unsub, Message):
    """Withdraws the subscriptions to these filters over this link."""

class _Event(NamedTuple):
    source: NodeId  # the publisher's broker
    epoch: Epoch  # its boot epoch
    sequence: int  # counts the events of (source, epoch)
    published: float  # s: publication time by the source's clock
    hop_count: int  # links crossed so far
    attributes: Mapping[str, Value]  # the values that filters match against
    payload: bytes  # opaque application data
    signature: bytes = ...  # with node.signatures: the number of a group key, the first byte of the source's public key, and its Ed25519 signature
    options: bytes = ...  # a CBOR array: the lifetime in s or null, the key of a retained value or false, whether to clear that value, and its revision

class Event(_Event, Message):
    """A published event on its way along the tree."""

class _Late(NamedTuple):
    age: int  # ms: approximate time since publication
    event: Message  # EVENT or TAGGED_EVENT

class Late(_Late, Message):
    """Backfill: an earlier event, sent again for subscribers that may have missed it while the tree changed."""

class _BackfillOffer(NamedTuple):
    events: tuple[tuple[NodeId, Epoch, int, float], ...]  # source, epoch, sequence and publication time, as in EVENT

class BackfillOffer(_BackfillOffer, Message):
    """Backfill: the ids of cached events that the receiver may have missed. It answers with BACKFILL_REQUEST."""

class _BackfillRequest(NamedTuple):
    wanted: int  # bit i: the event at index i of the offer

class BackfillRequest(_BackfillRequest, Message):
    """Backfill: selects the events of the last BACKFILL_OFFER that the sender has not seen. They follow as LATE."""

class _History(NamedTuple):
    leaders: tuple[tuple[NodeId, int], ...]  # a recent leader of the sender, and the seconds since the sender last followed it
    outages: tuple[tuple[int, int], ...]  # seconds since the start and since the end of a recent OUTAGE

class History(_History, Message):
    """The first message on a new tree link. It lets the receiver compute how long the two were in different trees."""

class _Outage(NamedTuple):
    duration: int  # s: how far back their events may differ
    hop_count: int  # links crossed so far

class Outage(_Outage, Message):
    """Spreads from a new link that has joined two trees after a long time apart."""

class _Contact(NamedTuple):
    link_token: int  # token of the channel
    accepted: bool  # this is the answer

class Contact(_Contact, Message):
    """Carrying: asks a radio neighbor to open a channel for CARRY_OFFER, or accepts that. RESET closes the channel."""

class _CarryOffer(NamedTuple):
    events: tuple[tuple[NodeId, Epoch, int, float, int, Mapping[str, Value]], ...]  # the first four fields of EVENT; with spray and wait the sender's copies and the attributes, otherwise 0 and none

class CarryOffer(_CarryOffer, Message):
    """Carrying: stored events that the sender has not yet offered to this neighbor, which answers with CARRY_REQUEST."""

class _CarryRequest(NamedTuple):
    wanted: int  # bit i: the event at index i of the offer

class CarryRequest(_CarryRequest, Message):
    """Carrying: selects events of the last CARRY_OFFER. They follow as CARRIED."""

class _Carried(NamedTuple):
    age: int  # ms: approximate time since publication
    copies: int  # spray and wait: the copies that the receiver takes over
    event: Message  # EVENT

class Carried(_Carried, Message):
    """A stored event, copied to a radio neighbor."""

class _EventFragment(NamedTuple):
    recipients: tuple[tuple[NodeId, int, int], ...]  # as in DATA
    last: bool  # as in FRAGMENT
    data: bytes  # as in FRAGMENT

class EventFragment(_EventFragment, Message):
    """A FRAGMENT of a message of the family events, so that records and captures count its bytes as such."""

class _Resync(NamedTuple):
    position: int  # channel position of the comparison; the request is void if filters were sent after it, unless it is 2^32 - 1

class Resync(_Resync, Message):
    """The digest in a HELLO disagrees with the filters held for this link: answer with SNAPSHOT."""

class _Snapshot(NamedTuple):
    index: int  # type: ignore[assignment]  # counts from 0; a gap voids the snapshot
    last: bool  # the snapshot is complete with this part
    filters: tuple[Filter, ...]  # in the order of their hashes

class Snapshot(_Snapshot, Message):
    """One part of the full set of filters sent over this link; the complete set replaces the receiver's copy."""

class _Owned(NamedTuple):
    owners: tuple[bytes, ...]  # per filter, a hash of the subscriber's broker and name; empty if unknown
    message: Message  # SUB or SNAPSHOT

class Owned(_Owned, Message):
    """Simple forwarding: names the subscriber of each filter, so that equal filters remain separate subscriptions."""

class _Switch(NamedTuple):
    tag: int  # names the new table; drawn by the root, at least 2

class Switch(_Switch, Message):
    """From the root down the tree: discard the older of the two routing tables and rebuild it."""

class _ForTable(NamedTuple):
    tag: int  # as in SWITCH; 0 and 1 name the older and the newer table at the time the link opened; or the color
    message: Message  # a message of the inner strategy

class ForTable(_ForTable, Message):
    """A control message for one of the wrapper's two routing tables, or for the table of one color."""

class _Ping(NamedTuple):
    request: int  # returned in the PONG
    leader: NodeId | None  # of the sender's tree; null during a repair

class Ping(_Ping, Message):
    """Fixed network: asks a seed or a cached broker which tree it is in."""

class _Pong(NamedTuple):
    request: int  # as in PING
    leader: NodeId | None  # as in PING
    contacts: tuple[tuple[NodeId, bytes], ...]  # some brokers that the sender has heard lately, each with its IPv4 address and port

class Pong(_Pong, Message):
    """The answer to PING."""

class _AdoptRequest(NamedTuple):
    request: int  # returned in the ADOPT_REPLY
    depth: int | None  # global repair: the new parent's depth must be lower
    lost: NodeId | None  # the former parent

class AdoptRequest(_AdoptRequest, Message):
    """Fixed network: a root asks to become the receiver's child."""

class _AdoptReply(NamedTuple):
    request: int  # as in ADOPT_REQUEST
    answer: str  # accept, reject, busy, up or down
    referrals: tuple[tuple[NodeId, bytes], ...]  # with up or down: the broker to ask next
    path: tuple[NodeId, ...]  # with accept: the sender's root path

class AdoptReply(_AdoptReply, Message):
    """The answer to ADOPT_REQUEST. After accept, the two are neighbors, and JOIN follows."""

class _Relatives(NamedTuple):
    ancestors: tuple[tuple[NodeId, bytes], ...]  # of the sender, nearest first
    children: tuple[tuple[NodeId, bytes], ...]  # of the sender

class Relatives(_Relatives, Message):
    """Fixed network, from a parent: the brokers to ask if it fails."""

class _OtherTree(NamedTuple):
    leader: NodeId  # of that tree
    contact: tuple[NodeId, bytes]  # one of its brokers
    hop_count: int  # links crossed so far

class OtherTree(_OtherTree, Message):
    """Fixed network, up to the root: a tree with a lower leader id was found."""

class _Recolor(NamedTuple):
    color: int  # of the new tree: 0, 1 or 2
    depth: int  # of the receiver
    exchanges: tuple[tuple[int, bool], ...]  # to apply to the new tree: token and first_below, as in PROPOSED

class Recolor(_Recolor, Message):
    """From the root down the colored tree, once per lease: move on by one color. The thesis calls it REC."""

class _Recolored(NamedTuple):
    pass

class Recolored(_Recolored, Message):
    """A child acknowledges RECOLOR. The thesis calls it ACK."""

class _AskPlace(NamedTuple):
    link_token: int  # of the link, if it is granted

class AskPlace(_AskPlace, Message):
    """The sender is not in the colored tree and asks to become the receiver's child. The answer is PLACED or POINTER."""

class _Pointer(NamedTuple):
    link_token: int  # as in ASK_PLACE
    child: NodeId | None  # the node to ask next; null if the sender is too deep, or not in the tree

class Pointer(_Pointer, Message):
    """The sender has reached its maximum number of children."""

class _Placed(NamedTuple):
    color: int  # of the new tree
    depth: int  # of the receiver
    exchanged: bool  # the last RECOLOR announced an exchange

class Placed(_Placed, Message):
    """Over a new link: the receiver is now the sender's child in the trees of all three colors."""

class _Propose(NamedTuple):
    color: int  # of the new tree
    cycle: tuple[NodeId, ...]  # the path, from the initiator
    old: int  # the link to remove joins cycle[old] and cycle[old + 1]
    link_token: int  # of the new link
    first_below: bool  # cycle[old] is the child of cycle[old + 1]; set by cycle[old]

class Propose(_Propose, Message):
    """Along a path of the new colored tree: link its two ends, and remove one of its links."""

class _Proposed(NamedTuple):
    color: int  # of the new tree
    link_token: int  # as in PROPOSE
    first_below: bool  # as in PROPOSE
    hop_count: int  # links crossed so far

class Proposed(_Proposed, Message):
    """Up the new colored tree to the root: all brokers of a cycle have accepted a PROPOSE."""

class _InColor(NamedTuple):
    color: int  # the current color at its publisher
    message: Message  # EVENT

class InColor(_InColor, Message):
    """An event that follows the tree and the tables of one color."""

class _Settings(NamedTuple):
    values: tuple[str, ...]  # strategy, forwarding, advertisements; with leases also lease, refresh, and hierarchical or root; with strategy subscription also recovery, reconcile, optimize, make_before_break and location_tables, without defaults at the end

class Settings(_Settings, Message):
    """The sender's routing settings, once per link, so that the receiver can report a difference."""

class _Adv(NamedTuple):
    filters: tuple[Filter, ...]  # the new advertisements

class Adv(_Adv, Message):
    """Announces that publishers behind this link may publish events that match these filters."""

class _Unadv(NamedTuple):
    filters: tuple[bytes, ...]  # hashes of advertisements sent earlier

class Unadv(_Unadv, Message):
    """Withdraws these advertisements over this link."""

class _Loc(NamedTuple):
    box: tuple[int, int, int, int] | None  # m: x_min, y_min, x_max, y_max, each in zigzag encoding (0, -1, 1 as 0, 1, 2); null if no broker has a position

class Loc(_Loc, Message):
    """Announces where the brokers behind this link are, for the peer's location table."""

class _AdvResync(NamedTuple):
    position: int  # channel position of the comparison; the request is void if advertisements were sent after it, unless it is 2^32 - 1

class AdvResync(_AdvResync, Message):
    """Like RESYNC, for advertisements, whose digest a HELLO lists under the link's inverted token."""

class _AdvSnapshot(NamedTuple):
    index: int  # type: ignore[assignment]  # counts from 0; a gap voids the snapshot
    last: bool  # the snapshot is complete with this part
    filters: tuple[Filter, ...]  # in the order of their hashes

class AdvSnapshot(_AdvSnapshot, Message):
    """Like SNAPSHOT, for advertisements."""

class _Relay(NamedTuple):
    number: int  # counts the messages that the sender relays to this neighbor
    message: Message  # the relayed message

class Relay(_Relay, Message):
    """One hop of a multi-hop message; retransmitted until RELAY_ACK arrives or the sender gives up."""

class _RelayAck(NamedTuple):
    number: int  # number of the RELAY

class RelayAck(_RelayAck, Message):
    """Acknowledges the RELAY with this number."""

class _Leader(NamedTuple):
    leader: NodeId  # root of the tree, or of the orphan fragment while seeking
    epoch: Epoch  # the leader's boot epoch
    sequence: int  # increases by one per beacon from (leader, epoch)
    depth: int  # depth of the sender
    seeking: bool  # the root is an orphan looking for a new link
    path: tuple[NodeId, ...]  # root path: the sender, its parent and so on

class Leader(_Leader, Message):
    """The leader's beacon on its way down the tree: each node sends its position to its children."""

class _Rreq(NamedTuple):
    reconfiguration_id: tuple[NodeId, NodeId, int] | None  # the lost link: lower id, higher id, token
    request: int  # request number at the requester, which is first in `route`
    attempt: int  # attempt number within this repair, from 1; the depth rule applies to the first
    depth: int  # depth of the requester before the loss
    former: tuple[NodeId, ...]  # root path of the requester before the loss, itself first, then the far old end
    route: tuple[NodeId, ...]  # nodes visited so far, the requester first and the sender last
    crossing: int | None  # index in `route` of the node after the non-tree link

class Rreq(_Rreq, Message):
    """An orphan's route request: broadcast within its fragment and once across a non-tree link, then relayed up the tree. Or relayed to a likely parent."""

class _Rrep(NamedTuple):
    request: int  # request number at the requester, which is first in `route`
    route: tuple[NodeId, ...]  # hops of the request, up to the replier
    crossing: int  # index in `route` of the node after the non-tree link
    depth: int  # depth of the replier
    path: tuple[NodeId, ...]  # root path of the replier, itself first, up to where it meets the requester's former one
    seeking: bool  # the replier's fragment has no leader either
    cost: int  # of the non-tree link, in hops: 1 for a flawless link, and more by its ETX

class Rrep(_Rrep, Message):
    """Route reply; retraces the hops of its request."""

class _Join(NamedTuple):
    request: int  # join number at the root, which is first in `route`
    reconfiguration_id: tuple[NodeId, NodeId, int] | None  # the lost link, when this is a repair
    path: tuple[NodeId, ...]  # reconfiguration path, near old end first, for the far new end; empty: unknown
    route: tuple[NodeId, ...]  # the root, ..., near new end, far new end
    walk: tuple[NodeId, ...]  # nodes visited from the far new end upward

class Join(_Join, Message):
    """A root's request to open a link. It follows `route`, crosses its last hop, then climbs from parent to parent to a root."""

class _Grant(NamedTuple):
    request: int  # request number of the JOIN
    route: tuple[NodeId, ...]  # route of the JOIN
    walk: tuple[NodeId, ...]  # walk of the JOIN, complete
    link_token: int  # token of the link to open; 0 until the far new end sets it

class Grant(_Grant, Message):
    """The root at the end of the walk lets the other root join. Returns along the walk and the route."""

class _Refuse(NamedTuple):
    request: int  # request number of the JOIN
    route: tuple[NodeId, ...]  # route of the JOIN
    walk: tuple[NodeId, ...]  # walk of the JOIN, as far as it got
    reason: str  # busy, met, gone, far

class Refuse(_Refuse, Message):
    """The JOIN was refused. Returns along the walk and the route."""

class _Activate(NamedTuple):
    reconfiguration_id: tuple[NodeId, NodeId, int] | None  # the lost link, when this is a repair
    path: tuple[NodeId, ...]  # reconfiguration path, near old end first; empty: unknown
    route: tuple[NodeId, ...]  # route of the JOIN
    link_token: int  # token of the link to open
    over: int  # token of the tree link used for this hop; on the last hop, the new link

class Activate(_Activate, Message):
    """The root has joined: each node on the route reverses its parent pointer, and the last two open the link."""

class _Replaced(NamedTuple):
    reconfiguration_id: tuple[NodeId, NodeId, int]  # the lost link
    new: tuple[NodeId, NodeId, int]  # the link that replaces it
    path: tuple[NodeId, ...]  # reconfiguration path, near old end first

class Replaced(_Replaced, Message):
    """A link was replaced. Travels from the far new end along the reconfiguration path to the far old end."""

class _Offer(NamedTuple):
    leader: NodeId  # leader of the other tree
    depth: int  # depth of the neighbor in the other tree
    neighbor: NodeId  # the neighbor in the other tree
    route: tuple[NodeId, ...]  # nodes visited, from the one that found the other tree to the sender
    cost: int  # of the link to the neighbor, as in RREP

class Offer(_Offer, Message):
    """A node found another tree whose leader takes precedence. Travels up to the node's own leader."""

class _Leave(NamedTuple):
    link_token: int  # token of the link

class Leave(_Leave, Message):
    """The sender has closed its tree link to the receiver that has this token."""

class _Probe(NamedTuple):
    link_token: int  # token of the link

class Probe(_Probe, Message):
    """Tests a tree link that has been silent for a while. RELAY_ACK means that it is alive; LEAVE, that it is not open at the far end."""

class _Turn(NamedTuple):
    link_token: int  # token of the new link

class Turn(_Turn, Message):
    """In a planned exchange, the sender has made the receiver its parent. The receiver reverses its own parent pointer when it commits."""

class _Scout(NamedTuple):
    request: int  # search number at the child end
    path: tuple[NodeId, ...]  # root path of the sender
    below: int  # index of the child end in `path`
    reach: int  # hops below the child end up to which the message is passed on
    flaw: int  # the largest flaw that a spare link may have

class Scout(_Scout, Message):
    """The child end of a weak tree link looks for a spare link. Broadcast, and passed on down its subtree."""

class _Spare(NamedTuple):
    request: int  # search number of the SCOUT
    cycle: tuple[NodeId, ...]  # tree path from the SCOUT's last sender, over the weak link, to the sender
    flaw: int  # flaw of the spare link
    depth: int  # depth of the sender

class Spare(_Spare, Message):
    """Answers a SCOUT: the link over which it was heard could replace the weak one. Routed to the child end."""

class _TakeSpare(NamedTuple):
    request: int  # search number of the SCOUT
    cycle: tuple[NodeId, ...]  # cycle of the chosen SPARE

class TakeSpare(_TakeSpare, Message):
    """The child end has chosen a spare link. Routed to that link's near end, which starts the exchange."""

class _Fading(NamedTuple):
    link_token: int  # token of the link
    flaw: int  # flaw of the link, as the parent sees it

class Fading(_Fading, Message):
    """A parent reports to its child that their link loses beacons or needs retries."""

class _Flush(NamedTuple):
    reconfiguration_id: tuple[NodeId, NodeId, int]  # the lost link
    path: tuple[NodeId, ...]  # reconfiguration path that it is confined to; empty: the whole tree

class Flush(_Flush, Message):
    """Follows the subscriptions from a new link, so an old end that receives it knows that they have arrived."""

class _SubFlush(NamedTuple):
    filters: tuple[Filter, ...]  # as in SUB
    since: int | None  # 10 ms: as in SUB
    reconfiguration_id: tuple[NodeId, NodeId, int]  # as in FLUSH

class SubFlush(_SubFlush, Message):
    """A SUB with a piggybacked FLUSH."""

class _Routed(NamedTuple):
    route: tuple[NodeId, ...]  # the sender first
    message: Message  # the message for the last node on the route

class Routed(_Routed, Message):
    """A message sent outside the tree, relayed along a list of node ids to the last one."""

class _InformedActivate(NamedTuple):
    reconfiguration_id: tuple[NodeId, NodeId, int]  # the lost link
    index: int  # type: ignore[assignment]  # counts from 0
    count: int  # type: ignore[assignment]  # total number of parts
    filters: tuple[bytes, ...]  # hashes of filters that were subscribed to only over the lost link

class InformedActivate(_InformedActivate, Message):
    """An old end asks the new end on its side to hold these filters back from the new link (the paper's ACTIVATE)."""

class _Reserve(NamedTuple):
    reconfiguration_id: tuple[NodeId, NodeId, int]  # the lost link
    new: tuple[NodeId, NodeId, int]  # the link that replaces it
    path: tuple[NodeId, ...]  # reconfiguration path, the initiator first

class Reserve(_Reserve, Message):
    """Reserves each broker on the reconfiguration path for this reconfiguration alone."""

class _Reserved(NamedTuple):
    reconfiguration_id: tuple[NodeId, NodeId, int]  # the lost link
    refused: str  # empty if all brokers are reserved; otherwise the reason: busy, gone, unknown

class Reserved(_Reserved, Message):
    """The answer to RESERVE, back along the path."""

class _Rec(NamedTuple):
    reconfiguration_id: tuple[NodeId, NodeId, int]  # the lost link
    add: tuple[Filter, ...]  # filters that the sender now routes to the receiver
    remove: tuple[bytes, ...]  # hashes of filters that the sender no longer subscribes to

class Rec(_Rec, Message):
    """One step of a reconfiguration along its path; the receiver treats `add` as already sent to the sender."""

class _RecAck(NamedTuple):
    reconfiguration_id: tuple[NodeId, NodeId, int]  # the lost link

class RecAck(_RecAck, Message):
    """Acknowledges REC; later messages in this channel take it into account."""

class _Broken(NamedTuple):
    reconfiguration_id: tuple[NodeId, NodeId, int]  # the lost link
    begun: bool  # REC has passed: the links of the path exchange snapshots

class Broken(_Broken, Message):
    """The reconfiguration path broke, and its brokers abandon it."""

class _PathRefused(NamedTuple):
    reconfiguration_id: tuple[NodeId, NodeId, int]  # the lost link

class PathRefused(_PathRefused, Message):
    """From the initiator to the far old end: the path could not be reserved, so fall back to informed link activation."""

class _Addressed(NamedTuple):
    recipient: NodeId  # the destination of the unicast
    timed_out: bool  # the sender has missed acknowledgements, so the recipient should reply in the same way

class Addressed(_Addressed, Message):
    """Ends a datagram that is sent both as a unicast and as a broadcast, which reaches further. Other nodes ignore its messages."""

class _StrategyControl(NamedTuple):
    kind: str  # the name of the message's class
    data: bytes  # CBOR: its fields, as an array

class StrategyControl(_StrategyControl, Message):
    """A message that a strategy defines for itself, in structure-less and semi-probabilistic routing and in plug-ins."""

class _StrategyEvent(NamedTuple):
    header: bytes  # CBOR: the strategy's own fields, as an array; empty if it has none
    age: int  # ms: approximate time since publication
    event: Message  # EVENT

class StrategyEvent(_StrategyEvent, Message):
    """An event that such a strategy passes to one or all radio neighbors."""

class _Flood(NamedTuple):
    event: Message  # EVENT

class Flood(_Flood, Message):
    """An event on its way to everyone, without a tree."""

class _TaggedEvent(NamedTuple):
    source: NodeId  # the publisher's broker
    epoch: Epoch  # its boot epoch
    sequence: int  # counts the events of (source, epoch)
    published: float  # s: publication time by the source's clock
    hop_count: int  # links crossed so far
    attributes: Mapping[str, Value]  # the values that filters match against
    payload: bytes  # opaque application data
    counters: tuple[tuple[bytes, int], ...]  # hash of a matching filter, and the event's number among the source's events that match it
    route: tuple[NodeId, ...]  # brokers visited, the source first and the sender last; empty: not recorded
    signature: bytes = ...  # as in EVENT; it covers neither counters nor route
    options: bytes = ...  # as in EVENT

class TaggedEvent(_TaggedEvent, Message):
    """An EVENT with extra fields that let pull recovery detect losses and find the route back. The first seven fields and the last two are those of EVENT."""

class _PushGossip(NamedTuple):
    route: tuple[NodeId, ...]  # brokers visited, the initiator first and the sender last
    pattern: bytes  # hash of the filter
    digest: tuple[tuple[NodeId, Epoch, tuple[int, ...]], ...]  # source, its epoch, sequence numbers of its events

class PushGossip(_PushGossip, Message):
    """Push: events in the initiator's cache that match a pattern (figure 2's gossipMsg)."""

class _GossipRequest(NamedTuple):
    digest: tuple[tuple[NodeId, Epoch, tuple[int, ...]], ...]  # as in PUSH_GOSSIP

class GossipRequest(_GossipRequest, Message):
    """Push: asks the initiator for the events in its digest that the sender has not received (figure 2's reqMsg)."""

class _GossipAnswer(NamedTuple):
    age: int  # ms: approximate time since publication
    event: Message  # EVENT or TAGGED_EVENT

class GossipAnswer(_GossipAnswer, Message):
    """A cached event, sent to the node that requested it."""

class _SubscriberPull(NamedTuple):
    route: tuple[NodeId, ...]  # brokers visited, the initiator first and the sender last
    pattern: bytes  # hash of the filter
    lost: tuple[tuple[NodeId, Epoch, tuple[int, ...]], ...]  # source, its epoch, the numbers of its events for this filter

class SubscriberPull(_SubscriberPull, Message):
    """Subscriber pull: events of one pattern that the initiator has lost (figure 3, left, gossipMsg)."""

class _PublisherPull(NamedTuple):
    route: tuple[NodeId, ...]  # from the initiator to the source
    epoch: Epoch  # boot epoch of the source that published them
    lost: tuple[tuple[bytes, tuple[int, ...]], ...]  # hash of a filter, the numbers of the source's events for it

class PublisherPull(_PublisherPull, Message):
    """Publisher pull: events from one source that the initiator has lost; travels back towards that source (figure 3, right, gossipMsg)."""

class _Counters(NamedTuple):
    latest: tuple[tuple[bytes, tuple[tuple[NodeId, Epoch, int], ...]], ...]  # hash of a filter; source, its epoch, the number of its last event for the filter

class Counters(_Counters, Message):
    """Pull: the latest event numbers for the receiver's subscriptions, so that it can also detect the loss of the last event."""

class _Patterns(NamedTuple):
    filters: tuple[Filter, ...]  # the covered filters
    lifetimes: tuple[int, ...]  # s: the remaining lease of each filter

class Patterns(_Patterns, Message):
    """Pull with covering: subscriptions that wider ones hide from publishers, who must number their events for them."""

class _PatternDigest(NamedTuple):
    digest: bytes  # digest of the hashes of the sender's covered patterns

class PatternDigest(_PatternDigest, Message):
    """Pull with covering: sent once over a new link. A receiver with another digest replies with all its PATTERNS."""

class _Part(NamedTuple):
    number: int  # message number, assigned by the first node on the route
    index: int  # type: ignore[assignment]  # counts from 0
    count: int  # type: ignore[assignment]  # total number of parts
    data: bytes  # a slice of the encoded message

class Part(_Part, Message):
    """One fragment of an off-tree message that is too large for a datagram; carried in ROUTED."""

class _Once(NamedTuple):
    recipients: tuple[tuple[NodeId, int], ...]  # neighbor, token of the link
    message: Message  # the message carried

class Once(_Once, Message):
    """A message over one or more tree links that bypasses their channels: sent once, unacknowledged and unordered."""

class _Attach(NamedTuple):
    link_token: int  # token of the channel to open between the two
    attach_sequence: int  # increases by one per attachment of (device, epoch)
    token: bytes  # session token: random, kept across restarts, and not secret; distinguishes two devices with the same id
    previous_brokers: tuple[tuple[NodeId, int, int], ...]  # brokers that may hold events for the device, earliest first: id, session, serial of the last event received from that broker
    paths: tuple[tuple[NodeId, ...], ...]  # the last path that each previous broker reported; empty: none

class Attach(_Attach, Message):
    """A device (a host without a broker) asks this broker to serve it, which starts moveIn. Repeated until ATTACHED arrives."""

class _Attached(NamedTuple):
    link_token: int  # link token of the ATTACH
    session: int  # identifies the device's session at this broker; 0 if refused
    refused: str  # empty if the channel is open; otherwise the reason: identity, full, moved, advertisements
    path: tuple[NodeId, ...]  # the broker, its parent in the tree and so on: how the next broker finds it

class Attached(_Attached, Message):
    """The answer to ATTACH."""

class _Alive(NamedTuple):
    link_token: int  # token of the channel
    digest: bytes = ...  # of the device's filters, and of whether it is served; empty while changes are on their way

class Alive(_Alive, Message):
    """A device's keepalive. Its broker replies with SERVED, or with RESET if it does not know the channel."""

class _Served(NamedTuple):
    link_token: int  # token of the channel
    path: tuple[NodeId, ...]  # as in ATTACHED

class Served(_Served, Message):
    """The answer to ALIVE: the channel is open here."""

class _MoveOut(NamedTuple):
    link_token: int  # token of the channel to close
    leave: bool  # the device will not return, so the broker can forget it

class MoveOut(_MoveOut, Message):
    """A device is moving away and asks the broker to buffer its events. Repeated a few times until MOVED_OUT arrives."""

class _MovedOut(NamedTuple):
    link_token: int  # token of the channel that has ended

class MovedOut(_MovedOut, Message):
    """The answer to MOVE_OUT."""

class _Want(NamedTuple):
    filters: tuple[Filter, ...]  # the new filters

class Want(_Want, Message):
    """A device subscribes to these filters."""

class _Unwant(NamedTuple):
    filters: tuple[bytes, ...]  # their hashes

class Unwant(_Unwant, Message):
    """A device unsubscribes from these filters."""

class _Denied(NamedTuple):
    filters: tuple[bytes, ...]  # their hashes

class Denied(_Denied, Message):
    """The broker lacks the capacity for these filters of a WANT. The device notifies its programs, and asks again when it next attaches."""

class _MoveIn(NamedTuple):
    filters: int  # how many the device has

class MoveIn(_MoveIn, Message):
    """The device has sent all its filters: the new broker may stop the previous brokers and fetch their events."""

class _Ready(NamedTuple):
    waited: bool  # a previous broker did not hand over in time; its events arrive later, if at all

class Ready(_Ready, Message):
    """The handoff has finished or timed out: the device may publish."""

class _Settled(NamedTuple):
    broker: NodeId  # one of the previous brokers listed in ATTACH
    session: int  # that broker's session, as listed in ATTACH

class Settled(_Settled, Message):
    """No more events will come from this previous broker, so the device forgets it."""

class _HandOut(NamedTuple):
    serial: int  # counts the events of the session
    late: bool  # handed over after READY, so later events from its publisher may already have arrived
    event: Message  # EVENT, or LATE if the device must check whether it was subscribed at the time

class HandOut(_HandOut, Message):
    """An event for a device."""

class _Publish(NamedTuple):
    event: Message  # EVENT

class Publish(_Publish, Message):
    """An event published by a device; the event id names the device as its source."""

class _Stop(NamedTuple):
    device: NodeId  # the device
    epoch: Epoch  # its boot epoch
    attach_sequence: int  # as in ATTACH
    request: int  # identifies this request; each retry has a new number
    token: bytes  # session token of the ATTACH
    previous_brokers: tuple[tuple[NodeId, int, int], ...]  # as in ATTACH
    route: tuple[NodeId, ...]  # brokers so far, the new one first
    tree_path: tuple[NodeId, ...]  # the tree path from the new broker to a previous one; empty: the whole tree

class Stop(_Stop, Message):
    """A device has moved in. Follows the device's subscriptions along the tree to a previous broker, or through the whole tree. Previous brokers drop the device's subscriptions and hand over its events."""

class _StopFlood(NamedTuple):
    message: Message  # STOP

class StopFlood(_StopFlood, Message):
    """A STOP that every broker rebroadcasts once, in a network without a tree."""

class _Handed(NamedTuple):
    device: NodeId  # the device
    request: int  # request number of the STOP
    status: str  # events; unknown: the broker holds nothing for the device; astray: the STOP's path is a dead end
    serial: int  # buffer position of the first of these events
    last: bool  # no more events follow
    events: tuple[Message, ...]  # each an EVENT or a LATE
    route: tuple[NodeId, ...]  # the previous broker first, the new one last

class Handed(_Handed, Message):
    """A previous broker's reply to STOP and FETCH: a batch of buffered events, sent back along the route."""

class _Fetch(NamedTuple):
    device: NodeId  # the device
    attach_sequence: int  # as in STOP
    request: int  # request number of the STOP
    serial: int  # buffer position of the next event
    route: tuple[NodeId, ...]  # the new broker first, the previous one last

class Fetch(_Fetch, Message):
    """The new broker has all events below `serial` and requests the rest. A `serial` past the last event completes the handoff, and the previous broker forgets the device."""

class _CostBroadcast(NamedTuple):
    path: tuple[NodeId, ...]  # the brokers so far, the origin first
    processing: tuple[float, ...]  # the processing cost of each
    links: tuple[float, ...]  # the cost of each link between them
    bloom: bytes  # Bloom filter of the events that the origin's clients published or received; empty if there are none

class CostBroadcast(_CostBroadcast, Message):
    """A broker's costs and interests, for the optimizers of the brokers within a few tree hops."""

class _CostRequest(NamedTuple):
    cycle: tuple[NodeId, ...]  # the path, the proposing broker first
    processing: tuple[float, ...]  # the processing cost of each broker
    links: tuple[float, ...]  # the cost of each edge; the proposed link is the last
    estimates: tuple[float, ...]  # for each edge, the cost of the cycle without it, summed over the brokers so far

class CostRequest(_CostRequest, Message):
    """Proposes a link between the ends of a tree path, and collects each broker's estimates of which edge to remove for it."""

class _Lock(NamedTuple):
    link_token: int  # token of the new link, which joins the first and the last broker
    cycle: tuple[NodeId, ...]  # the tree path between the ends of the new link, the initiator first
    old: int  # the old link joins cycle[old] and the next broker

class Lock(_Lock, Message):
    """Locks each broker of the cycle for one exchange. Returns to the initiator over the new link."""

class _Begin(NamedTuple):
    link_token: int  # as in LOCK

class Begin(_Begin, Message):
    """The cycle is locked. Travels from the initiator to both ends of the old link."""

class _Relayed(NamedTuple):
    link_token: int  # as in LOCK
    message: Message  # SUB, UNSUB, SNAPSHOT, OWNED, or the side's first SEPARATOR. A SUB without filters and with since 0 has the new end request a backfill

class Relayed(_Relayed, Message):
    """From an end of the old link to the end of the new link on its side, which handles it as if it had come over the new link."""

class _Separator(NamedTuple):
    link_token: int  # as in LOCK
    left: bool  # it belongs to the initiator's side

class Separator(_Separator, Message):
    """Turns the brokers of one side gray, from the new link to the old one. From there it follows that side's last black events to both ends of the new link."""

class _End(NamedTuple):
    link_token: int  # as in LOCK
    held: tuple[bytes, ...]  # over the new link: hashes of the filters that the sender holds for it; otherwise empty. A full list continues in another END

class End(_End, Message):
    """Nothing more is relayed on this side. Travels from the old link to the new one, and over it."""

class _Unlock(NamedTuple):
    link_token: int  # as in LOCK

class Unlock(_Unlock, Message):
    """The sender has committed the exchange. Travels from each end of the old link over that link, and along its side over the new link."""

class _Abort(NamedTuple):
    link_token: int  # as in LOCK
    reason: str  # busy, no_path, refused, link_lost, timeout, overflow
    begun: bool  # false if LOCK was refused, so that there is nothing to undo

class Abort(_Abort, Message):
    """The exchange was refused or has failed. Travels both ways round the cycle."""

class _Gray(NamedTuple):
    link_token: int  # as in LOCK
    message: Message  # EVENT or TAGGED_EVENT

class Gray(_Gray, Message):
    """An event that may cross the new link but not the old one, on a link of the cycle that still carries black events."""

class _Zone(NamedTuple):
    filters: tuple[Filter, ...]  # they replace those sent before

class Zone(_Zone, Message):
    """The sender's zone of interest: the filters of its own clients. Sent over a new link and after each change."""

class _Dreq(NamedTuple):
    number: int  # identifies the request among the initiator's
    route: tuple[NodeId, ...]  # brokers so far, the initiator first
    zone: tuple[Filter, ...]  # the initiator's zone of interest
    known: tuple[Filter, ...]  # zones of its other neighbors, which the metric `share` does not count again
    threshold: float  # its associativity with the neighbor that it asked
    missed: bool  # a broker on the way exceeded the threshold but cannot link to the initiator

class Dreq(_Dreq, Message):
    """Discovery request: looks for the first broker whose associativity with the initiator exceeds the threshold."""

class _Prep(NamedTuple):
    number: int  # number of the DREQ
    route: tuple[NodeId, ...]  # the initiator first, the new neighbor last
    zone: tuple[Filter, ...]  # the new neighbor's zone of interest
    shared: tuple[float, ...]  # associativity of each link from the sender to the new neighbor

class Prep(_Prep, Message):
    """Positive reply to DREQ, sent back along its route: the last broker offers itself as the new neighbor."""

class _Nrep(NamedTuple):
    number: int  # number of the DREQ
    initiator: NodeId  # the broker that sent the DREQ
    again: bool  # another try may succeed: the request was blocked, or it missed a broker

class Nrep(_Nrep, Message):
    """Negative reply to DREQ, sent back along its route."""
