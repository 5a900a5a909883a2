"""The services of treeless and plug-in strategies: parameters, timers, random numbers, neighbors and messages."""

import math
import sys
from collections.abc import Callable, Iterable, Sequence
from random import Random
from types import SimpleNamespace
from typing import Any, ClassVar

from roamcast.node import schema, wire
from roamcast.node.environment import Timer
from roamcast.node.routing import message_codec
from roamcast.node.routing.strategy import Context, Strategy
from roamcast.node.routing.subscription import SubscriptionForwarding
from roamcast.node.schema.plugins import PluginError
from roamcast.node.types import NodeId, Peer, SendFailure
from roamcast.node.util.timers import PeriodicTimer

MAX_NAME_BYTES = schema.bound("STRATEGY_CONTROL", "kind")
SERVICES = ("neighbors", "position", "signal")  # the values of `uses`
_NEIGHBOR_CALLBACKS = ("on_neighbor_up", "on_neighbor_down", "on_beacon")


def _require_function(service: str, action: object) -> None:
    """Raise PluginError at the line that called the service. The check of the source cannot trace every value."""
    if not callable(action):
        caller = sys._getframe(2)
        raise PluginError(
            f"{caller.f_code.co_filename}:{caller.f_lineno}: {service} needs a function to run later, but found "
            f"{action!r}; write `lambda: ...` around the call"
        )


