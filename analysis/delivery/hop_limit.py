"""The hosts at which an event with a hop limit is expected."""

from roamcast.analysis.delivery.event import PublishedEvent
from roamcast.analysis.delivery.state import NetworkState


def hosts_within_limit(state: NetworkState, event: PublishedEvent) -> set[int] | None:
    """Return the hosts within the event's hop limit, including its publisher, or None if it has no limit.

    A hop is a radio link between two brokers that carries at least half of the broadcasts. A weaker link would make a
    host a neighbor although it hears little. A roaming client counts as being at its broker.
    """
    if event.max_hops is None:
        return None
    at = event.published
    hosts = {event.source}
    origin = _broker_of(state, event.source, at)
    if origin is None:
        return hosts
    radio = state.radio if state.strong_radio is None else state.strong_radio
    arrivals = radio.earliest_arrivals(origin, at, at, state.roaming_clients)
    is_near = (arrivals.time == at) & (arrivals.hops <= event.max_hops)
    brokers = set(is_near.nonzero()[0].tolist()) - state.roaming_clients
    roaming_clients = {client for client in state.roaming_clients if _broker_of(state, client, at) in brokers}
    return hosts | brokers | roaming_clients


def _broker_of(state: NetworkState, host: int, at: float) -> int | None:
    """Return the host itself, or for a roaming client the broker to which it was attached at `at` (s), if any."""
    if state.attachments is None or host not in state.roaming_clients:
        return host
    attachments = state.attachments.during(host, at, at)
    return attachments[-1].broker if attachments else None
