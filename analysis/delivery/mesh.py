"""Tells transmission failures from routing decisions, under mesh routing.

A subscriber's *region* holds the hosts that never got the event, and that could have passed it to the subscriber at the
time of publication. A failed transmission matters only if it went into that region.
"""

from collections import defaultdict
from collections.abc import Iterable, Set

from roamcast.analysis.definitions.reasons import withheld_by
from roamcast.analysis.delivery.event import PublishedEvent
from roamcast.analysis.delivery.state import NetworkState

MIN_AIRTIME = 1e-6  # s; the resolution of records. A fault in the instant of sending still hits the frame.
type FailedHop = tuple[int | None, int | None]  # the columns `near` and `far` of the outcomes
type Finding = tuple[tuple[str, str], FailedHop]  # `reason` and `detail`, and the hop
NO_HOP: FailedHop = None, None


class MeshTrace:
    """The transmissions of one event. `holders` are the hosts that had it, and `selfish` those that withheld it."""

    def __init__(self, state: NetworkState, event: PublishedEvent, holders: Set[int], selfish: Set[int]) -> None:
        self._state = state
        self._holders = holders
        self._selfish = selfish
        deadline = state.config.due(event.published)
        self._unrecorded = state.unknown_periods.hosts(event.published, deadline)
        in_time = [record for record in event.records("event_sent") if record.t <= deadline]
        self._sent = sorted(in_time, key=lambda record: (record.t, record.node))
        self._hears: defaultdict[int, set[int]] = defaultdict(set)  # by receiver
        for sender, receiver in state.radio.links_at(event.published):
            if sender not in state.roaming_clients:
                self._hears[receiver].add(sender)

    def cause(self, broker: int) -> Finding:
        """Return the reason why a broker never got the event and the detail, and the hop at which the event ended."""
        if finding := self._failure([broker], "the subscriber's host"):
            return finding
        region = self._region(broker)
        if self._unrecorded and (not self._state.config.radio_known or not self._unrecorded.isdisjoint(region)):
            return ("unknown", "records of a host on its way are missing"), NO_HOP
        if self._selfish:
            beside = self._heard_by(region) & self._selfish
            if beside or not self._state.config.radio_known:
                withheld = withheld_by(beside or self._selfish), self._nearest_hop(beside, region)
                return self._failure(region, "a host on the way") or withheld
        if self._sent and not self._state.config.radio_known:
            if self._holders <= {record.node for record in self._sent if record.recipient is None}:
                return ("radio", "every host that had the event broadcast it"), NO_HOP
            return ("unknown", "without the radio's links, a lost frame looks like the strategy's decision"), NO_HOP
        nearest = self._nearest_hop(self._holders, region)
        failure = self._failure(region, "a host on the way")
        if failure and (nearest[1] != broker or self._followed_one_route()):
            return failure
        if dead_end := self._dead_end():
            return dead_end
        near, far = nearest
        if near is not None and far is not None and far not in self._hears[near]:
            detail = "the next host was in range, but the link is one-way, so its replies could not come back"
            return ("not_forwarded", detail), nearest
        if nearest[1] == broker:
            return ("not_forwarded", "a host in range had the event, and did not send it to the subscriber"), nearest
        return ("not_forwarded", "no host sent it towards the subscriber"), nearest

    def _dead_end(self) -> Finding | None:
        """Explain a route that ended at a host which was down or out of range, and which is thus in no region."""
        strays = {recipient for _, _, recipient in self._sent if recipient is not None} - self._holders
        finding = self._failure(sorted(strays), "a host on its route", broadcasts=False)
        if finding is None:
            return None
        (reason, _), _ = finding
        return None if reason == "radio" else finding

    def _followed_one_route(self) -> bool:
        """Return whether each sender had one recipient. Such a route may pass the subscriber before it turns back."""
        hops = {(record.node, record.recipient) for record in self._sent}
        return len(hops) == len({sender for sender, recipient in hops if recipient is not None})

    def _region(self, broker: int) -> list[int]:
        """Return the hosts of the broker's region, the nearest first."""
        region = []
        frontier = {broker}
        while frontier:
            region += sorted(frontier)
            frontier = self._heard_by(frontier).difference(region, self._holders)
        return region

    def _heard_by(self, hosts: Iterable[int]) -> set[int]:
        senders = set()
        for host in hosts:
            senders |= self._hears[host]
        return senders

    def _nearest_hop(self, holders: Set[int], region: list[int]) -> FailedHop:
        """Return the link from one of these holders into the region that ends nearest to the subscriber."""
        for far in region:
            if senders := self._hears[far] & holders:
                return min(senders), far
        return NO_HOP

    def _failure(self, hosts: list[int], description: str, broadcasts: bool = True) -> Finding | None:
        """Explain the first transmission to one of these hosts, none of which received it."""
        state = self._state
        for t, sender, recipient in self._sent:
            if recipient is None and broadcasts:
                for host in hosts:
                    if sender in self._hears[host] and state.radio.has_link(sender, host, t):
                        return ("radio", f"broadcast in range of {description}, and not received"), (sender, host)
            elif recipient is not None and recipient in hosts:
                hop = sender, recipient
                if not state.uptime.was_up(recipient, t, t + MIN_AIRTIME):
                    return ("node_down", f"sent to {description}, which was down"), hop
                if state.config.radio_known and not state.radio.has_link(sender, recipient, t + MIN_AIRTIME):
                    return ("link_broke", f"sent to {description}, which had moved out of range"), hop
                return ("radio", f"sent to {description}, and not received"), hop
        return None
