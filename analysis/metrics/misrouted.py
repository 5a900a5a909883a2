"""Events that went where nobody wanted them: the messages that the papers call misrouted.

cugola-frey-murphy-picco-dynamic-topology, section V-C.1: a message of an event is misrouted when neither the
broker that gets it nor any behind it has a client that wants the event. Here a broker wants what it delivered, and
what it took in for a client that roams, which is its client until its session is over: the event may have come to
the client by another broker, which fetched it, or not at all. A message that was lost on its link is not known to be
misrouted, nor are those that led to it. The same holds for one to a node without records.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable
from functools import lru_cache

from roamcast.analysis.delivery.event import Event
from roamcast.analysis.network.attachments import Attached

Step = tuple[int, str | None, str]  # host, link, end: see count
_ARRIVED = ("came", "again")


def messages(
    event: Event,
    attached: Attached | None = None,
    sessions: Attached | None = None,
    wanting: Iterable[int] = (),
    unseen: Collection[int] = (),
) -> tuple[int, int]:
    """(messages, misrouted ones) of an event over tree links in the whole run, retransmissions not counted.

    `attached` and `sessions` are given where clients roam: what comes to a client was wanted by its broker, and by
    those that held its subscriptions meanwhile. `wanting`: the hosts that asked for the event when it was published.
    `unseen`: the nodes without records.
    """
    ways: list[Step] = [(near, link, "sent") for _, near, _, to in event.of("forwarded") for link in to]
    ways += [(near, link, "came") for _, near, link, to in event.of("forwarded") if to]
    ways += [(near, link, "lost") for _, near, link, _ in event.of("event_dropped")]
    ways += [(far, link, "again") for _, far, link in event.of("duplicate")]
    ways += [(node, None, "wanted") for near, link, _ in ways if link and (node := _far(link, near)) in unseen]
    if attached is None or sessions is None:
        ways += [(node, None, "wanted") for _, node, *_ in event.of("delivered")]
        return count(event.namesake, ways)
    for t, node, _, _, _, published in event.of("delivered"):
        brokers = attached.brokers([node], t) or [node]
        # brokers that it reached for a client that had it by another
        brokers += [one.broker for one in sessions.of(node) if one.up <= t and one.down >= published]
        ways += [(broker, None, "wanted") for broker in brokers]
    ways += [(broker, None, "wanted") for _, broker, _, _ in event.of("buffer_dropped")]  # for one that never had it
    if event.at is not None:  # no record names what a broker still holds when it crashes or the run ends
        ways += [(broker, None, "wanted") for broker in sessions.brokers([*wanting, *unseen], event.at)]
    return count(event.namesake, ways)


def count(source: int, ways: list[Step]) -> tuple[int, int]:
    """(messages, misrouted ones) of one event that `source` published, from (host, link, end).

    end is `sent` or `lost` over the link, or `came` over it and went on, or came `again` over it as a duplicate, or
    `wanted` at the host. Only the message that first brought the event to a host can be of use; with replay, that is
    often not the one on the shortest way.
    """
    sent = {(near, link) for near, link, end in ways if end == "sent" and link is not None}
    told = set(ways)
    went_on, again = (
        {(near, link) for near, link in sent if (_far(link, near), link, end) in told} for end in _ARRIVED
    )
    # A sender also gives up what has arrived, if the acknowledgement is missing or may be forged.
    lost = {(near, link) for near, link in sent - went_on - again if (near, link, "lost") in told}
    # host -> the message that brought the event there; the better the evidence, the later it is entered
    came = {
        _far(link, near): (near, link) for some in (lost, sent - lost - again, went_on) for near, link in sorted(some)
    }
    came.pop(source, None)
    useful = set(lost)
    for host in [host for host, _, end in ways if end == "wanted"] + [near for near, _ in lost]:
        while (message := came.get(host)) is not None and message not in useful:
            useful.add(message)
            host = message[0]
    return len(sent), len(sent - useful)


@lru_cache(maxsize=4096)  # events that are close in time take the same links
def _far(link: str, near: int) -> int:
    """The other end of a link, written `low-high.nonce`."""
    low, high = map(int, link.partition(".")[0].split("-"))
    return high if near == low else low
