"""The values that record fields can hold: ranges, text patterns and reasons. records.toml has the types.

`fleet collect` and the analysis use these to detect damaged logs. No range may be narrower than the values that a
hostile datagram can make a node record.
"""

import sys

from roamcast.node.schema import messages

MAX_UPTIME = 1e8  # s, three years; the packet counter of an incarnation runs out sooner
TABLE_POLL = 0.1  # s between checks of a watched table, and so the delay of `table_changed`
MAX_BEACON_INTERVAL = 4.0  # s, of a backoff; replies on a beacon must arrive within auth/challenge.py's NONCE_LIFETIME
# A real node syncs its records at this interval (s). On ext4, each sync of a growing file writes about 17 kB.
RECORD_SYNC_INTERVAL = 5.0
# A node may have run for this long (s) after the last record that survives a power cut. A sync takes time too.
MAX_UNSYNCED_TIME = RECORD_SYNC_INTERVAL + 2.0
ID = (0, 2**32 - 1)
EPOCH = (1, 2**32 - 1)
COUNT, NUMBER = (0, 2**53), (-1e15, 1e15)  # default ranges of integers and floats
WORLD_KIND_PREFIXES = ("radio_", "host_")  # of the kinds that no node writes
RESUMING_CLIENT_PREFIX = "resuming-"  # of a program that catches up, whose name outlasts its connections
HOST_FIELDS = frozenset(
    (
        "from",
        "to",
        "host",
        "neighbor",
        "peer",
        "publisher",
        "leader",
        "parent",
        "received_from",
        "broker",
        "device",
        "previous_broker",
    )
)
RANGES: dict[str, tuple[float, float]] = {
    **dict.fromkeys((*HOST_FIELDS, "counter", "attach_sequence", "crc"), ID),
    "epoch": EPOCH,
    "epochs": EPOCH,
    "hops": (0, 255),
    "signal": (-128, 127),  # dBm
    "depth": (0, 2**16),
    "unix_time": (0, 1e10),  # s of unix time: the year 2286
    **dict.fromkeys(("seconds", "detached_seconds", "airtime"), (0, MAX_UPTIME)),  # s
    "amount": (-sys.float_info.max, sys.float_info.max),  # of a part's counter
    # values that come from other nodes
    **dict.fromkeys(("n", "published", "cost", "expected"), (-sys.float_info.max, sys.float_info.max)),
}

# The text forms of node/types.py. A link's ids are in order, except in REPORTED_LINK_FIELDS, which quote a message.
_ID = r"(0|[1-9][0-9]{0,9})"
EVENT = rf"{_ID}\.([1-9][0-9]{{0,9}})\.(0|[1-9][0-9]{{0,15}})"
LINK = rf"{_ID}-{_ID}\.[0-9a-f]{{8}}"
HEX = r"([0-9a-f]{2})*"
REPORTED_LINK_FIELDS = ("reconfiguration_id", "lost_link", "new_link")
TEXT_PATTERNS = {"event": EVENT, "x": HEX, **dict.fromkeys(("link", "from", "to", *REPORTED_LINK_FIELDS), LINK)}


def number_range(name: str, whole: bool) -> tuple[float, float]:
    """Return the minimum and maximum of a field with this name. `whole`: the field is an integer."""
    return RANGES.get(name) or (COUNT if whole else NUMBER)


