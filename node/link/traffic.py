"""Traffic counters per message type, for the overhead metric (cugola-frey-murphy-picco-dynamic-topology, section V).

An envelope such as DATA or RELAY counts as the message that it carries. A datagram's header and MAC count towards its
first message, so the bytes of all types add up to the UDP payload.
"""

from __future__ import annotations

from roamcast.node import wire
from roamcast.node.config import NodeConfig
from roamcast.node.environment import Runtime
from roamcast.node.util.timers import DriftFreeSchedule

Counters = dict[type[wire.Message], list[int]]  # type -> [messages, bytes], and filters for those of _FILTERS

_ENVELOPES = (
    wire.Data,
    wire.Once,
    wire.Relay,
    wire.Routed,
    wire.Owned,
    wire.ForTable,
    wire.Gray,
    wire.InColor,
    wire.StopFlood,
)
# The fields that hold filters or their hashes. The papers weigh a message by its number of filters.
_FILTERS: dict[type[wire.Message], tuple[str, ...]] = {
    **dict.fromkeys((wire.Sub, wire.Unsub, wire.SubFlush, wire.Snapshot, wire.InformedActivate), ("filters",)),
    **dict.fromkeys((wire.Adv, wire.Unadv, wire.AdvSnapshot), ("filters",)),
    **dict.fromkeys((wire.Want, wire.Unwant, wire.Zone, wire.Patterns), ("filters",)),
    wire.Rec: ("add", "remove"),
    wire.Dreq: ("zone", "known"),
    wire.Prep: ("zone",),
}


class Traffic:
    """Counts datagrams, and writes a `traffic` record every `traffic_interval`."""

    def __init__(self, config: NodeConfig, env: Runtime) -> None:
        self._interval = config.traffic_interval
        self._env = env
        self._schedule = DriftFreeSchedule(env)
        self._reset()

    def _reset(self) -> None:
        self._sent: Counters = {}
        self._received: Counters = {}
        self._dropped: dict[str, int] = {}  # reason -> datagrams
        self._datagrams_sent = 0
        self._datagrams_received = 0

    def start(self) -> None:
        self._env.call_later(self._schedule.first_delay(self._interval), self._tick)

    def _tick(self) -> None:
        self.report()
        self._env.call_later(self._schedule.next_delay(self._interval), self._tick)

    def report(self) -> None:
        """Write a record unless all counters are zero, and reset them."""
        if not (self._datagrams_sent or self._datagrams_received or self._dropped):
            return
        self._env.record(
            "traffic",
            sent=_rows(self._sent),
            received=_rows(self._received),
            dropped=[{"reason": reason, "datagrams": count} for reason, count in sorted(self._dropped.items())],
            datagrams_sent=self._datagrams_sent,
            datagrams_received=self._datagrams_received,
        )
        self._reset()

    def unreported(self) -> tuple[int, int, dict[str, int]]:
        """Return the datagrams sent, received and dropped (by reason) since the last record."""
        return self._datagrams_sent, self._datagrams_received, dict(self._dropped)

    def sent(self, messages: tuple[wire.Message, ...], size: int) -> None:
        self._datagrams_sent += 1
        _count(self._sent, messages, size)

    def received(self, messages: tuple[wire.Message, ...], size: int) -> None:
        self._datagrams_received += 1
        _count(self._received, messages, size)

    def dropped(self, reason: str, count: int = 1) -> None:
        self._dropped[reason] = self._dropped.get(reason, 0) + count


def _count(counters: Counters, messages: tuple[wire.Message, ...], size: int) -> None:
    if len(messages) > 1:
        for message in messages[1:]:
            length = wire.encoded_size(message)
            size -= length
            _add(counters, message, length)
    _add(counters, messages[0], size)


def _add(counters: Counters, message: wire.Message, size: int) -> None:
    kind = type(message)
    while kind in _ENVELOPES:
        message = message.message  # type: ignore[attr-defined]  # every envelope has one
        kind = type(message)
    row = counters.get(kind)
    if row is None:
        row = counters[kind] = [0, 0, 0] if kind in _FILTERS else [0, 0]
    row[0] += 1
    row[1] += size
    if len(row) > 2:
        row[2] += sum(len(getattr(message, name)) for name in _FILTERS[kind])


def _rows(counters: Counters) -> list[dict[str, object]]:
    return [
        dict(zip(("type", "messages", "bytes", "filters"), (kind.name, *row)))
        for kind, row in sorted(counters.items(), key=lambda item: item[0].name)
    ]
