"""One run of the overlay.

cugola-frey-murphy-picco-dynamic-topology, section V. The overhead is the traffic from the first reconfiguration on. If
all dispatchers are in the stable core, reconfigurations cause all of it.
"""

import gc
import time
from collections.abc import Mapping, Sequence
from functools import partial
from itertools import count
from typing import Any

from roamcast.extensions.papers.experiments.overlay import scripted_tree
from roamcast.extensions.papers.experiments.overlay.dispatcher import Dispatcher, routing_class
from roamcast.extensions.papers.experiments.overlay.events import CLIENT, Text, draw, pattern, useful
from roamcast.extensions.papers.experiments.overlay.graph import Graph
from roamcast.extensions.papers.experiments.overlay.network import Network
from roamcast.extensions.papers.experiments.overlay.parameters import BIN, RECOVERY, Parameters
from roamcast.extensions.papers.experiments.overlay.schedule import (
    Reconfiguration,
    Script,
    Subscription,
    stream,
    write,
)
from roamcast.node import wire
from roamcast.node.config import NodeConfig
from roamcast.node.types import LinkId

_NONE: frozenset[bytes] = frozenset()
type Counts = Mapping[str, Sequence[float]]  # message type -> (messages, patterns or bits)
WAIT = 0.5  # s that a dispatcher waits for a reply, which may be lost when reconfigurations overlap


def run(parameters: Parameters) -> dict[str, Any]:
    """Simulate a run and return its counts as JSON values. Raises network.Storm."""
    began = time.process_time()
    collecting = gc.isenabled()
    gc.disable()  # messages form no cycles, and scanning millions of them is slow
    try:
        return Run(parameters, write(parameters)).result(began)
    finally:
        if collecting:
            gc.collect(0)  # all objects of the run are still in the youngest generation
            gc.enable()


