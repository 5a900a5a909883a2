"""The shared radio medium of all worlds: IEEE 802.11.

A frame occupies the channel around its sender for its airtime. A sender waits until the channel is idle and then backs
off, counting idle slots only (distributed coordination function, clause 10.3.4.3). Broadcasts go out once at the base
rate, and unicasts with acknowledgement and retries, long ones after a handshake. A `Channel` decides who senses a frame
and who can decode it.

The medium has no clock of its own. A `Scheduler` drives it, in virtual or in real time.
"""

import math
from collections.abc import Callable, Iterable, Mapping, Sequence
from functools import partial

from roamcast.emulation.radio import keyed_random
from roamcast.emulation.radio.backoff import ROUNDING, Backoff
from roamcast.emulation.radio.channel import Channel, DiskChannel
from roamcast.emulation.radio.frame import Capture, Frame, Transmission
from roamcast.emulation.radio.handshake import Handshakes
from roamcast.emulation.radio.neighborhood import Neighborhood
from roamcast.emulation.radio.propagation import Locator, LogDistance, UnitDisk
from roamcast.emulation.radio.sinr import SinrChannel
from roamcast.emulation.radio.threshold import ThresholdChannel
from roamcast.emulation.radio.transmitter import Transmitter
from roamcast.emulation.scheduler import Scheduler
from roamcast.mobility import Movement
from roamcast.node.schema.ieee80211 import OVERHEAD_BYTES
from roamcast.topologies.scenario.schema.radio import LogDistanceRadio, UnitDiskRadio

CONGESTED_WAIT = 0.05  # s in the queue, from which a host is recorded as congested