# Each text completes "A publisher's events may be missing: ...".
GAP_REASONS = {
    "timeout": "the publisher is out of reach, and they may still arrive",
    "congestion": "the channel has had no room to fetch them, and they may still arrive",
    "overflow": "its log was full",
    "expired": "their lifetime is over",
    "log_lost": "its log was damaged, deleted or restored from a copy",
    "replaced": "a newer retained value has arrived first",
    "unsubscribed": "too many subscriptions have ended since that node was last heard",
    "evicted": "a full store has dropped this retained value, so later subscribers do not get it; raise cache_bytes",
}
LINK_LOST = {
    "silent": "the neighbor was silent for hello_losses intervals",
    "idle": "on a fixed network, the tree no longer uses the neighbor",
    "suspended": "this node left the tree to route without it",
    "one_way": "the neighbor reports that it no longer hears this node",
    "restarted": "the neighbor's node restarted and lost its tables",
    "channel": "the reliable channel gave up: too many retransmissions, or too long without an acknowledgement",
    "reset": "the peer reported that it does not know the link",
    "malformed": "the channel delivered data that was not a valid message",
    "out_of_sync": "the ends of the channel disagreed about its sequence numbers, as after a forged message",
    "unanswered": "the peer did not answer a relayed message or a probe",
    "left": "the peer reported that it closed the link",
    "overflow": "the channel queued more filter changes than the peer could accept in time",
    "lossy": "the link to the parent lost many beacons, and a much better neighbor was in range",
    "dropped": "a plug-in's repair gave up the link",
    "no_leader": "the parent forwarded no leader beacon, or no RECOLOR, for too long",
    "no_channel": "a forged message gave the link a roaming client's or an exchange's channel, which was then closed",
    "peer_repairing": "the peer is already looking for a replacement for this link",
    "replaced": "the tree has already replaced this link",
    "superseded": "a newer link took its place: to the same neighbor, or to another at a full broker",
    "crossed": "the link was unusable: each end treated the other as its parent, or neither did",
    "recolored": "the link is in none of the colored tree's three colors any more",
    "exchange": "a planned exchange did not finish, and made the link useless",
    "exchanged": "a planned exchange put a new link in its place",
    "scripted": "the tree's script closed the link",
}

DROPPED = {
    "own": "a datagram with this node's own id",
    "stale": "a repeated datagram, one from an earlier incarnation, or one from a conflicting address",
    "oversize": "exceeds the size limit for a datagram or message",
    "short": "cut off",
    "magic": "belongs to another protocol",
    "version": "from another version of the protocol",
    "flags": "with unknown header flags",
    "epoch": "with epoch 0, which no node has",
    "cbor": "its body is not CBOR",
    "noncanonical": "its CBOR is not in canonical form",
    "message": "its body is not a known message",
    "scope": "a message where it is not allowed",
    "field": "a message with a field outside its limits",
    "authenticated": "has a MAC, but this node has no secret",
    "encrypted": "is encrypted, but this node has encryption off",
    "unencrypted": "is not encrypted, but this node has encryption on",
    "unauthenticated": "has no MAC, but this node has a secret",
    "forged": "its MAC does not match this node's key, its source address, or its destination",
    "key": "authenticated with a key number that this node does not have",
    "unverified_sender": "its sender has not answered a challenge: a new neighbor's first datagrams, or a replay",
    "unsigned": "an event without a signature, at a node with `signatures = true`",
    "unknown_signer": "an event whose publisher, or its key, is not in this node's roster",
    "unknown_group_key": "an event that was signed under a group key that this node does not have (any more)",
    "bad_signature": "an event that was forged or altered",
    "misplaced": "a known message that this node's protocols do not accept, or not in that place",
    "malformed": "a channel delivered data that was not a valid message",
    "bad_switch": "a SWITCH that did not come from the parent, or has a reserved tag",
    "bad_recolor": "a RECOLOR that is not from the parent or has an impossible color or depth, or a needless answer",
    "place_rate_limit": "an ASK_PLACE beyond the rate at which a broker grants places in the colored tree",
    "bad_place": "a PLACED or POINTER that this broker is not waiting for, or with an impossible color",
    "no_exchange": "a PROPOSE or PROPOSED that is not allowed, late, overlaps another, or does not follow the tree",
    "unknown_table": "for a table of the wrapper, or of a color, that this broker does not have, or has just discarded",
    "bad_cycle": "a LOCK for an invalid path, or that did not come along it",
    "unknown_exchange": "a step of a planned exchange that this broker is not locked for (any more)",
    "unexpected_exchange_step": "a step of a planned exchange that came twice, too early or over the wrong link",
    "exchanging": "a STOP or filters over a link that is being exchanged, and does not carry them at present",
    "exchanged": "in flight on a link when a planned exchange removed it",
    "dead_link": "for a link that is not open here",
    "not_neighbor": "relayed by a node that is not (yet) a two-way neighbor",
    "not_relayed": "could not be relayed: the next node did not answer, or too many were waiting or came at once",
    "incomplete": "fragments of an off-tree message whose other fragments did not arrive in time",
    "bad_route": "its route does not pass through this node as it must",
    "bad_path": "its path through the tree is invalid",
    "bad_cost": "a cost that is negative, not a number or absurdly large, or costs that do not fit their path",
    "bad_bloom": "a Bloom filter of the wrong size, or with more bits set than a full cache can set",
    "many_broadcasts": "an optimizer's broadcast over the node's limit per interval",
    "bad_zone": "a zone of interest that is larger than a node would send",
    "bad_discovery": "a DREQ or PREP with an impossible route, zone or associativity",
    "many_discoveries": "a DREQ over its link's rate limit, or a message about zones that found the queue full",
    "zone_too_complex": "zones that took too many steps to measure, and were treated as disjoint",
    "not_parent": "from a node that is not the parent (any more)",
    "stale_beacon": "an outdated leader beacon",
    "late": "a reply to a request that has already ended",
    "unsolicited": "the answer to a request that was not made, or for a link that is not known",
    "many_offers": "a link to a neighboring tree, beyond the number that a leader considers at once",
    "many_replies": "a route to a new link, beyond the number that a seeking node considers at once",
    "scout_rate_limit": "a SCOUT beyond the rate at which a broker serves them",
    "bad_signal": "a signal strength outside the valid range; the datagram itself is accepted",
    "many_requests": "a route request, an offer or a JOIN over its rate",
    "digest": "gossip or a request that lists too many events",
    "recovery_limit": "gossip, requests or answers over one of the node's limits",
    "not_repeated": "a flooded event over the hop limit, a rate or the limit on pending rebroadcasts",
    "attach_identity": "an attach request with an id that belongs to another roaming client or a broker",
    "attach_full": "an attach request to a broker that has reached its limit of roaming clients",
    "attach_advertisements": "an attach request to a broker that routes by advertisements, which no handoff carries",
    "attach_stopping": "an attach request to a broker that is about to stop",
    "attach_moved": "an outdated attach request",
    "refused": "a broker refused this roaming client",
    "too_many_filters": "a roaming client's filters over the limit per client",
    "wrong_publisher": "an event that a roaming client published under another id",
    "handoff_rate_limit": "a request about a roaming client over the forwarding rate limit",
    "handoff_too_large": "more events for a roaming client than its previous broker can have held",
}


