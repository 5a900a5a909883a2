"""PRoPHET (RFC 6693) for publish-subscribe: an event's destinations are the nodes with a matching filter.

Nodes that meet exchange their delivery predictabilities, offer each other the events that the other is more likely to
deliver (GRTR, section 3.6), and request those that they lack. Filters spread with the predictabilities.
"""

from typing import NamedTuple

from roamcast.node.strategies.strategy import EventId, Filter, MeshStrategy

MAX_DESTINATIONS = 256
MAX_OFFERED = 32  # events in one message


class Destination(NamedTuple):
    predictability: float
    filters: list[Filter]
    age: float  # s since the destination itself sent these filters


class Rib(NamedTuple):
    """The routing information base, by node."""

    destinations: dict[int, Destination]
    wants_reply: bool


class Offer(NamedTuple):
    events: list[EventId]


class Response(NamedTuple):
    events: list[EventId]


class Prophet(MeshStrategy):
    messages = (Rib, Offer, Response)

    def on_start(self):
        self.predictability = {}  # P(self, destination)
        self.met_at = {}  # by destination
        self.filters_at = {}  # by destination
        self.peers = {}  # the predictabilities of each neighbor
        self.aged_at = self.now()
        self.call_every(self.parameters.exchange_interval, self.exchange)

    def on_neighbor_up(self, neighbor):
        self.send(neighbor, self.rib(wants_reply=True))

    def on_neighbor_down(self, neighbor):
        self.peers.pop(neighbor, None)

    def on_subscriptions_changed(self):
        self.exchange()

    def exchange(self):
        """Repeat the exchange during long contacts. This also makes up for lost messages."""
        for neighbor in self.neighbors:
            self.send(neighbor, self.rib(wants_reply=False))

    def rib(self, wants_reply):
        self.age()
        destinations = {
            node: Destination(value, self.subscribers[node], self.now() - self.filters_at[node])
            for node, value in self.predictability.items()
            if node in self.subscribers
        }
        return Rib(destinations | {self.node: Destination(1.0, self.subscriptions, 0.0)}, wants_reply)

    def on_event(self, event, sender, header):
        if self.store_event(event, self.parameters.lifetime):
            self.age()
            for neighbor in self.peers:
                if neighbor != sender:
                    self.offer(neighbor, [event])

    def on_message(self, sender, message):
        if sender not in self.neighbors:
            return
        match message:
            case Rib(destinations, wants_reply):
                if wants_reply:
                    self.send(sender, self.rib(wants_reply=False))
                self.update(sender, destinations)
                self.offer(sender, self.stored_events())
            case Offer(ids):
                if wanted := [event_id for event_id in ids if not self.has_seen(event_id)]:
                    self.send(sender, Response(wanted))
            case Response(ids):
                for event in filter(None, map(self.stored_event, ids[:MAX_OFFERED])):
                    self.send_event(sender, event)

    def offer(self, neighbor, events):
        """GRTR: offer an event if the neighbor is more likely to meet one of its destinations."""
        better = {node for node, value in self.peers[neighbor].items() if value > self.predictability.get(node, 0.0)}
        ids = [
            event.id for event in events if better.intersection(self.subscribers.matching(event)) - {event.id.source}
        ]
        self.random.shuffle(ids)  # a short contact should not always favor the oldest events
        for start in range(0, len(ids), MAX_OFFERED):
            self.send(neighbor, Offer(ids[start : start + MAX_OFFERED]))

    def encounter(self, neighbor):
        """Equation 1. Encounters in quick succession count for less."""
        settings = self.parameters
        old = self.predictability.get(neighbor, 0.0)
        if old < settings.p_first_threshold:
            self.predictability[neighbor] = settings.p_encounter_first
        else:
            interval = self.now() - self.met_at.get(neighbor, float("-inf"))
            p_encounter = settings.p_encounter_max * min(interval / settings.i_typ, 1.0)
            self.predictability[neighbor] = old + (1 - settings.delta - old) * p_encounter
        self.met_at[neighbor] = self.now()

    def age(self):
        """Equation 2."""
        factor = self.parameters.gamma ** ((self.now() - self.aged_at) / self.parameters.time_unit)
        self.predictability = {node: value * factor for node, value in self.predictability.items()}
        self.aged_at = self.now()

    def transitivity(self, neighbor):
        """Equation 3."""
        for node, value in self.peers[neighbor].items():
            indirect = self.predictability[neighbor] * value * self.parameters.beta
            self.predictability[node] = max(self.predictability.get(node, 0.0), indirect)

    def update(self, neighbor, destinations):
        """Process a neighbor's RIB. Its types are checked already, but its values and its length are not."""
        self.peers[neighbor] = {}
        for node, (value, filters, age) in list(destinations.items())[: MAX_DESTINATIONS + 1]:
            if node != self.node and 0 <= value <= 1 and age >= 0:
                self.peers[neighbor][node] = value
                if self.now() - age >= self.filters_at.get(node, float("-inf")):
                    self.filters_at[node] = self.now() - age
                    self.subscribers.update(node, filters)
        self.age()
        self.encounter(neighbor)
        self.transitivity(neighbor)
        self.prune()

    def prune(self):
        """Forget the least likely destinations, so that memory is bounded."""
        for rank, node in enumerate(sorted(self.predictability, key=self.predictability.get, reverse=True)):
            if rank >= MAX_DESTINATIONS or self.predictability[node] < self.parameters.p_first_threshold:
                self.subscribers.remove(node)
                for table in (self.predictability, self.met_at, self.filters_at):
                    table.pop(node, None)


PARAMETERS = {
    "p_encounter_max": {"default": 0.7, "range": [0, 1], "doc": "weight of an encounter"},
    "p_encounter_first": {"default": 0.5, "range": [0, 0.99], "doc": "predictability after the first encounter"},
    "p_first_threshold": {"default": 0.1, "range": [0, 1], "doc": "lower predictabilities are forgotten"},
    "beta": {"default": 0.9, "range": [0, 1], "doc": "weight of transitivity"},
    "gamma": {"default": 0.999, "range": [0, 1], "doc": "aging per time unit"},
    "delta": {"default": 0.01, "range": [0.001, 1], "doc": "predictabilities stay below 1 - delta"},
    "time_unit": {"default": 1.0, "range": [0.001, 86400], "unit": "s"},
    "i_typ": {"default": 60.0, "range": [0.001, 1e6], "unit": "s", "doc": "typical time between encounters"},
    "exchange_interval": {"default": 10.0, "range": [0.1, 3600], "unit": "s"},
    "lifetime": {"default": 300.0, "range": [0.1, 1e6], "unit": "s", "doc": "of an event that has none"},
}
PARTS = {"strategy": {"prophet": {"part": Prophet, "doc": "PRoPHET (RFC 6693)", "parameters": PARAMETERS}}}