type Deliver = Callable[[int, Frame], None]  # the receiver and the frame
type Tried = Callable[[Transmission, Sequence[int]], None]  # a finished attempt, and the hosts reached
type Done = Callable[[Frame], None]  # the sender's radio has finished with the frame
type Dropped = Callable[[Frame, str], None]  # a frame that its queue has lost, and "overflow" or "host_down"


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
        dropped: Dropped | None = None,
    ) -> None:
        """Create the medium, and record the links that exist at time 0.

        Args:
            radio: The scenario's table [radio]. Its `links` take effect as the link table of `movement`.
            deliver: Called with (receiver, frame) for each reception.
            record: Called with (kind, **fields) for each record of the world.
            overrides: The range or power of individual senders, as in `Scenario.radio_overrides`.
            end: The end of the run; by default the duration of the movement.
            off: The hosts whose radios start switched off.
            overhead: The bytes that each payload lacks of a whole frame with the standard's headers.
            tried: Called with (transmission, hosts reached) after each attempt, before `done` and `deliver`.
            done: Called once for each queued frame, when it has been sent, given up, or lost with its queue.
            dropped: Called for a frame that finds the queue full, or is still in it when the radio goes off.
        """
        self._now = scheduler.now
        self._call_at = scheduler.call_at
        self._deliver = deliver
        self._record = record
        self._capture = capture
        self._tried = tried
        self._done = done
        self._dropped = dropped
        self._queue_limit = radio.queue
        self._delay = radio.delay
        self._max_tries = radio.retries + 1
        self._overhead = overhead + radio.header_bytes - OVERHEAD_BYTES
        self._phy = phy = radio.phy
        self._difs = phy.difs
        self._windows = [phy.contention_window(failures) + 1 for failures in range(self._max_tries)]
        self._base_rate = radio.base_rate
        self._airtimes: dict[tuple[float, int], float] = {}
        self._ack = phy.ack_time(radio.base_rate)
        self._ack_airtime = self._ack - phy.sifs
        count = len(movement.names)
        self._propagation = propagation_of(radio, movement, seed, overrides)
        self._keys = [keyed_random.key(seed, "radio", host) for host in range(count)]
        self._backoffs: dict[int, Backoff] = {}  # the running counters, by host
        self._radios = [Transmitter(host, Backoff(phy)) for host in range(count)]
        self._total_wait = 0.0  # s; this and the next two are since the last record
        self._longest_waits = [0.0] * count  # s
        self._longest_queue = 0
        self.counts = dict.fromkeys(COUNTS, 0)
        self.receptions = 0  # in the whole run
        self.airtime = 0.0  # s of frames on the air, all hosts together
        self._retry_airtime = 0.0  # s, part of `airtime`
        self._acks = 0
        self._overflowed: dict[int, int] = {}
        self._reported: float | None = None  # s, when the counts were last recorded
        off = set(off)
        self.neighborhood = Neighborhood(
            scheduler,
            movement,
            self._propagation,
            radio.loss,
            record,
            movement.duration if end is None else end,
            off,
        )
        self._lossless = self.neighborhood.lossless
        self._channel: Channel
        if isinstance(radio, LogDistanceRadio) and isinstance(self._propagation, LogDistance):
            if radio.carrier_sense_threshold is None:
                self._channel = SinrChannel(radio, self._propagation, self.neighborhood, self._backoffs, seed)
            else:
                self._channel = ThresholdChannel(radio, self._propagation, self.neighborhood, self._backoffs, seed)
        else:
            self._channel = DiskChannel(radio, self.neighborhood, self._backoffs)
        self._handshakes = Handshakes(
            scheduler, radio, self._channel, self.neighborhood, self._radios, self._backoffs, self._is_lost, capture
        )
        self._nav = self._handshakes.nav
        self._rts_threshold = math.inf
        if radio.rts_threshold is not None and radio.carrier_sense:  # without it, hosts share no channel to reserve
            self._rts_threshold = float(radio.rts_threshold)
        for host in off:
            self._radios[host].on = False
            self._channel.busy_time.switch_off(host, 0.0)

    # ---- calls from hosts and faults------------------------------------------------------------
    def transmit(self, sender: int, destination: int | None, payload: bytes) -> None:
        """Queue one datagram for one host, or as a broadcast (None)."""
        self.queue(Frame(sender, destination, payload))

    def queue(self, frame: Frame) -> bool:
        """Queue a frame. Return False if the sender's radio is off or its queue is full."""
        radio = self._radios[frame.sender]
        if not radio.on or radio.leaving:
            return False
        now = frame.queued = self._now()
        if radio.frame is None:
            radio.frame = frame
            if self._channel.senses(radio.host, now) or now < self._nav[radio.host] + self._difs - ROUNDING:
                self._back_off(radio, frame)
            else:
                self._send(radio, frame, now)
        elif len(radio.waiting) < self._queue_limit:
            radio.waiting.append(frame)
            if len(radio.waiting) > self._longest_queue:
                self._longest_queue = len(radio.waiting)
        else:
            self.counts["overflowed"] += 1
            self._overflowed[frame.sender] = self._overflowed.get(frame.sender, 0) + 1
            if self._dropped is not None:
                self._dropped(frame, "overflow")
            return False
        return True

    def queued(self, host: int) -> list[Frame]:
        """Return the frames that a host's radio has accepted and not finished, oldest first."""
        radio = self._radios[host]
        return [*radio.waiting] if radio.frame is None else [radio.frame, *radio.waiting]

    def host_leaves(self, host: int) -> None:
        """Switch a host's radio off once its queue is empty."""
        radio = self._radios[host]
        radio.leaving = True
        if radio.frame is None:
            self.host_down(host)

    def host_down(self, host: int) -> None:
        """Switch a host's radio off, and drop its queued frames."""
        radio = self._radios[host]
        lost = self.queued(host)
        radio.on = radio.leaving = False
        radio.generation += 1
        radio.frame = None
        radio.waiting.clear()
        self._backoffs.pop(host, None)
        self._handshakes.forget(host)
        self._channel.busy_time.switch_off(host, self._now())
        self.neighborhood.down(host)
        for frame in lost:
            if self._dropped is not None:
                self._dropped(frame, "host_down")
            if self._done is not None:
                self._done(frame)

    def host_up(self, host: int) -> None:
        """Switch a host's radio on, unless it is on already."""
        self._radios[host].leaving = False
        if not self._radios[host].on:
            self._radios[host].on = True
            self._channel.busy_time.switch_on(host, self._now())
            self.neighborhood.up(host)

    def set_links(self, rows: Iterable[tuple[int, int, float, float]]) -> None:
        """Apply rows of a link table now: sender, receiver, delivery ratio and path loss (dB), either of them NaN."""
        self._lossless = False
        self.neighborhood.set_links(rows)

    def follow(self, movement: Movement) -> None:
        """Replace the hosts' movement from now on."""
        if isinstance(self._propagation, LogDistance):
            self._propagation.follow(movement.trajectories)
        self.neighborhood.follow(movement)

    def power(self, sender: int, receiver: int) -> float:
        """Return the power (dBm) with which a receiver hears a sender now."""
        return self._propagation.power(sender, receiver, self._now())

    def signal(self, sender: int, receiver: int) -> int | None:
        """Return the RSSI (dBm) of a frame that arrives now, including fading; None on the unit disk."""
        propagation = self._propagation
        if not isinstance(propagation, LogDistance):
            return None
        now = self._now()
        draw = keyed_random.uniform(self._keys[sender] + 5 * self._keys[receiver], int(now * 1e9))
        return round(propagation.power(sender, receiver, now) + propagation.fading.quantile(max(draw, 1e-16)))

    def radio_time(self, host: int) -> tuple[float, float, float]:
        """Return for how long a radio has transmitted, received and been idle since time 0."""
        busy, on = self._channel.busy_time.of(host, self._now())
        sent = min(self._radios[host].sent, busy)  # a frame counts from its start
        return sent, busy - sent, on - busy

    def record_traffic(self) -> None:
        """Record the counts and the load since the last call, and which queues overflowed."""
        counts, self.counts = self.counts, dict.fromkeys(COUNTS, 0)
        airtime, self.airtime = self.airtime, 0.0
        handshake_airtime, self._handshakes.airtime = self._handshakes.airtime, 0.0
        if self._now() != self._reported or airtime or handshake_airtime or any(counts.values()):  # no duplicate
            busy_time, on_time = self._channel.busy_time.take(self._now())
            self._record(
                "radio_traffic",
                **counts,
                airtime=round(airtime, 6),
                retry_airtime=round(self._retry_airtime, 6),
                ack_airtime=round(self._acks * self._ack_airtime + handshake_airtime, 6),
                busy_time=round(busy_time, 6),
                on_time=round(on_time, 6),
            )
            self._retry_airtime = 0.0
            self._acks = 0
        if (airtime or handshake_airtime) and (elapsed := self._now() - (self._reported or 0.0)) > 0:
            self._record_load(elapsed, counts["broadcasts"] + counts["unicasts"])
        self._reported = self._now()
        for host, frames in self._overflowed.items():
            self._record("radio_overflow", host=host, frames=frames)
        self._overflowed = {}

    def _record_load(self, elapsed: float, frames: int) -> None:
        occupancy = [seconds for seconds, radio in zip(self._channel.take_occupancy(), self._radios) if radio.on]
        self._record(
            "radio_load",
            load_mean=round(sum(occupancy) / max(len(occupancy), 1) / elapsed, 4),
            load_max=round(max(occupancy, default=0.0) / elapsed, 4),
            wait_mean=round(self._total_wait / max(frames, 1), 6),
            wait_max=round(max(self._longest_waits), 6),
            queued_max=self._longest_queue,
            congested=[host for host, wait in enumerate(self._longest_waits) if wait >= CONGESTED_WAIT],
        )
        self._total_wait = 0.0
        self._longest_waits = [0.0] * len(self._radios)
        self._longest_queue = max(len(radio.waiting) for radio in self._radios)

    # ---- access to the channel -----------------------------------------------------------------
    def _back_off(self, radio: Transmitter, frame: Frame) -> None:
        """Draw a number of slots, which count once the channel has been idle for DIFS."""
        busy_until = max(self._channel.busy_until(radio.host), self._nav[radio.host])
        count_from = max(self._now(), busy_until + self._difs)
        draw = keyed_random.uniform(self._keys[radio.host], int(count_from * 1e9))
        backoff = self._backoffs[radio.host] = radio.backoff
        backoff.start(count_from, int(draw * self._windows[frame.tries]))
        self._call_at(backoff.end, partial(self._attempt, radio, frame, radio.generation))

    def _attempt(self, radio: Transmitter, frame: Frame, generation: int) -> None:
        """Send if the back-off has run out; keep waiting if other frames have frozen it."""
        if radio.generation != generation:
            return  # the radio was switched off in the meantime
        now = self._now()
        if radio.backoff.end > now + ROUNDING:
            self._call_at(radio.backoff.end, partial(self._attempt, radio, frame, generation))
            return
        del self._backoffs[radio.host]
        if not frame.tries:
            wait = now - frame.queued
            self._total_wait += wait
            if wait > self._longest_waits[radio.host]:
                self._longest_waits[radio.host] = wait
        self._send(radio, frame, now)

    # ---- on the air ----------------------------------------------------------------------------
    def _send(self, radio: Transmitter, frame: Frame, now: float) -> None:
        host = radio.host
        to = frame.destination
        size = len(frame.payload)
        if frame.rates:
            rate = frame.rates[frame.tries]
        elif to is None:
            rate = self._base_rate
        else:
            rate = self._channel.unicast_rate(host, to, frame.tries - frame.unanswered, now)
        frame.bitrate = rate
        frame.tries += 1
        airtime = self._airtimes.get((rate, size))
        if airtime is None:
            length = max(self._overhead + size, 0)  # a kernel's frame without IP can be shorter than what is left out
            airtime = self._airtimes[rate, size] = self._phy.frame_time(length, rate)
        if to is None:
            self.counts["broadcasts"] += 1
        else:
            self.counts["unicasts" if frame.tries == 1 else "retries"] += 1
        if self._capture is not None and frame.tries == 1:
            self._capture.sent(frame, now)
        if to is None or self._overhead + size <= self._rts_threshold:
            self._put_on_air(radio, frame, now, now, airtime)
            return
        data_start = now + self._handshakes.duration
        attempt = Transmission(frame, now, data_start + airtime + self._ack, self.neighborhood.of[host])
        cleared = partial(self._put_on_air, radio, frame, now, data_start, airtime)
        self._handshakes.begin(attempt, to, cleared, partial(self._end_unanswered, radio, attempt, to))

    def _put_on_air(self, radio: Transmitter, frame: Frame, attempt_start: float, now: float, airtime: float) -> None:
        to = frame.destination
        self.airtime += airtime
        radio.sent += airtime
        if frame.tries - frame.unanswered > 1:
            self._retry_airtime += airtime
        end = now + airtime
        if to is not None:
            end += self._ack  # the neighbors' network allocation vector covers both
        transmission = Transmission(frame, attempt_start, end, self.neighborhood.of[radio.host])
        self._channel.start(transmission, now, airtime)
        self._call_at(
            now + airtime,
            partial(self._end_broadcast, radio, radio.generation, transmission)
            if to is None
            else partial(self._end_unicast, radio, radio.generation, transmission, to),
        )

    def _end_broadcast(self, radio: Transmitter, generation: int, transmission: Transmission) -> None:
        if radio.generation != generation:
            return  # the sender went down during the frame
        reached = self._channel.finish(transmission)
        if reached is not transmission.receivers:
            self.counts["lost"] += len(transmission.receivers) - len(reached)
        self._dequeue(radio)
        if self._lossless and transmission.collided is None:
            radios = self._radios
            arrived = [host for host in reached if radios[host].on]
        else:
            arrived = [host for host in reached if self._is_received(transmission, host)]
        if self._tried is not None:
            self._tried(transmission, arrived)
        if self._done is not None:
            self._done(transmission.frame)
        if arrived:
            self._schedule_delivery(transmission.frame, arrived)

    def _end_unicast(self, radio: Transmitter, generation: int, transmission: Transmission, to: int) -> None:
        if radio.generation != generation:
            return
        frame = transmission.frame
        if to in self._channel.finish(transmission):
            arrived = self._is_received(transmission, to)
        else:
            arrived = False
            self.counts["lost"] += to in transmission.receivers
        if arrived:
            self._acks += 1
            self._radios[to].sent += self._ack_airtime
        frame.acknowledged = (
            arrived
            and self._channel.acknowledge(transmission, to)
            and not self._is_lost(to, frame.sender, transmission.end)
        )
        self._end_attempt(radio, transmission, to, arrived)

    def _end_unanswered(self, radio: Transmitter, attempt: Transmission, to: int) -> None:
        attempt.frame.unanswered += 1
        attempt.end = self._now()
        if attempt.collided is not None:
            self.counts["collided"] += 1
        else:
            self.counts["lost"] += to in attempt.receivers
        self._end_attempt(radio, attempt, to, arrived=False)

    def _end_attempt(self, radio: Transmitter, transmission: Transmission, to: int, arrived: bool) -> None:
        """Retry a unicast or finish with it, and hand it up if it has arrived for the first time."""
        frame = transmission.frame
        done = frame.acknowledged or frame.tries >= (len(frame.rates) or self._max_tries)
        if done:
            self.counts["gave_up"] += not frame.acknowledged
            self._dequeue(radio)
            if not frame.acknowledged and frame.on_give_up is not None:
                frame.on_give_up()
        else:
            self._back_off(radio, frame)
        if self._tried is not None:
            self._tried(transmission, (to,) if arrived else ())
        if done and self._done is not None:
            self._done(frame)
        if arrived and not frame.arrived:
            frame.arrived = True
            self._schedule_delivery(frame, [to])

    def _dequeue(self, radio: Transmitter) -> None:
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
    def _is_received(self, transmission: Transmission, host: int) -> bool:
        if not self._radios[host].on:
            return False
        if transmission.collided is not None and host in transmission.collided:
            self.counts["collided"] += 1
            return False
        if self._is_lost(transmission.frame.sender, host, transmission.start):
            self.counts["lost"] += 1
            return False
        return True

    def _is_lost(self, sender: int, receiver: int, time: float) -> bool:
        """Draw whether `radio.loss` or the link table drops a frame sent at `time`."""
        if self._lossless:
            return False
        probability = 1.0 - self.neighborhood.loss(sender, receiver)
        if probability >= 1.0:
            return False
        key = keyed_random.mix(self._keys[sender] + 3 * self._keys[receiver])
        return keyed_random.uniform(key, int(time * 1e9)) >= probability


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
        radio,
        tx_power=[overrides.get(host, radio.tx_power) for host in hosts],
        wall_index=radio.obstacles.site(movement.origin).wall_index if radio.obstacles else None,
    )