REJECTIONS = ("unsigned", "unknown_group_key", "unknown_signer", "bad_signature")  # among DROPPED

# These are the causes for which a network leaves the tree. Each text can follow the word "because".
LEFT_TREE = {
    "breaks": "radio links broke too often",
    "losses": "links lost too many beacons",
    "load": "the tree saturated the channel",
    "one_way": "only a one-way link connected two trees",
}

FLOOD_RATE = "flood_rate"  # `name` of the `limit_reached` that the analysis tells apart


# The family of a part's own messages, by the word before their names, as in `repair.Motion`. A strategy's need none.
PURPOSES = {
    "repair": "tree",
    "handoff": "handoff",
    "reconcile": "reconcile",
    "recovery": "recovery",
    "routing": "subscriptions",
    "neighbors": "neighbors",
}


def message_families() -> dict[str, str]:
    """Return the family of each message type."""
    return {name: message.family for name, message in messages().items()}


def counted_type(message_class: str) -> str:
    """Return the type under which records and tables count a STRATEGY_CONTROL with this `kind`."""
    purpose, _, name = message_class.rpartition(".")
    is_valid = name.isidentifier() and (name == message_class or purpose in PURPOSES)
    return f"STRATEGY_CONTROL:{message_class}" if is_valid else "STRATEGY_CONTROL"


def purpose_family(counted: str) -> str | None:
    """Return the family that a counted type has from its purpose, if it names one."""
    purpose, separator, _ = counted.removeprefix("STRATEGY_CONTROL:").partition(".")
    return PURPOSES.get(purpose) if separator else None


def schema_type(counted: str) -> str:
    """Return the name in messages.toml of a counted type."""
    return "STRATEGY_CONTROL" if counted.startswith("STRATEGY_CONTROL:") else counted
