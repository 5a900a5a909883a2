"""Traffic counters per message type, for the overhead metric (cugola-frey-murphy-picco-dynamic-topology, section V).

An envelope such as DATA or RELAY counts as the message that it carries. A datagram's header and MAC count towards its
first message, so the bytes of all types add up to the UDP payload. A strategy's own messages count by class.
"""

from bisect import insort
from operator import attrgetter
from typing import Final

from roamcast.node import schema, wire
from roamcast.node.config import NodeConfig
from roamcast.node.environment import Runtime
from roamcast.node.schema.record_values import counted_type
from roamcast.node.util.timers import PeriodicTimer
from roamcast.node.wire.messages import Beat, StrategyControl  # compiled code looks up `wire.X` at each use

# This many classes of a strategy's messages are counted apart. Further names count together, because any sender can
# invent some.
MAX_CLASSES: Final = 64
_ENVELOPES: Final = wire.having("envelope")


class _TypeCounter:
    __slots__ = ("name", "carries_event", "filter_fields", "messages", "size", "filters")

    def __init__(self, kind: type[wire.Message], name: str = "") -> None:
        self.name = name or kind.name
        table = schema.messages()[kind.name]
        self.carries_event = kind.family == "events" or "carries_events" in table.traits
        self.filter_fields = table.filters
        self.messages = self.size = self.filters = 0


class Counters:
    """The datagrams of one direction since the last record."""

    __slots__ = ("datagrams", "control_datagrams", "_beats", "_by_type", "_by_class", "_sorted")

    def __init__(self) -> None:
        self.datagrams = 0
        self.control_datagrams = 0  # those without an event
        self._beats = _TypeCounter(Beat)  # most datagrams
        self._by_type: dict[type[wire.Message], _TypeCounter] = {Beat: self._beats}
        self._by_class: dict[str, _TypeCounter] = {}
        self._sorted = [self._beats]  # by name

    def count(self, messages: tuple[wire.Message, ...], size: int) -> None:
        """Count a datagram of `size` bytes."""
        self.datagrams += 1
        has_event = False
        if len(messages) > 1:
            for message in messages[1:]:
                length = wire.encoded_size(message)
                size -= length
                has_event |= self._add(message, length)
        if type(messages[0]) is Beat:
            self._beats.messages += 1
            self._beats.size += size
        else:
            has_event |= self._add(messages[0], size)
        if not has_event:
            self.control_datagrams += 1

    def _add(self, message: wire.Message, size: int) -> bool:
        """Count a message, and return whether it carries an event."""
        while (kind := type(message)) in _ENVELOPES:
            message = message.message  # type: ignore[attr-defined]  # every envelope has one
        counter = self._class_counter(message.kind) if type(message) is StrategyControl else None
        if counter is None:
            counter = self._by_type.get(kind)
        if counter is None:
            counter = self._by_type[kind] = _TypeCounter(kind)
            insort(self._sorted, counter, key=attrgetter("name"))
        counter.messages += 1
        counter.size += size
        for field in counter.filter_fields:
            counter.filters += len(getattr(message, field))
        return counter.carries_event

    def _class_counter(self, name: str) -> _TypeCounter | None:
        counter = self._by_class.get(name)
        if counter is None and len(self._by_class) < MAX_CLASSES and counted_type(name) != StrategyControl.name:
            counter = self._by_class[name] = _TypeCounter(StrategyControl, counted_type(name))
            insort(self._sorted, counter, key=attrgetter("name"))
        return counter

    def take_rows(self) -> list[dict[str, object]]:
        """Return a row for each type that was counted, and reset the counters."""
        rows = []
        for counter in self._sorted:
            if counter.messages:
                row: dict[str, object] = {"type": counter.name, "messages": counter.messages, "bytes": counter.size}
                if counter.filter_fields:
                    row["filters"] = counter.filters
                rows.append(row)
                counter.messages = counter.size = counter.filters = 0
        self.datagrams = 0
        self.control_datagrams = 0
        return rows


class Traffic:
    """Counts datagrams, and writes a `traffic` record every `traffic_interval`."""

    __slots__ = ("sent", "received", "_dropped", "_env", "_timer")

    def __init__(self, config: NodeConfig, env: Runtime) -> None:
        self._env = env
        self._timer = PeriodicTimer(env, config.traffic_interval, self.report)
        self.sent = Counters()
        self.received = Counters()
        self._dropped: dict[str, int] = {}  # reason -> datagrams

    def start(self) -> None:
        self._timer.set(0.0)

    def report(self) -> None:
        """Write a record unless all counters are zero, and reset them."""
        sent = self.sent.datagrams
        control = self.sent.control_datagrams
        received = self.received.datagrams
        if not (sent or received or self._dropped):
            return
        self._env.record(
            "traffic",
            sent=self.sent.take_rows(),
            received=self.received.take_rows(),
            dropped=[{"reason": reason, "datagrams": count} for reason, count in sorted(self._dropped.items())],
            datagrams_sent=sent,
            datagrams_received=received,
            control_datagrams_sent=control,
        )
        self._dropped.clear()

    def unreported(self) -> tuple[int, int, dict[str, int]]:
        """Return the datagrams sent, received and dropped (by reason) since the last record."""
        return self.sent.datagrams, self.received.datagrams, dict(self._dropped)

    def dropped(self, reason: str, count: int = 1) -> None:
        self._dropped[reason] = self._dropped.get(reason, 0) + count