class BaseStrategy(Strategy):
    """The common base of `MeshStrategy` and `SubscriptionStrategy`.

    The node calls the `on_` methods, one at a time. They do nothing by default, and must not block.

    Attributes:
        messages: The NamedTuple classes of the strategy's own messages. Set this in the class body.
        counters: The names of the strategy's own counters; see `count`. Set this in the class body.
        uses: Which of "neighbors", "position" and "signal" the strategy reads. Set this in the class body. A node
            provides only those, and sends beacons only for "neighbors". A tree implies "neighbors", and so does
            defining `on_neighbor_up`, `on_neighbor_down` or `on_beacon`.
        node: This node's id.
        epoch: A number that changes when this node restarts.
        parameters: The plug-in's own parameters and the keys of `[node]`, as attributes.
        random: A `random.Random`, seeded from the run's seed and this node.
    """

    messages: ClassVar[Sequence[type]] = ()
    counters: ClassVar[Sequence[str]] = ()
    uses: ClassVar[Sequence[str]] = ()

    def __init__(self, ctx: Context | None = None) -> None:
        if ctx is None:  # from a plug-in's plain `__init__`, before which `create_strategy` has passed the context
            return
        super().__init__(ctx)
        assert ctx.neighbors is not None, "these strategies need a radio"
        assert ctx.transport is not None, "these strategies need a radio"
        self.node, self.epoch = ctx.endpoint.local
        self.parameters = SimpleNamespace(**ctx.endpoint.config.settings())
        self.random = Random(self._env.random.getrandbits(64))
        # Mangled names, so that the attributes of plug-ins cannot collide with them.
        self.__neighbors = ctx.neighbors
        self.__transport = ctx.transport
        self.__last_signal = ctx.last_signal
        self.__position: tuple[float, float] | None = None
        if isinstance(self.uses, str) or not set(self.uses).issubset(SERVICES):
            raise TypeError(f"uses: found {self.uses!r}; expected a list with any of {', '.join(map(repr, SERVICES))}")
        self.__services = self.used_services()
        self.needs_beacons = "neighbors" in self.__services or ctx.endpoint.config.force_beacons
        if isinstance(self.messages, type):
            raise TypeError(f"messages: found one class; expected a list, such as [{self.messages.__name__}]")
        for cls in self.messages:
            message_codec.check(cls)
            if len(cls.__name__.encode()) > MAX_NAME_BYTES:
                raise TypeError(f"the name of the message {cls.__name__} is longer than {MAX_NAME_BYTES} bytes")
        if isinstance(self.counters, str) or not all(name.isidentifier() for name in self.counters):
            raise TypeError(f'counters: found {self.counters!r}; expected a list of names, such as ["copies_sent"]')
        self.__classes = {cls.__name__: cls for cls in self.messages}
        self.hop_handlers[wire.StrategyControl] = lambda sender, envelope: self.__received(sender.node, envelope)
        self.routed_handlers[wire.StrategyControl] = lambda route, envelope: self.__received(route[-2], envelope)

    # ---- callbacks
    def on_start(self) -> None:
        """Called first, and once. Create the strategy's state and timers here."""

    def on_neighbor_up(self, neighbor: int) -> None:
        """Called when a two-way radio link has come up. The neighbor may notice the link a beacon later."""

    def on_neighbor_down(self, neighbor: int) -> None:
        """Called when a neighbor has fallen silent, no longer hears this node, or has restarted."""

    def on_beacon(self) -> Iterable[Any]:
        """Return or yield messages to broadcast every `hello_interval`, with the beacon if one is due."""
        return ()

    def on_message(self, sender: int, message: Any) -> None:
        """Called for each received instance of `messages`. The sender need not be a neighbor to get an answer."""

    # ---- services
    def now(self) -> float:
        """Return this node's time (s). The clocks of different nodes are not synchronized."""
        return self._env.now()

    def call_later(self, delay: float, action: Callable[[], None]) -> Timer:
        """Run `action` once after `delay` seconds, unless the returned timer's `cancel()` is called first."""
        _require_function("call_later", action)
        return self._env.call_later(max(delay, 0.0), action)

    def call_every(self, period: float, action: Callable[[], None]) -> None:
        """Run `action` every `period` seconds, starting at a random phase. Raises ValueError unless `period` > 0."""
        _require_function("call_every", action)
        if period <= 0:
            raise ValueError(f"found a period of {period}, expected a positive one")
        PeriodicTimer(self._env, period, action).set(self.random.random())

    @property
    def neighbors(self) -> list[int]:
        """The ids of the two-way radio neighbors, sorted. Needs "neighbors" in `uses`."""
        self.__require("neighbors")
        return sorted(self.__neighbors.two_way)

    @property
    def position(self) -> tuple[float, float] | None:
        """This node's x and y (m), or None before its first fix. Needs "position" in `uses`."""
        self.__require("position")
        return self.__position

    def last_signal(self, node: int) -> float | None:
        """Return the signal strength (dBm) of a node's latest frame. Needs "signal" in `uses`.

        In `on_message` and `on_event`, the sender's latest frame is the one being handled. The result is None if the
        radio reports no signal, as on the unit disk and in `netns`.
        """
        self.__require("signal")
        return self.__last_signal(node)

    def last_heard(self, node: int) -> float:
        """Return when a node was last heard (s), or minus infinity. Ten silent minutes may erase that time."""
        return self.__neighbors.heard_at(node)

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
        if envelope := self.__wrap(message):
            self.__transport.send(neighbor, envelope, retransmit, on_failure)

    def count(self, name: str, amount: float = 1) -> None:
        """Add to a counter. Raises ValueError unless `name` is in `counters` and `amount` is finite.

        The sum over all hosts in the measured window is the metric `counter_NAME`. Each call writes a record `counted`.
        """
        if name not in self.counters:
            raise ValueError(f"{name!r} is not in {type(self).__name__}.counters")
        if not math.isfinite(amount):
            raise ValueError(f"found {amount} for the counter {name}, expected a finite number")
        self._env.record("counted", name=name, amount=float(amount))

    # ---- the broker's side
    @classmethod
    def used_services(cls) -> frozenset[str]:
        """Return `uses`, with the services that the class implies."""
        overrides = any(getattr(cls, name) is not getattr(BaseStrategy, name) for name in _NEIGHBOR_CALLBACKS)
        return frozenset([*cls.uses, "neighbors"] if overrides or cls.uses_tree else cls.uses)

    def position_changed(self, x: float, y: float) -> None:
        self.__position = x, y

    def start(self) -> None:
        super().start()
        for name in self.counters:
            self.count(name, 0)  # or a run that never counts would have no value, and drop out of the mean
        self.on_start()

    def neighbor_up(self, peer: Peer) -> None:
        self.on_neighbor_up(peer.node)

    def neighbor_down(self, peer: Peer, reason: str) -> None:
        self.on_neighbor_down(peer.node)

    def beacon_messages(self) -> tuple[wire.Message, ...]:
        fitting = []
        for envelope in filter(None, map(self.__wrap, self.on_beacon() or ())):
            if wire.fits(envelope):
                fitting.append(envelope)
            else:
                self.__transport.broadcast(envelope)
        return tuple(fitting)

    def _broadcast_envelope(self, envelope: wire.Message, retransmit: bool) -> bool:
        """Return whether the message was accepted. Retransmitting a long one takes the neighbor table."""
        if retransmit and "neighbors" in self.__services:
            return self.__transport.broadcast(envelope)
        return self.__transport.broadcast_once(envelope)

    def __require(self, service: str) -> None:
        if service not in self.__services:
            uses = ", ".join(f'"{name}"' for name in (*self.uses, service))
            raise ValueError(f"{type(self).__name__} reads the {service}, so add `uses = [{uses}]` to its class body")

    def __wrap(self, message: Any) -> wire.StrategyControl | None:
        name = type(message).__name__
        if name not in self.__classes:
            raise ValueError(f"{name} is not in {type(self).__name__}.messages")
        try:
            return wire.StrategyControl(name, message_codec.encode(message))
        except wire.TooLong as error:  # not raised, because neighbors can inflate the state that a message reports
            self._endpoint.limiter.limit_reached("strategy_message_bytes", message_codec.MAX_BYTES, str(error))
            return None

    def __received(self, sender: NodeId, envelope: wire.StrategyControl) -> None:
        if (cls := self.__classes.get(envelope.kind)) is None:
            self._endpoint.dropped("misplaced")
        elif (message := message_codec.decode(cls, envelope.data)) is None:
            self._endpoint.dropped("field")
        else:
            self.on_message(sender, message)


class SubscriptionStrategy(BaseStrategy, SubscriptionForwarding):
    """Subscription forwarding over the tree, as a base for variants.

    Override `next_hops(event, in_link)`, which returns the lists of tree links and local clients that get an event.
    The event has `source`, `attributes`, `payload` and `hop_count`. `link.other_end(self.node)` is a link's neighbor.
    """