class Run:
    def __init__(self, parameters: Parameters, script: Script) -> None:
        self.parameters = parameters
        self.script = script
        self.network = Network(
            parameters.bandwidth,
            parameters.pattern_bits,
            parameters.event_bits,
            parameters.control_bits,
            parameters.number_bits,
            parameters.loss,
            stream(parameters, "losses of recovery"),
        )
        self.records: dict[str, int] = {}
        self.dispatchers: list[Dispatcher] = []
        self.texts: list[Text] = []
        self._rids: dict[Reconfiguration, LinkId] = {}  # of those under way
        self._core = sum(1 << node for node in script.core)
        self._wanted: dict[bytes, int] = {}  # filter -> bits of the core's subscribers
        config = NodeConfig(
            preset="published",
            reconcile=parameters.protocol,
            strategy=parameters.strategy,
            flush=parameters.flush,
            activate_wait=WAIT,
            path_wait=WAIT,
            unsubscription_timer=parameters.unsubscription_timer,
            subscription_timer=parameters.subscription_timer,
            retransmission=not parameters.loss,
            **{key: getattr(parameters, key) for key in RECOVERY},
        )
        selected = routing_class(parameters)
        for node in range(parameters.dispatchers):
            rng = stream(parameters, "node", node)
            self.dispatchers.append(
                Dispatcher(node, config, self.network, self.records, self.dispatchers, rng, selected)
            )
        for dispatcher in self.dispatchers:
            dispatcher.core.start()
        self.tree = scripted_tree.Script(parameters.dispatchers, self._notice)
        for a, b in script.edges:
            self.tree.join(a, b)
        self._schedule()

    def _schedule(self) -> None:
        call_at = self.network.call_at
        for number, change in enumerate(self.script.reconfigurations):
            self.network.involved[number] = {*change.lost, *change.path[change.turn : change.turn + 2]}
            call_at(change.at, partial(self._break, change), number)
            call_at(change.replaced, partial(self._replace, change), number)
        for subscription in self.script.subscriptions:
            call_at(subscription.at, partial(self._subscribe, subscription), -1)
        if self.parameters.publish:
            for node in range(self.parameters.dispatchers):
                self._publisher(node)

    def _notice(self, node: int, notice: str, arguments: tuple[Any, ...]) -> None:
        """Pass a tree notification to a dispatcher. Both ends of a link open or close at the same instant."""
        link = arguments[0]
        if notice == "gained" and link not in self.dispatchers[node].ends:
            for sender, receiver in (link[:2], link[1::-1]):
                self.dispatchers[sender].ends[link] = self.network.connect(
                    link, sender, receiver, self.dispatchers[receiver].core.link_handlers
                )
        elif notice == "lost":
            for end in link[:2]:
                gone = self.dispatchers[end].ends.pop(link, None)
                if gone is not None:
                    gone.open = False
        getattr(self.dispatchers[node].core, notice)(*arguments)

    def _break(self, change: Reconfiguration) -> None:
        low, high = change.lost
        self._rids[change] = self.tree.neighbors[low][high]
        self.tree.cut(self._rids[change])

    def _replace(self, change: Reconfiguration) -> None:
        path = change.path
        turn = change.turn
        self.tree.replace(self._rids.pop(change), (path[0], path[turn]), (path[-1], path[turn + 1]))

    def _subscribe(self, change: Subscription) -> None:
        dispatcher = self.dispatchers[change.node]
        wanted = pattern(change.pattern)
        bit = 1 << change.node & self._core
        if change.wanted:
            dispatcher.since[wanted.hash] = change.at
            dispatcher.routing.subscribe(CLIENT, wanted)
            self._wanted[wanted.hash] = self._wanted.get(wanted.hash, 0) | bit
        else:
            del dispatcher.since[wanted.hash]
            dispatcher.routing.unsubscribe(CLIENT, wanted.hash)

    def _publisher(self, node: int) -> None:
        parameters = self.parameters
        rng = stream(self.parameters, "events", node)
        salts = stream(parameters, "losses", node)
        network = self.network
        routing = self.dispatchers[node].routing
        sequence = count(1)

        def publish() -> None:
            text = draw(network.time, node, parameters.letters, parameters.available, rng, salts.getrandbits(64))
            self.texts.append(text)
            for key in text.patterns:
                text.wanted |= self._wanted.get(key, 0)
            text.wanted &= ~(1 << node)
            text.trail = []
            routing.publish(wire.Event(node, 1, next(sequence), network.time, 0, text, b""))
            again = network.time + rng.expovariate(parameters.publish)
            if again < parameters.duration:
                network.call_at(again, publish, -1)

        network.call_at(rng.expovariate(parameters.publish), publish, -1)

    def result(self, began: float) -> dict[str, Any]:
        network = self.network
        parameters = self.parameters
        bins = round(parameters.duration / BIN)
        start = round(parameters.first / BIN)
        before = recovery = {}
        messages = []
        events = []
        for number in range(bins):
            if number == start:
                before, recovery = (
                    {name: list(counts) for name, counts in sent.items()} for sent in (network.sent, network.recovery)
                )
            previous = network.messages, network.events
            network.run(parameters.duration if number + 1 == bins else (number + 1) * BIN)
            messages.append(network.messages - previous[0])
            events.append(network.events - previous[1])
        link_messages = network.messages
        network.run(parameters.duration + BIN)  # events that are under way arrive
        return {
            "parameters": parameters.as_dict(),
            "reconfigurations": len(self.script.reconfigurations),
            "sent": since(before, network.sent, "patterns"),
            "recovery": since(recovery, network.recovery, "bits"),
            "late": quantiles(network.late),
            "bin": BIN,
            "messages": messages,
            "events": events,
            **self._delivery(bins),
            "distances": self._distances(),
            "involved": [len(found) for found in network.involved.values()],
            "path": [len(change.path) for change in self.script.reconfigurations],
            "records": dict(sorted(self.records.items())),
            "wrong": self.wrong(),
            "link_messages": link_messages,
            "actions": network.order,
            "cpu": round(time.process_time() - began, 3),
        }

    def _delivery(self, bins: int) -> dict[str, list[int]]:
        """Return counts per bin of publication time.

        `due`, `made` and `recovered` count deliveries to the core, other than to the publisher. `misrouted` counts
        messages.
        """
        published, receivers, due, made, recovered, misrouted = ([0] * bins for _ in range(6))
        for text in self.texts:
            number = min(int(text.at / BIN + 1e-9), bins - 1)
            published[number] += 1
            receivers[number] += text.got.bit_count()
            due[number] += text.wanted.bit_count()
            made[number] += (text.wanted & text.got).bit_count()
            recovered[number] += (text.wanted & text.recovered).bit_count()
            misrouted[number] += len(text.trail) - useful(text, self.network.ends)
        return {
            "published": published,
            "receivers": receivers,
            "due": due,
            "made": made,
            "recovered": recovered,
            "misrouted": misrouted,
        }

    def _distances(self) -> list[int]:
        """Return the expected deliveries by hop count, for the events published from `first` to `last`.

        Only a static, lossy tree has them. They give the analytical delivery ratio.
        """
        parameters = self.parameters
        found: list[int] = []
        if self.script.reconfigurations or not parameters.loss:
            return found
        graph = Graph(parameters.dispatchers, parameters.degree, self.script.edges)
        far: dict[int, list[int]] = {}
        for text in self.texts:
            if not parameters.first <= text.at < parameters.last:
                continue
            if text.source not in far:
                far[text.source] = graph.distances(text.source)
            for node, distance in enumerate(far[text.source]):
                if text.wanted >> node & 1:
                    found += [0] * (distance + 1 - len(found))
                    found[distance] += 1
        return found

    def wrong(self) -> int:
        """Count the table entries that differ from those computed from scratch. Pending timers may leave some."""
        if self.parameters.strategy != "subscription":
            return 0
        count = 0
        tables = [dispatcher.table for dispatcher in self.dispatchers]
        all_of = [{key for key, _ in table} for table in tables]
        sole = [table.sole() for table in tables]
        for link in self.tree.links:
            for here, there in (link[:2], link[1::-1]):
                due = all_of[there] - sole[there].get(link, _NONE)
                count += len(due ^ tables[here].filters_of(link).keys())
        return count


def since(before: Counts, now: Counts, second: str) -> dict[str, dict[str, float]]:
    """Return the growth of both counters per message type. `second` names the second counter."""
    found = {}
    for name, (messages, amount) in sorted(now.items()):
        earlier = before.get(name, (0, 0))
        if messages > earlier[0]:
            found[name] = {"messages": messages - earlier[0], second: amount - earlier[1]}
    return found


def quantiles(values: list[float]) -> list[float]:
    """Return the median, 95th percentile and maximum, or [] without values."""
    ordered = sorted(values)
    return [round(ordered[round(share * (len(ordered) - 1))], 4) for share in (0.5, 0.95, 1.0)] if ordered else []
