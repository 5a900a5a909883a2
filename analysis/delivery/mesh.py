"""Tells transmission failures from routing decisions, for the strategies without a tree.

A subscriber's *region* holds the hosts that never got the event, and that could have passed it to the subscriber at the
time of publication. A failed transmission matters only if it went into that region.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Set
from typing import TYPE_CHECKING

from roamcast.analysis.delivery.reasons import withheld_by

if TYPE_CHECKING:
    from roamcast.analysis.delivery.event import PublishedEvent
    from roamcast.analysis.delivery.state import NetworkState


class MeshTrace:
    """The transmissions of one event. `holders` are the hosts that had it, and `selfish` those that withheld it."""

    def __init__(self, state: NetworkState, event: PublishedEvent, holders: Set[int], selfish: Set[int]) -> None:
        self._state = state
        self._holders = holders
        self._selfish = selfish
        deadline = event.published + state.config.deadline
        self._sent = sorted((row for row in event.records("event_sent") if row[0] <= deadline), key=lambda row: row[:2])
        devices = state.attachments.devices if state.attachments else ()
        self._hears: defaultdict[int, set[int]] = defaultdict(set)  # by receiver
        for sender, receiver in state.radio.links_at(event.published):
            if sender not in devices:
                self._hears[receiver].add(sender)

    def cause(self, broker: int) -> tuple[str, str]:
        """Return the reason why a broker never got the event, and the detail."""
        if cause := self._failure({broker}, "the subscriber's host"):
            return cause
        if self._selfish:
            region = self._region(broker)
            beside = {sender for host in region for sender in self._hears[host]} & self._selfish
            if beside or not self._state.config.radio_known:
                return self._failure(region, "a host on the way") or withheld_by(beside or self._selfish)
        if self._sent and not self._state.config.radio_known:
            if self._holders <= {sender for _, sender, recipient in self._sent if recipient is None}:
                return "radio", "every host that had the event broadcast it"
            return "unknown", "without the radio's links, a lost frame looks like the strategy's decision"
        if not self._hears[broker].isdisjoint(self._holders):
            return "not_forwarded", "a host in range had the event, and did not send it to the subscriber"
        stopped = "not_forwarded", "no host sent it towards the subscriber"
        return self._failure(self._region(broker), "a host on the way") or stopped

    def _region(self, broker: int) -> set[int]:
        region = {broker}
        frontier = {broker}
        while frontier := {sender for host in frontier for sender in self._hears[host]} - region - self._holders:
            region |= frontier
        return region

    def _failure(self, hosts: Set[int], description: str) -> tuple[str, str] | None:
        """Explain the first transmission to one of these hosts, none of which received it."""
        state = self._state
        for t, sender, recipient in self._sent:
            if recipient is None:
                if any(sender in self._hears[host] and state.radio.has_link(sender, host, t) for host in hosts):
                    return "radio", f"broadcast in range of {description}, and not received"
            elif recipient in hosts:
                if not state.uptime.was_up(recipient, t, t):
                    return "node_down", f"sent to {description}, which was down"
                if state.config.radio_known and not state.radio.has_link(sender, recipient, t):
                    return "link_broke", f"sent to {description}, which had moved out of range"
                return "radio", f"sent to {description}, and not received"
        return None
