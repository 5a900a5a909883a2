"""The base class of all parts: parameters, timers, random numbers, neighbors, positions, messages and statistics."""

import json
import math
import sys
from collections.abc import Callable, Iterable, Mapping, Sequence, Set
from dataclasses import dataclass
from functools import partial
from random import Random
from types import SimpleNamespace
from typing import Any, ClassVar, NamedTuple, Protocol

from roamcast.node import wire
from roamcast.node.config import settings_of
from roamcast.node.core.base.interfaces import LocalNode, Neighborhood
from roamcast.node.core.parts import declarations, message_codec
from roamcast.node.environment import Timer
from roamcast.node.schema.plugins import PluginError
from roamcast.node.types import BatteryStatus, NodeId, SendFailure
from roamcast.node.util.containers import BoundedDict
from roamcast.node.util.timers import PeriodicTimer

MAX_OPEN_PHASES = 1024  # of one part; a broker may begin one for any id that a datagram claims


class Transport(Protocol):
    """Sends to radio neighbors; see link/unicast/one_hop.py."""

    def broadcast(self, message: wire.Message) -> bool: ...
    def broadcast_once(self, message: wire.Message) -> bool: ...
    def send(
        self, node: NodeId, message: wire.Message, retransmit: bool, on_failure: Callable[[SendFailure], None] | None
    ) -> bool: ...


class QueueStatus(NamedTuple):
    """What a host has yet to send."""

    messages: int  # that wait in the node for their turn on a link; the fragments of a long unicast count singly
    frames: int | None  # in the radio's queue, with the one being sent; None outside Roamcast's radio model


@dataclass(kw_only=True)
class NodeServices:
    """What a node shares among its parts."""

    endpoint: LocalNode
    neighbors: Neighborhood
    transport: Transport | None = None  # in a world with a radio
    last_signal: Callable[[NodeId], float | None] = lambda node: None  # dBm
    position: tuple[float, float] | None = None  # m
    load: Callable[[], float | None] = lambda: None
    waiting: Callable[[], int] = lambda: 0  # see `QueueStatus.messages`
    send_distant: Callable[[NodeId, wire.StrategyControl, Callable[[SendFailure], None] | None], None] | None = None


def _require_function(service: str, action: object) -> None:
    """Raise PluginError at the line that called the service."""
    if not callable(action):
        caller = sys._getframe(2)
        raise PluginError(
            f"{caller.f_code.co_filename}:{caller.f_lineno}: {service} needs a function to run later, but found "
            f"{action!r}; write `lambda: ...` around the call"
        )


def _plain(value: Any) -> Any:
    """Return a record's value in the types of JSON, which has no infinity."""
    if isinstance(value, Mapping):
        return {str(key): _plain(item) for key, item in value.items()}
    if isinstance(value, Set):
        return _plain(sorted(value))
    if isinstance(value, list | tuple):
        return [_plain(item) for item in value]
    if hasattr(value, "tolist"):  # of NumPy
        return _plain(value.tolist())
    if isinstance(value, float):
        return value if math.isfinite(value) else None
    return value if value is None or isinstance(value, int) else str(value)


