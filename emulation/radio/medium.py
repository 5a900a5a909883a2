"""The shared radio medium of the worlds sim, netns and hwsim: IEEE 802.11 in ad hoc mode.

A frame occupies the channel around its sender for its airtime. A sender waits until the channel is idle and then backs
off, counting idle slots only (distributed coordination function, clause 10.3.4.3). Broadcasts go out once at the base
rate, and unicasts at the data rate with acknowledgement and retries. Two frames that overlap at a receiver are both
lost there. This affects hidden terminals, and senders that start in the same slot. There is no capture effect.

The medium has no clock of its own. A `Scheduler` drives it, in virtual or in real time.
"""

from __future__ import annotations

import math
from collections import deque
from collections.abc import Callable, Iterable, Mapping, Sequence
from functools import partial
from typing import Protocol

from roamcast.emulation.radio import keyed_random
from roamcast.emulation.radio.airtime import ack_time, backoff_window, frame_time
from roamcast.emulation.radio.neighborhood import Neighborhood
from roamcast.emulation.radio.propagation import Locator, LogDistance, UnitDisk
from roamcast.emulation.scheduler import Scheduler
from roamcast.mobility import Movement
from roamcast.node.schema.ieee80211 import DIFS, OVERHEAD_BYTES, SLOT
from roamcast.topologies.schema.radio import LogDistanceRadio, UnitDiskRadio

ROUNDING = 1e-8  # s: sums of slots that differ by less are the same instant, in runs of up to 100 days


class Capture(Protocol):
    """A recorder of the frames that each radio sends and receives."""

    def sent(self, frame: Frame, time: float) -> None: ...
    def received(self, frame: Frame, hosts: list[int], time: float) -> None: ...


class Frame:
    """One datagram on its way through the medium."""

    __slots__ = ("acknowledged", "arrived", "destination", "ethernet", "payload", "sender", "tries")
    defers = False  # whether it backs off even on an idle channel

    def __init__(self, sender: int, destination: int | None, payload: bytes) -> None:
        self.sender = sender
        self.destination = destination  # None: broadcast
        self.payload = payload
        self.tries = 0
        self.acknowledged = False
        self.arrived = False  # a retry after a lost acknowledgement is not handed up again
        self.ethernet: bytes | None = None  # the captured bytes, cached


class Transmission:
    """One attempt to send a frame, on the air from `start` to `end` (s).

    `receivers` are the hosts in range at the start. `collided` has those that heard an overlapping frame, or is None.
    """

    __slots__ = ("end", "frame", "receivers", "collided", "start")

    def __init__(self, frame: Frame, start: float, end: float, receivers: tuple[int, ...]) -> None:
        self.frame = frame
        self.start = start
        self.end = end
        self.receivers = receivers
        self.collided: set[int] | None = None

    def mark_collision(self, host: int) -> None:
        if self.collided is None:
            self.collided = set()
        self.collided.add(host)


Deliver = Callable[[int, Frame], None]  # the receiver and the frame
Tried = Callable[[Transmission, Sequence[int]], None]  # a finished attempt, and the hosts reached
Done = Callable[[Frame], None]  # the sender's radio has finished with the frame


class _Radio:
    """The transmitter of one host: the current frame, the queue and the back-off state."""

    __slots__ = ("count_from", "frame", "host", "leaving", "generation", "on", "slots", "waiting")

    def __init__(self, host: int) -> None:
        self.host = host
        self.frame: Frame | None = None
        self.waiting: deque[Frame] = deque()
        self.slots = 0  # remaining back-off slots
        self.count_from = 0.0  # s, when the countdown resumes
        self.on = True
        self.leaving = False  # switches off once the queue is empty
        self.generation = 0  # incremented on switch-off, which cancels pending actions

    @property
    def backoff_end(self) -> float:
        """When the back-off runs out, in s, if the channel stays idle."""
        return self.count_from + self.slots * SLOT

    def freeze(self, transmission: Transmission) -> None:
        """Stop the back-off while a frame that begins now is on the air, unless it runs out before that is sensed."""
        if self.backoff_end < transmission.start + SLOT - ROUNDING:
            return
        self.slots -= max(0, math.ceil((transmission.start - self.count_from - ROUNDING) / SLOT))
        self.count_from = max(self.count_from, transmission.end + DIFS)


