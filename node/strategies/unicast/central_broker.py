"""The central broker: it holds all nodes' subscriptions, and sends each subscriber its own copy of an event.

It stores the events for `backfill_window`. They stand in for the queues of MQTT's persistent sessions: a node that was
forgotten gets those since its last renewal, and a roaming client those that it has missed. A restart loses everything.
"""

import math
from collections.abc import Mapping
from typing import NamedTuple

from roamcast.node.core.base.event_cache import EventCache
from roamcast.node.core.parts.part import Part
from roamcast.node.environment import Timer
from roamcast.node.filters import Filter
from roamcast.node.strategies.mesh.event import Event
from roamcast.node.strategies.mesh.subscribers import MAX_SUBSCRIBERS, Subscribers
from roamcast.node.strategies.unicast.packets import CentralSubscribe
from roamcast.node.strategies.unicast.sender import Sender
from roamcast.node.util.containers import BoundedDict
from roamcast.node.wire.events import untagged

SILENT_KEEPALIVES = 2  # After this many, a node is forgotten, so that no more routes to it are sought.


class CentralBrokerUsed(NamedTuple):
    """The record by which the analysis knows the central broker. One per incarnation, and none if only flows run."""

    epoch: int


class _Session(NamedTuple):
    """A node's latest `CentralSubscribe`."""

    epoch: int
    serial: int
    renewed_at: float  # s
    expiry: Timer


class CentralBroker:
    def __init__(self, part: Part, sender: Sender, subscribers: Subscribers, store: EventCache) -> None:
        self._part = part
        self._sender = sender
        self._subscribers = subscribers
        self._store = store
        self._sessions: BoundedDict[int, _Session] = BoundedDict(MAX_SUBSCRIBERS)
        self._is_used = False

    def _record_use(self) -> None:
        if not self._is_used:
            self._is_used = True
            self._part.record(CentralBrokerUsed(self._part.epoch))

    def distribute(self, event: Event, origin: int) -> None:
        """Send a new event to its subscribers, except the node that it came from."""
        self._record_use()
        if window := self._part.parameters.backfill_window:
            self._store.add(event.message, event.published_at, keep=window)
        for node in self._subscribers.matching(event):
            if node != origin:
                self._sender.send(node, event)

    def subscribe(self, message: CentralSubscribe) -> None:
        """Replace a node's filters, unless the message has been overtaken, and send what the node has missed."""
        self._record_use()
        node, _, epoch, serial, _ = message.address
        now = self._part.now()
        session = self._sessions.get(node)
        missed = {wanted: now - age / 1000 for wanted, age in message.missed.items()}
        if session is not None:
            if epoch == session.epoch and serial < session.serial:
                return
            if epoch == session.epoch and serial == session.serial:  # its acknowledgement was lost
                missed = {}
            session.expiry.cancel()
        lifetime = SILENT_KEEPALIVES * self._part.parameters.central_keepalive
        silent_since = -math.inf if session is None else session.renewed_at
        if message.is_renewal and now - silent_since >= lifetime:
            missed |= {wanted: min(silent_since, missed.get(wanted, now)) for wanted in message.filters}
        expiry = self._part.call_later(lifetime, lambda: self._forget(node))
        self._sessions.put(node, _Session(epoch, serial, now, expiry))
        self._subscribers.update(node, message.filters)
        if missed:
            self._resend(node, missed)

    def _forget(self, node: int) -> None:
        self._subscribers.remove(node)
        self._sender.forget(node)

    def _resend(self, node: int, since: Mapping[Filter, float]) -> None:
        """Send the stored events that match a filter, and have arrived since its time (s)."""
        for entry in self._store.added_since(min(since.values())):
            attributes = entry.event.attributes
            is_missed = any(entry.added_at >= since[wanted] and wanted.matches(attributes) for wanted in since)
            if is_missed:
                self._sender.send(node, Event(untagged(entry.event), entry.published_at))