class Part:
    """The services of every part, whatever its kind.

    The node calls the `on_` methods, one at a time. They must not block.

    Attributes:
        messages: The NamedTuple classes of the part's own messages. Set this and the next four in the class body.
        records: Those of its own records; see `record`.
        counters: The names of its own counters; see `count`.
        phases: The names of its own phases; see `begin_phase`.
        uses: Which of "neighbors", "position", "locations" and "signal" the part reads. A node provides only those,
            and sends beacons only for "neighbors". A tree implies "neighbors", and so does defining `on_neighbor_up`,
            `on_neighbor_down` or `on_beacon`.
        node: This node's id.
        epoch: A number that changes when this node restarts.
        parameters: The plug-in's own parameters and the keys of `[node]`, as attributes.
        random: A `random.Random`, seeded from the run's seed and this node.
    """

    messages: ClassVar[Sequence[Any]] = ()
    records: ClassVar[Sequence[Any]] = ()
    counters: ClassVar[Sequence[str]] = ()
    phases: ClassVar[Sequence[str]] = ()
    uses: ClassVar[Sequence[str]] = ()
    _offered_services: ClassVar[Sequence[str]] = ("neighbors", "position", "locations", "signal")  # for `uses`

    # ---- callbacks
    def on_start(self) -> None:
        """Called first, and once. Create the part's state and timers here."""

    def on_neighbor_up(self, neighbor: int) -> None:
        """Called when a two-way radio link has come up. The neighbor may notice the link a beacon later."""

    def on_neighbor_down(self, neighbor: int) -> None:
        """Called when a neighbor has fallen silent, no longer hears this node, or has restarted."""

    def on_position_changed(self) -> None:
        """Called after each fix of `position`. Needs "position" in `uses`."""

    def on_beacon(self) -> Iterable[Any]:
        """Return or yield messages to broadcast every `hello_interval`, with the beacon if one is due."""
        return ()

    def on_message(self, sender: int, message: Any) -> None:
        """Called for each received instance of `messages`. `sender` is where it began, and need not be a neighbor."""

    # ---- services
    def now(self) -> float:
        """Return this node's time (s). The clocks of different nodes are not synchronized."""
        return self.__env.now()

    def call_later(self, delay: float, action: Callable[[], None]) -> Timer:
        """Run `action` once after `delay` seconds, unless the returned timer's `cancel()` is called first."""
        _require_function("call_later", action)
        return self.__env.call_later(max(delay, 0.0), action)

    def call_every(self, period: float, action: Callable[[], None]) -> None:
        """Run `action` every `period` seconds, starting at a random phase. Raises ValueError unless `period` > 0."""
        _require_function("call_every", action)
        if period <= 0:
            raise ValueError(f"found a period of {period}, expected a positive one")
        PeriodicTimer(self.__env, period, action).set(self.random.random())

    @property
    def neighbors(self) -> list[int]:
        """The ids of the two-way radio neighbors, sorted. Needs "neighbors" in `uses`."""
        self.__require("neighbors")
        return sorted(self.__node.neighbors.two_way)

    @property
    def position(self) -> tuple[float, float] | None:
        """This node's x and y (m), or None before its first fix. Needs "position" in `uses`."""
        self.__require("position")
        return self.__node.position

    def position_of(self, node: int) -> tuple[float, float] | None:
        """Return any host's present x and y (m), from an ideal location service. Needs "locations" in `uses`.

        The result is None for a host that is absent from the movement, with a contact trace, and on real roaming
        clients.
        """
        self.__require("locations")
        return self.__env.locate(int(node))

    def channel_load(self) -> float | None:
        """Return the share of the time in which this node and its neighbors send. Needs "neighbors" in `uses`.

        Each node estimates its own share over about 2 s, and reports it in its beacons. The channel is full at about
        0.75. The result is None with `tree = "fixed"`, where nodes share no channel.
        """
        self.__require("neighbors")
        return self.__node.load()

    def battery_status(self) -> BatteryStatus | None:
        """Return the energy left in this host's battery, or None if the scenario gives it none, and on a real host.

        In the worlds that run in real time, the reading is up to 20 ms old.
        """
        return self.__env.battery()

    def queue_status(self) -> QueueStatus:
        """Return the lengths of this host's send queues, which all its protocols share.

        In the worlds that run in real time, `frames` is up to 20 ms old.
        """
        return QueueStatus(self.__node.waiting(), self.__env.queued_frames())

    def last_signal(self, node: int) -> float | None:
        """Return the signal strength (dBm) of a node's latest frame. Needs "signal" in `uses`.

        In `on_message` and `on_event`, the sender's latest frame is the one being handled. The result is None if the
        radio reports no signal, as on the unit disk and in `netns`.
        """
        self.__require("signal")
        return self.__node.last_signal(node)

    def last_heard(self, node: int) -> float:
        """Return when a node was last heard (s), or minus infinity. Ten silent minutes may erase that time."""
        return self.__node.neighbors.heard_at(node)

    def broadcast(self, message: Any) -> None:
        """Send a message once to all nodes in range. Raises ValueError if it does not match its declaration."""
        if envelope := self.__wrap(message):
            self._broadcast_envelope(envelope, True)

    def send(
        self,
        neighbor: int,
        message: Any,
        retransmit: bool = True,
        on_failure: Callable[[SendFailure], None] | None = None,
    ) -> None:
        """Send a message to any node that this one has heard. Raises ValueError if it does not match its declaration.

        With `retransmit`, the message waits in a queue and is tried five times or more until it is acknowledged.
        Otherwise it leaves at once, and only the radio retries it. Either way, it can be lost.

        If it fails, `on_failure` is called later with a `SendFailure`. Without `retransmit`, the radio reports that in
        `sim`, as in ns-2 and ns-3. Other worlds have no such report, so there `on_failure` implies `retransmit`.
        """
        if envelope := self.__wrap(message, on_failure):
            self.__radio().send(neighbor, envelope, retransmit, on_failure)

    def send_routed(self, broker: int, message: Any, on_failure: Callable[[SendFailure], None] | None = None) -> None:
        """Send a message to a broker at any distance. Needs "neighbors" in `uses`. Raises ValueError like `send`.

        The node floods a query for a route, unless one has worked within the last 2 s. The message arrives at most
        once, and may overtake an earlier one. Unless the broker confirms it, `on_failure` is called within a few
        seconds. A roaming client reaches only the brokers in its range.
        """
        self.__require("neighbors")
        if not (envelope := self.__wrap(message, on_failure)):
            return
        if broker == self.node:
            copy = message_codec.decode(type(message), envelope.data)
            self.call_later(0.0, partial(self.on_message, broker, copy))
        elif self.__node.send_distant is None:
            self.__radio().send(broker, envelope, True, on_failure)
        else:
            self.__node.send_distant(broker, envelope, on_failure)

    def count(self, name: str, amount: float = 1) -> None:
        """Add to a counter. Raises ValueError unless `name` is in `counters` and `amount` is finite.

        The sum over all hosts in the measured window is the metric `counter_NAME`. Each call writes a record `counted`.
        """
        self.__check_declared(name, "counters")
        if not math.isfinite(amount):
            raise ValueError(f"found {amount} for the counter {name}, expected a finite number")
        self.__env.record("counted", name=name, amount=float(amount))

    def record(self, record: Any) -> None:
        """Add a row to the table `part_records`. Raises ValueError unless its class is in `records`.

        The fields are stored as JSON. A number that is not finite becomes null, and an unknown type becomes text.
        """
        if type(record) not in type(self).records:
            raise ValueError(f"{type(record).__name__} is not in {type(self).__name__}.records")
        self.__env.record("part_record", name=type(record).__name__, data=json.dumps(_plain(record._asdict())))

    def begin_phase(self, name: str, client: int | None = None) -> None:
        """Begin a phase, unless it is under way. Raises ValueError unless `name` is in `phases`.

        Phases may overlap. On a broker, `client` names the roaming client that the phase is about.
        """
        self.__check_declared(name, "phases")
        if (name, client) not in self.__began:
            self.__began.put((name, client), self.now())

    def end_phase(self, name: str, client: int | None = None, outcome: str | None = None) -> None:
        """End a phase, if it is under way. Only then does it become a row of the table `part_phases`."""
        self.__check_declared(name, "phases")
        if (began := self.__began.pop((name, client), None)) is not None:
            seconds = round(self.now() - began, 6)
            roaming_client = None if client is None else int(client)
            text = None if outcome is None else str(outcome)
            self.__env.record(
                "part_phase", part=self.__purpose, name=name, device=roaming_client, outcome=text, seconds=seconds
            )

    # ---- the node's side
    @classmethod
    def used_services(cls) -> frozenset[str]:
        """Return `uses`, with the services that the class implies."""
        return frozenset([*cls.uses, "neighbors"])

    def _attach_services(self, node: NodeServices, purpose: str, random: Random) -> dict[str, type]:
        """Provide the services, and return the message classes by their names on the wire.

        Raises TypeError for a wrong declaration in the class body.
        """
        declarations.check(type(self), self._offered_services)
        self.node, self.epoch = node.endpoint.local
        self.parameters = SimpleNamespace(**settings_of(node.endpoint.config))
        self.random = random
        # Mangled names, so that the attributes of plug-ins cannot collide with them.
        self.__node = node
        self.__env = node.endpoint.env
        self.__purpose = purpose or "routing"
        self.__services = self.used_services()
        self.__names = {cls.__name__: declarations.wire_name(cls, purpose) for cls in self.messages}
        self.__began: BoundedDict[tuple[str, int | None], float] = BoundedDict(MAX_OPEN_PHASES)
        return {self.__names[cls.__name__]: cls for cls in self.messages}

    def _record_declarations(self) -> None:
        """Tell the analysis the names of the fields, and that a run without a count or a record had none."""
        for name in self.counters:
            Part.count(self, name, 0)
        for what, classes in (("message", self.messages), ("record", type(self).records)):
            for cls in classes:
                name = self.__names[cls.__name__] if what == "message" else cls.__name__
                self.__env.record("part_declared", what=what, name=name, fields=list(cls._fields))

    def _beacon_envelopes(self) -> list[wire.Message]:
        """Return the messages of `on_beacon` that fit into a beacon, and broadcast the others."""
        fitting: list[wire.Message] = []
        for envelope in filter(None, map(self.__wrap, self.on_beacon() or ())):
            if wire.fits(envelope):
                fitting.append(envelope)
            else:
                self.__radio().broadcast(envelope)
        return fitting

    def _broadcast_envelope(self, envelope: wire.Message, retransmit: bool) -> bool:
        """Return whether the message was accepted. Retransmitting a long one takes the neighbor table."""
        if retransmit and "neighbors" in self.__services:
            return self.__radio().broadcast(envelope)
        return self.__radio().broadcast_once(envelope)

    def __require(self, service: str) -> None:
        if service not in self.__services:
            uses = ", ".join(f'"{name}"' for name in (*self.uses, service))
            raise ValueError(f"{type(self).__name__} reads the {service}, so add `uses = [{uses}]` to its class body")

    def __check_declared(self, name: str, key: str) -> None:
        if name not in getattr(self, key):
            raise ValueError(f"{name!r} is not in {type(self).__name__}.{key}")

    def __radio(self) -> Transport:
        assert self.__node.transport is not None, "a part's messages need a radio"
        return self.__node.transport

    def __wrap(
        self, message: Any, on_failure: Callable[[SendFailure], None] | None = None
    ) -> wire.StrategyControl | None:
        name = type(message).__name__
        if name not in self.__names:
            raise ValueError(f"{name} is not in {type(self).__name__}.messages")
        try:
            return wire.StrategyControl(self.__names[name], message_codec.encode(message))
        except wire.TooLong as error:  # not raised, because neighbors can inflate the state that a message reports
            self.__node.endpoint.limiter.limit_reached("strategy_message_bytes", message_codec.MAX_BYTES, str(error))
            if on_failure is not None:
                self.__env.call_later(0.0, partial(on_failure, SendFailure.TOO_LONG))
            return None