class Medium:
    """The channel between the hosts of one run. All times in s, sizes in bytes, rates in bit/s."""

    def __init__(
        self,
        scheduler: Scheduler,
        movement: Movement,
        radio: UnitDiskRadio | LogDistanceRadio,
        seed: int,
        deliver: Deliver,
        record: Callable[..., None],
        *,
        overrides: Mapping[int, float] = {},
        end: float | None = None,
        off: Iterable[int] = (),
        overhead: int = OVERHEAD_BYTES,
        capture: Capture | None = None,
        tried: Tried | None = None,
        done: Done | None = None,
    ) -> None:
        """Create the medium, and record the links that exist at time 0.

        Args:
            radio: The scenario's table [radio].
            deliver: Called with (receiver, frame) for each reception.
            record: Called with (kind, **fields) for each record of the world.
            overrides: The range or power of individual senders, as in `Scenario.radio_overrides`.
            end: The end of the run; by default the duration of the movement.
            off: The hosts whose radios start switched off.
            overhead: The header bytes added to each payload.
            tried: Called with (transmission, hosts reached) after each attempt, before `done` and `deliver`.
            done: Called once for each queued frame, when it has been sent, given up, or lost with its queue.
        """
        self._now = scheduler.now
        self._call_at = scheduler.call_at
        self._deliver = deliver
        self._record = record
        self._capture = capture
        self._tried = tried
        self._done = done
        self._queue_limit = radio.queue
        self._delay = radio.delay
        self._max_tries = radio.retries + 1
        self._carrier_sense = radio.carrier_sense
        self._overhead = overhead
        self._rates = {True: radio.base_rate, False: radio.data_rate}
        self._airtimes: dict[tuple[bool, int], float] = {}
        self._ack = ack_time(radio.base_rate)
        count = len(movement.names)
        self._loss = radio.loss
        self._link_loss = {(link.from_, link.to): link.loss for link in radio.links}
        self._propagation = propagation_of(radio, movement, seed, overrides)
        self._obstacles = self._propagation.obstacles if isinstance(self._propagation, LogDistance) else None
        self._lossless = not (self._propagation.varies or self._loss or self._link_loss)
        self._keys = [keyed_random.key(seed, "radio", host) for host in range(count)]
        silence = Transmission(Frame(-1, None, b""), -1.0, -1.0, ())
        self._on_air = [silence] * count  # by host: the audible transmission that ends last
        self._busy_since = [-1.0] * count  # s, when each host's channel last ceased to be idle for DIFS
        self._backing_off: set[int] = set()
        self._radios = [_Radio(host) for host in range(count)]
        self.counts = dict.fromkeys(COUNTS, 0)
        self.receptions = 0  # in the whole run
        self.airtime = 0.0  # s of frames on the air, all hosts together
        self._overflowed: dict[int, int] = {}
        self._reported: float | None = None  # s, when the counts were last recorded
        off = set(off)
        for host in off:
            self._radios[host].on = False
        self.neighborhood = Neighborhood(
            scheduler,
            movement,
            self._propagation,
            self._loss_of,
            record,
            movement.duration if end is None else end,
            off,
        )

    # ---- calls from hosts and faults------------------------------------------------------------
    def transmit(self, sender: int, destination: int | None, payload: bytes) -> None:
        """Queue one datagram for one host, or as a broadcast (None)."""
        self.queue(Frame(sender, destination, payload))

    def queue(self, frame: Frame) -> bool:
        """Queue a frame. Return False if the sender's radio is off or its queue is full."""
        radio = self._radios[frame.sender]
        if not radio.on or radio.leaving:
            return False
        if radio.frame is None:
            self._contend(radio, frame)
        elif len(radio.waiting) < self._queue_limit:
            radio.waiting.append(frame)
        else:
            self.counts["overflowed"] += 1
            self._overflowed[frame.sender] = self._overflowed.get(frame.sender, 0) + 1
            return False
        return True

    def host_leaves(self, host: int) -> None:
        """Switch a host's radio off once its queue is empty."""
        radio = self._radios[host]
        radio.leaving = True
        if radio.frame is None:
            self.host_down(host)

    def host_down(self, host: int) -> None:
        """Switch a host's radio off, and drop its queued frames."""
        radio = self._radios[host]
        lost = [*radio.waiting] if radio.frame is None else [radio.frame, *radio.waiting]
        radio.on = radio.leaving = False
        radio.generation += 1
        radio.frame = None
        radio.waiting.clear()
        self._backing_off.discard(host)
        self.neighborhood.down(host)
        if self._done is not None:
            for frame in lost:
                self._done(frame)

    def host_up(self, host: int) -> None:
        """Switch a host's radio on, unless it is on already."""
        self._radios[host].leaving = False
        if not self._radios[host].on:
            self._radios[host].on = True
            self.neighborhood.up(host)

    def power(self, sender: int, receiver: int) -> float:
        """Return the power (dBm) with which a receiver hears a sender now."""
        return self._propagation.power(sender, receiver, self._now())

    def signal(self, sender: int, receiver: int) -> int | None:
        """Return the RSSI (dBm) of a frame that arrives now, including fading; None on the unit disk."""
        propagation = self._propagation
        if not isinstance(propagation, LogDistance):
            return None
        now = self._now()
        draw = keyed_random.normal(self._keys[sender] + 5 * self._keys[receiver], int(now * 1e9))
        return round(propagation.power(sender, receiver, now) + propagation.fading * draw)

    def record_traffic(self) -> None:
        """Record the counts since the last call, and which queues overflowed."""
        counts, self.counts = self.counts, dict.fromkeys(COUNTS, 0)
        airtime, self.airtime = self.airtime, 0.0
        if self._now() != self._reported or airtime or any(counts.values()):  # avoids a duplicate record
            self._record("radio_traffic", **counts, airtime=round(airtime, 6))
        self._reported = self._now()
        for host, frames in self._overflowed.items():
            self._record("radio_overflow", host=host, frames=frames)
        self._overflowed = {}

    # ---- access to the channel -----------------------------------------------------------------
    def _contend(self, radio: _Radio, frame: Frame) -> None:
        """Send at once when the channel has been idle for DIFS and the frame does not defer, else back off."""
        radio.frame = frame
        now = self._now()
        if frame.defers or self._senses(radio.host, now):
            self._back_off(radio, frame)
        else:
            self._send(radio, frame, now)

    def _senses(self, host: int, now: float) -> bool:
        """Return whether `host` has sensed a frame within the last DIFS; sensing takes one slot."""
        return self._busy_since[host] + SLOT - ROUNDING <= now < self._on_air[host].end + DIFS - ROUNDING

    def _back_off(self, radio: _Radio, frame: Frame) -> None:
        """Draw a number of slots, which count once the channel has been idle for DIFS."""
        radio.count_from = max(self._now(), self._on_air[radio.host].end + DIFS)
        draw = keyed_random.uniform(self._keys[radio.host], int(radio.count_from * 1e9))
        radio.slots = int(draw * (backoff_window(frame.tries) + 1))
        self._backing_off.add(radio.host)
        self._call_at(radio.backoff_end, partial(self._attempt, radio, frame, radio.generation))

    def _attempt(self, radio: _Radio, frame: Frame, generation: int) -> None:
        """Send if the back-off has run out; keep waiting if other frames have frozen it."""
        if radio.generation != generation:
            return  # the radio was switched off in the meantime
        now = self._now()
        if radio.backoff_end > now + ROUNDING:
            self._call_at(radio.backoff_end, partial(self._attempt, radio, frame, generation))
            return
        self._backing_off.remove(radio.host)
        self._send(radio, frame, now)

    # ---- on the air ----------------------------------------------------------------------------
    def _send(self, radio: _Radio, frame: Frame, now: float) -> None:
        frame.tries += 1
        to = frame.destination
        broadcast = to is None
        size = len(frame.payload)
        airtime = self._airtimes.get((broadcast, size))
        if airtime is None:
            airtime = self._airtimes[broadcast, size] = frame_time(self._overhead + size, self._rates[broadcast])
        self.airtime += airtime
        if broadcast:
            self.counts["broadcasts"] += 1
            end = now + airtime
        else:
            self.counts["unicasts" if frame.tries == 1 else "retries"] += 1
            end = now + airtime + self._ack  # the neighbors' network allocation vector covers both
        if self._capture is not None and frame.tries == 1:
            self._capture.sent(frame, now)
        host = radio.host
        receivers = self.neighborhood.of[host]
        if (obstacles := self._obstacles) is not None:  # a blocked host neither senses the frame nor suffers from it
            receivers = tuple(other for other in receivers if not obstacles.between(host, other, now).blocked)
        transmission = Transmission(frame, now, end, receivers)
        self._occupy(host, transmission, now)
        if self._carrier_sense:
            self._occupy_neighbors(transmission, now)
        self._call_at(
            now + airtime,
            partial(self._end_broadcast, radio, radio.generation, transmission)
            if to is None
            else partial(self._end_unicast, radio, radio.generation, transmission, to),
        )

    def _occupy_neighbors(self, transmission: Transmission, now: float) -> None:
        """Occupy the channel of all hosts in range, and stop their back-offs."""
        on_air, busy_since, idle_before = self._on_air, self._busy_since, now - DIFS + ROUNDING
        for receiver in transmission.receivers:  # hot path: inlines _occupy for an idle channel
            if on_air[receiver].end > idle_before:
                self._occupy(receiver, transmission, now)
            else:
                on_air[receiver] = transmission
                busy_since[receiver] = now
        if self._backing_off:
            for host in self._backing_off.intersection(transmission.receivers):
                self._radios[host].freeze(transmission)

    def _occupy(self, host: int, transmission: Transmission, now: float) -> None:
        heard = self._on_air[host]
        if heard.end <= now - DIFS + ROUNDING:
            self._busy_since[host] = now
        elif heard.end > now:
            heard.mark_collision(host)
            transmission.mark_collision(host)
            if heard.end > transmission.end:
                return
        self._on_air[host] = transmission

    def _end_broadcast(self, radio: _Radio, generation: int, transmission: Transmission) -> None:
        if radio.generation != generation:
            return  # the sender went down during the frame
        self._dequeue(radio)
        if self._lossless and transmission.collided is None:
            radios = self._radios
            arrived = [host for host in transmission.receivers if radios[host].on]
        else:
            arrived = [host for host in transmission.receivers if self._is_received(transmission, host, True)]
        if self._tried is not None:
            self._tried(transmission, arrived)
        if self._done is not None:
            self._done(transmission.frame)
        if arrived:
            self._schedule_delivery(transmission.frame, arrived)

    def _end_unicast(self, radio: _Radio, generation: int, transmission: Transmission, to: int) -> None:
        if radio.generation != generation:
            return
        frame = transmission.frame
        arrived = to in transmission.receivers and self._is_received(transmission, to, False)
        in_reach = self.neighborhood.symmetric or arrived and frame.sender in self.neighborhood.of[to]  # of the ACK
        frame.acknowledged = arrived and in_reach and not self._is_lost(to, frame.sender, transmission.end, True)
        done = frame.acknowledged or frame.tries >= self._max_tries
        if done:
            self.counts["gave_up"] += not frame.acknowledged
            self._dequeue(radio)
        else:
            self._back_off(radio, frame)
        if self._tried is not None:
            self._tried(transmission, (to,) if arrived else ())
        if done and self._done is not None:
            self._done(frame)
        if arrived and not frame.arrived:
            frame.arrived = True
            self._schedule_delivery(frame, [to])

    def _dequeue(self, radio: _Radio) -> None:
        """Take the next queued frame, which always backs off."""
        radio.frame = None
        if radio.waiting:
            radio.frame = radio.waiting.popleft()
            self._back_off(radio, radio.frame)
        elif radio.leaving:
            self.host_down(radio.host)

    def _schedule_delivery(self, frame: Frame, hosts: list[int]) -> None:
        if self._delay > 0.0:
            self._call_at(self._now() + self._delay, partial(self._deliver_all, frame, hosts))
        else:
            self._deliver_all(frame, hosts)

    def _deliver_all(self, frame: Frame, hosts: list[int]) -> None:
        self.receptions += len(hosts)
        self.counts["receptions"] += len(hosts)
        if self._capture is not None:
            self._capture.received(frame, hosts, self._now())
        deliver = self._deliver
        for host in hosts:
            deliver(host, frame)

    # ---- random loss ---------------------------------------------------------------------------
    def _is_received(self, transmission: Transmission, host: int, base_rate: bool) -> bool:
        if not self._radios[host].on:
            return False
        if transmission.collided is not None and host in transmission.collided:
            self.counts["collided"] += 1
            return False
        if self._is_lost(transmission.frame.sender, host, transmission.start, base_rate):
            self.counts["lost"] += 1
            return False
        return True

    def _is_lost(self, sender: int, receiver: int, time: float, base_rate: bool) -> bool:
        """Draw whether the channel loses a frame sent at `time`."""
        if self._lossless:
            return False
        probability = self._propagation.probability(sender, receiver, time, base_rate)
        probability *= 1.0 - self._loss_of(sender, receiver)
        if probability >= 1.0:
            return False
        key = keyed_random.mix(self._keys[sender] + 3 * self._keys[receiver])
        return keyed_random.uniform(key, int(time * 1e9)) >= probability

    def _loss_of(self, sender: int, receiver: int) -> float:
        return self._link_loss.get((sender, receiver), self._loss)


COUNTS = ("broadcasts", "unicasts", "retries", "receptions", "lost", "gave_up", "collided", "overflowed")


def propagation_of(
    radio: UnitDiskRadio | LogDistanceRadio, movement: Movement, seed: int, overrides: Mapping[int, float] = {}
) -> UnitDisk | LogDistance:
    """Return the propagation model of a [radio] table. `overrides` is `Scenario.radio_overrides`."""
    hosts = range(len(movement))
    if isinstance(radio, UnitDiskRadio):
        return UnitDisk([overrides.get(host, radio.range) for host in hosts])
    return LogDistance(
        Locator(movement.trajectories),
        seed,
        tx_power=[overrides.get(host, radio.tx_power) for host in hosts],
        reference_loss=radio.reference_loss,
        reference_distance=radio.reference_distance,
        exponent=radio.exponent,
        sigma=radio.shadowing,
        coherence=radio.coherence,
        fading=radio.fading,
        sensitivity=radio.sensitivity,
        data_sensitivity=radio.data_sensitivity,
        wall_index=radio.obstacles.site(movement.origin).wall_index if radio.obstacles else None,
    )
