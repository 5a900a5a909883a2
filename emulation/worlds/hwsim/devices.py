"""802.11 frame I/O on the hosts' mac80211_hwsim radios.

A radio hands over every frame, including beacons, and receives a status with the attempts, rate and acknowledgement.
Rates and retries therefore come from the radio model.
"""

from collections.abc import Sequence
from functools import partial
from os import write
from pathlib import Path

from roamcast.emulation.linux import genetlink, port
from roamcast.emulation.radio.frame import Frame
from roamcast.emulation.realtime.medium.carrier import Power, RadioModel, device_drops
from roamcast.emulation.realtime.medium.ports import Port
from roamcast.emulation.realtime.plan import CarrierContext
from roamcast.emulation.worlds.hwsim import frames, radio
from roamcast.emulation.worlds.hwsim.captures import AirCaptures, RadioCaptures
from roamcast.emulation.worlds.hwsim.radio_frame import RadioFrame
from roamcast.emulation.worlds.hwsim.shared_timers import SharedTimers


class Radios:
    """`Devices` for mac80211_hwsim radios."""

    overhead = frames.CHECK_BYTES

    def __init__(self, radios: Sequence[bytes], frequency: int, context: CarrierContext, power: Power) -> None:
        """`radios` has hwsim's address of each radio. Real devices send on `frequency` (MHz)."""
        self.refused = 0
        self._captures: AirCaptures | None = None
        self._now = context.scheduler.now
        self._endpoints = context.endpoints
        self._stations = context.stations
        self._power = power
        self._ports = {host: Port(context, host, context.endpoints[host]) for host in context.stations.ports}
        self._frequency = frequency
        self._radios = radios
        self._timers = SharedTimers(context.plan.scenario.run.seed)
        self._senders = {address: number for number, address in enumerate(radios) if number not in self._ports}
        with genetlink.open_socket() as control:
            self._family = genetlink.family(control, radio.HWSIM)

    def frame(self, host: int, data: bytes) -> RadioFrame | None:
        if host in self._ports:
            return self._from_device(host, data)
        result = frames.read(data)
        if isinstance(result, frames.Sent):
            if (sender := self._senders.get(result.radio)) is not None:
                return self._from_radio(sender, result)
            # This radio is no part of the run, as that of a station whose place a real device has taken.
            self._write(host, frames.report(self._family, result, (), acknowledged=False, signal=0))
        elif result is not None and result.sequence == frames.ARRIVAL:
            self.refused += 1  # its radio is off, or on another channel
        return None

    def delay(self, frame: Frame) -> float:
        if frame.destination is not None or frame.sender in self._ports:
            return 0.0
        return self._timers.delay(frame.sender, frame.payload, self._now())

    def deliver(self, receiver: int, frame: Frame) -> None:
        assert isinstance(frame, RadioFrame)
        if receiver in self._ports:
            ethernet = frames.to_ethernet(frame.payload)
            if ethernet is not None and (translated := self._ports[receiver].to_device(ethernet)) is not None:
                self._write(receiver, translated)
            return
        if not frame.content:
            frame.content = frames.content(frame.payload, frame.attempt.received, frame.frequency)
        signal = frame.signal(receiver, self._power)
        self._write(receiver, frames.arrival(self._family, self._radios[receiver], signal, frame.content))

    def done(self, frame: Frame) -> None:
        """Report the transmission status to the sender."""
        assert isinstance(frame, RadioFrame)
        sender = frame.sender
        to = frame.destination
        if self._captures is not None:
            self._captures.done(frame, self._now())
        if frame.sent is None:
            return
        signal = round(self._power(to, sender)) if frame.acknowledged and to is not None else 0
        self._write(sender, frames.report(self._family, frame.sent, frame.attempts, frame.acknowledged, signal))

    def captures(self, folder: Path, max_bytes: int | None) -> AirCaptures:
        self._captures = RadioCaptures(folder, len(self._radios), self._power, max_bytes)
        return self._captures

    def dropped(self, host: int, interface: str) -> int:
        return device_drops(interface) + radio.dropped(interface)

    def _from_radio(self, sender: int, sent: frames.Sent) -> RadioFrame:
        return RadioFrame(sender, self._owner(sent.to), sent.data, sent.frequency, sent)

    def _from_device(self, host: int, received: bytes) -> RadioFrame | None:
        if (ethernet := self._ports[host].to_medium(received)) is None:
            return None
        if len(ethernet) > port.MAX_FRAME_BYTES:
            self.refused += 1
            return None
        data = frames.from_ethernet(ethernet)
        return None if data is None else RadioFrame(host, self._owner(ethernet[:6]), data, self._frequency)

    def _owner(self, address: bytes) -> int | None:
        """Return the radio that has a MAC address; None for a group's, and NOBODY for an unknown one."""
        return self._stations.owner(address)

    def _write(self, host: int, message: bytes) -> None:
        try:
            write(self._endpoints[host], message)
        except OSError:
            self.refused += 1


def carrier(context: CarrierContext) -> RadioModel:
    """Return the carrier of the world hwsim."""
    radios = [b"" if namespace < 0 else radio.station(namespace) for namespace in context.namespaces]
    return RadioModel(context, partial(Radios, radios, frames.FREQUENCY))
