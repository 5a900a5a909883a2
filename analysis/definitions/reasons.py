"""The causes of waits, the reasons of losses that refine them, and the purposes of messages, with descriptions."""

from collections.abc import Collection
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    import pyarrow.compute as pc

REASONS = {
    "partitioned": "no path over space and time led from publisher to subscriber before the deadline",
    "weak_link": "every path before the deadline needed a link that loses more than half of its frames",
    "no_end_to_end_path": "no radio path that the protocol can use connected the two at publication; "
    "delivery needed a host carrying the event, or a one-way link",
    "link_broke": "the route looked intact, but one of its links broke before or while the event crossed it",
    "tree_repair": "the tree was split, and a fragment was looking for a new parent",
    "separate_trees": "a radio path connected the two, but their trees had not merged",
    "stale_route": "a node on the way did not know where to send the event",
    "not_forwarded": "the strategy or a hop limit kept the event from being sent towards the subscriber",
    "selfish": "a host with the setting `selfish` had the event, and did not pass it on",
    "corrupted": "an injected fault had removed its route from a table on the way",
    "congestion": "the channel was overloaded, so queues dropped or delayed the event, or working links timed out",
    "overflow": "a queue on the way was full, or the client read too slowly",
    "radio": "sent over a link and not received",
    "node_down": "the host holding the event went down, or the next host on its route was down",
    "central_broker": "one-to-one routing passes the event through a central broker, which was down",
    "withheld": "the subscriber's node had a copy, and dated it before the subscription or the node's restart",
    "late": "delivered after the deadline",
    "handoff": "a roaming client had no broker, or moved too soon",
    "rejected": "a host on the way found no valid signature, and dropped it",
    "unknown": "the records do not show the cause",
}
# Only the ratio over all subscribers has pairs with this further reason, so it has no metric.
SUBSCRIBER_DOWN = "subscriber_down"
HELD_UP = 0.1  # s; a delivery that is slower than its flow's quickest by more than this was held up
OUT_OF_RANGE = "out_of_range"
# The causes of the pieces in `waits`, and so the parts of the budget. disruptions/pieces.py assigns them.
CAUSES = {
    OUT_OF_RANGE: "no radio path joined the publisher and the subscriber",
    SUBSCRIBER_DOWN: "the subscriber's host was down",
    "detection": "a link or a host was gone, and whoever must repair that had not noticed yet",
    "search": "the break was noticed, and no new link or route was found yet",
    "return": "a host was back, and was not yet served again",
    "routes": "the links were there, but the routes over them were missing or wrong",
    "congestion": "the channel or a queue was full",
    "radio": "frames were lost, or had to be repeated",
    "carrying": "a usable path opened only after the publication, and nobody brought the event over it",
    "central_broker": "the central broker of one-to-one routing was down",
    "unknown": "the records do not show what the protocol was doing",
}
SEEN_FROM_OUTSIDE = (OUT_OF_RANGE, SUBSCRIBER_DOWN, "carrying")  # These need no record of the protocol's steps.
# The other reasons leave the cause to the phases of the pair's disruption.
CAUSE_OF_REASON = {
    "partitioned": OUT_OF_RANGE,
    SUBSCRIBER_DOWN: SUBSCRIBER_DOWN,
    "no_end_to_end_path": "carrying",
    "withheld": "return",
    "central_broker": "central_broker",
    **dict.fromkeys(("link_broke", "node_down"), "detection"),
    **dict.fromkeys(("tree_repair", "separate_trees"), "search"),
    **dict.fromkeys(("stale_route", "not_forwarded", "selfish", "corrupted", "rejected"), "routes"),
    **dict.fromkeys(("congestion", "overflow"), "congestion"),
    **dict.fromkeys(("radio", "weak_link"), "radio"),
}
# What the messages of a disruption did. Each purpose has the columns PURPOSE_messages and PURPOSE_bytes.
PURPOSES = {
    "control": "tested the old link, found and opened the new one, or moved a client's buffer",
    "reconciliation": "updated the routing tables",
    "backfill": "offered, requested or carried the missed events",
}

# Descriptions for runs without recorded radio links, where these reasons may only mean "out of range".
WITHOUT_RADIO = {
    "tree_repair": "the tree was split, and a fragment was looking for a new parent, perhaps with none in range",
    "separate_trees": "the two were in different trees, perhaps out of range of each other",
    "radio": "sent and not received, perhaps with no host in range",
}
# The detail of `partitioned` for an event that expired before the deadline.
NO_PATH_IN_LIFETIME = "no path within its lifetime"
# The reason and the detail of a pair that counts in no ratio.
MAYBE_DELIVERED = "unknown", "the subscriber's host may have delivered it, and lost the record in a power cut"


def is_decided() -> pc.Expression:
    """Return the filter for the outcomes that count in `ratio_all`."""
    import pyarrow.compute as pc  # slow to import

    may_have_arrived = pc.coalesce(pc.field("detail").cast("string"), "") == MAYBE_DELIVERED[1]
    return ~pc.field("local") & ~may_have_arrived


def reason_name(reason: str) -> str:
    """Return a reason or a cause in words."""
    return reason.replace("partitioned", OUT_OF_RANGE).replace("_", " ")


def withheld_by(hosts: Collection[int]) -> tuple[str, str]:
    """Return the reason and the detail of a loss at these selfish hosts."""
    return "selfish", f"selfish host{'s' * (len(hosts) > 1)} {', '.join(map(str, sorted(hosts)))} did not pass it on"
