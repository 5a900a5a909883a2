"""The RTS/CTS handshake before a unicast, and the reservations that it makes (IEEE 802.11-2020, clause 10.3.2).

The sender asks with a short "request to send", and the receiver answers with a "clear to send". Any other host that
decodes one of them stays silent until the unicast has been acknowledged. It keeps that time in its network allocation
vector (NAV).
"""

from collections.abc import Callable, Iterator, Mapping, Sequence
from functools import partial

from roamcast.emulation.radio.backoff import ROUNDING, Backoff
from roamcast.emulation.radio.channel import Channel
from roamcast.emulation.radio.frame import Capture, Frame, HandshakeFrame, Transmission
from roamcast.emulation.radio.neighborhood import Neighborhood
from roamcast.emulation.radio.transmitter import Transmitter
from roamcast.emulation.scheduler import Scheduler
from roamcast.node.schema.ieee80211 import CTS_BYTES, RTS_BYTES
from roamcast.topologies.scenario.schema.radio import AnyRadio

type Outcome = Callable[[], None]


class Handshakes:
    """Runs the handshakes of all hosts. Times are in s."""

    def __init__(
        self,
        scheduler: Scheduler,
        radio: AnyRadio,
        channel: Channel,
        neighborhood: Neighborhood,
        transmitters: Sequence[Transmitter],
        backoffs: Mapping[int, Backoff],
        is_lost: Callable[[int, int, float], bool],
        capture: Capture | None,
    ) -> None:
        """`backoffs` is the medium's live mapping by host. `is_lost(sender, receiver, time)` draws a random loss."""
        phy = radio.phy
        self._call_at = scheduler.call_at
        self._channel = channel
        self._neighborhood = neighborhood
        self._transmitters = transmitters
        self._backoffs = backoffs
        self._is_lost = is_lost
        self._capture = capture
        self._rate = radio.base_rate
        self._sifs = phy.sifs
        self._rts_airtime = phy.frame_time(RTS_BYTES, self._rate)
        self._cts_airtime = phy.frame_time(CTS_BYTES, self._rate)
        self.duration = self._rts_airtime + self._sifs + self._cts_airtime + self._sifs  # until the unicast starts
        self._nav_timeout = self.duration + phy.frame_time(0, self._rate) + 2 * phy.slot  # from the start of the RTS
        self.nav = [-1.0] * len(transmitters)  # by host, the end of the reservation
        self._reserved_by = [-1] * len(transmitters)  # by host, the sender of the frame that has set its NAV
        self.airtime = 0.0  # of all RTS and CTS frames, since the medium last reset it

    def begin(self, attempt: Transmission, receiver: int, cleared: Outcome, failed: Outcome) -> None:
        """Send the RTS now. Call `cleared` when the unicast must start, or `failed` when the CTS is overdue.

        Neither is called if the sender goes down. If another frame has spoiled the handshake, or its reservation has
        kept the receiver from answering, the attempt has a collision at the receiver.
        """
        sender = self._transmitters[attempt.frame.sender]
        self._resume(self._steps(attempt, receiver, cleared, failed), sender, sender.generation)

    def forget(self, host: int) -> None:
        """Clear the NAV of a radio that goes off."""
        self.nav[host] = -1.0

    def _resume(self, steps: Iterator[float], sender: Transmitter, generation: int) -> None:
        if sender.generation == generation and (time := next(steps, None)) is not None:
            self._call_at(time, partial(self._resume, steps, sender, generation))

    def _steps(self, attempt: Transmission, receiver: int, cleared: Outcome, failed: Outcome) -> Iterator[float]:
        """Run one handshake. Yield each time for which it waits."""
        sender = attempt.frame.sender
        rts = self._send(sender, attempt.start, self._rts_airtime)
        yield rts.end

        hearers = self._finish(rts, attempt)
        bystanders = [host for host in hearers if host != receiver]
        cts_start = rts.end + self._sifs
        cts_end = cts_start + self._cts_airtime
        until = attempt.start + self._nav_timeout if self._channel.resets_nav else attempt.end
        self._reserve(bystanders, sender, rts.end, until)
        self._reserve([sender], sender, rts.end, cts_end)
        _note_collision(rts, receiver, attempt, receiver)
        if receiver not in hearers or self._declines(receiver, attempt, rts.end):
            yield cts_end
            failed()
            return
        yield cts_start

        cts = self._send(receiver, cts_start, self._cts_airtime) if self._transmitters[receiver].on else None
        self._reserve([receiver], receiver, cts_start, cts_end)
        yield cts_end

        hearers = []
        if cts is not None and self._transmitters[receiver].on:
            hearers = self._finish(cts, attempt)
            _note_collision(cts, sender, attempt, receiver)
        self._reserve([host for host in hearers if host != sender], receiver, cts_end, attempt.end)
        if sender not in hearers:
            failed()
            return
        yield cts_end + self._sifs

        self._reserve(bystanders, sender, cts_end + self._sifs, attempt.end)  # they see that the RTS has succeeded
        cleared()

    def _send(self, host: int, now: float, airtime: float) -> Transmission:
        """Put an RTS or a CTS on the air. To the channel, it is a broadcast, because every host may decode it."""
        transmission = Transmission(Frame(host, None, b""), now, now + airtime, self._neighborhood.of[host])
        self._channel.start(transmission, now, airtime)
        self._transmitters[host].sent += airtime
        self.airtime += airtime
        return transmission

    def _finish(self, control: Transmission, attempt: Transmission) -> list[int]:
        """Return the hosts that have decoded an RTS or a CTS, and capture it."""
        sender = control.frame.sender
        reached = self._channel.finish(control)
        collided = control.collided or {}
        hearers = [host for host in reached if host not in collided and self._transmitters[host].on]
        hearers = [host for host in hearers if not self._is_lost(sender, host, control.start)]
        if self._capture is not None:
            frame = HandshakeFrame(sender, attempt.frame, self._rate, attempt.end - control.end)
            self._capture.handshake(frame, hearers, control.end)
        return hearers

    def _declines(self, receiver: int, attempt: Transmission, now: float) -> bool:
        """Return whether a receiver must not answer the RTS that it has just decoded, and note the reason."""
        if self.nav[receiver] > now + ROUNDING:
            rival: int | None = self._reserved_by[receiver]
        else:
            rival = self._channel.prevents_cts(receiver, now)
        if rival is not None:
            attempt.mark_collision(receiver, rival)
        return rival is not None

    def _reserve(self, hosts: list[int], by: int, now: float, until: float) -> None:
        for host in hosts:
            if until > self.nav[host]:
                self.nav[host] = until
                self._reserved_by[host] = by
                if host in self._backoffs:
                    self._backoffs[host].freeze(now, until)


def _note_collision(control: Transmission, addressee: int, attempt: Transmission, receiver: int) -> None:
    """Blame the failure of the attempt on any frame that has spoiled an RTS or a CTS at its addressee."""
    if control.collided is not None and addressee in control.collided:
        attempt.mark_collision(receiver, control.collided[addressee])
