"""802.11 frame I/O on the hosts' mac80211_hwsim radios.

A radio hands over every frame, including beacons, and receives a status with the attempts, rate and acknowledgement.
Rates and retries therefore come from the radio model. Each radio has a radiotap capture and an Ethernet capture.
"""

from collections.abc import Sequence
from os import write
from pathlib import Path

from roamcast.emulation.capture import radiotap
from roamcast.emulation.capture.pcap import RADIOTAP, Captures
from roamcast.emulation.linux import genetlink, port
from roamcast.emulation.radio.frame import Frame
from roamcast.emulation.realtime.medium.carrier import Power, RadioModel, device_drops
from roamcast.emulation.realtime.medium.ports import Port
from roamcast.emulation.realtime.plan import CarrierContext
from roamcast.emulation.records import AppendOnlyFile
from roamcast.emulation.worlds.hwsim import frames, radio


class RadioFrame(Frame):
    """A frame between radios: 802.11 header and body."""

    __slots__ = ("content", "sent", "signals")

    def __init__(self, sender: int, destination: int | None, data: bytes, sent: frames.Sent | None = None) -> None:
        """`sent` is hwsim's message, needed for the status report; None for a real device's frame."""
        super().__init__(sender, destination, data)
        self.sent = sent
        self.content = b""  # cached netlink attributes, shared by all receivers
        self.signals: dict[int, int] = {}  # dBm by receiver

    @property
    def rate(self) -> int:
        """hwsim's index of the rate of the latest attempt."""
        return frames.rate_index(self.bitrate)

    def signal(self, receiver: int, power: Power) -> int:
        """Return the received power in dBm, measured once per receiver."""
        result = self.signals.get(receiver)
        if result is None:
            result = self.signals[receiver] = round(power(self.sender, receiver))
        return result


class Beacon(RadioFrame):
    """All radios' beacons are due at the same instant, so they would collide without a random delay."""

    __slots__ = ()
    defers = True


class RadioCaptures:
    """`FrameCaptures` that write N.air.pcap and N.pcap for each radio."""

    def __init__(self, folder: Path, hosts: int, power: Power, max_bytes: int | None) -> None:
        self._air = Captures(folder, hosts, 0.0, lambda frame: frame.payload, RADIOTAP, max_bytes)
        self._ethernet = Captures(folder, hosts, 0.0, lambda frame: frame.ethernet or b"", max_bytes=max_bytes)
        self._power = power
        self._in_flight: set[Frame] = set()  # unicasts whose outcome is open, at most one per radio

    def begin(self, epoch: float) -> None:
        self._air.begin(epoch)
        self._ethernet.begin(epoch)

    def files(self) -> Sequence[AppendOnlyFile]:
        return [*self._air.files(), *self._ethernet.files()]

    def sent(self, frame: Frame, time: float) -> None:
        frame.ethernet = frames.to_ethernet(frame.payload)
        if frame.ethernet is not None:
            self._ethernet.sent(frame, time)
        if frame.destination is None:
            self._capture_sent(frame, time, failed=False)
        else:
            self._in_flight.add(frame)

    def done(self, frame: Frame, time: float) -> None:
        """A unicast goes into its sender's 802.11 capture when its retries are known, as in a Linux monitor."""
        if frame in self._in_flight:
            self._in_flight.remove(frame)
            self._capture_sent(frame, time, failed=not frame.acknowledged)

    def received(self, frame: Frame, hosts: list[int], time: float) -> None:
        assert isinstance(frame, RadioFrame)
        if frame.ethernet is not None:
            self._ethernet.received(frame, hosts, time)
        rate = frames.RATES[frame.rate]
        for host in hosts:
            header = radiotap.header(rate, frames.FREQUENCY, frame.signal(host, self._power))
            self._air.note(host, time, header + frame.payload)

    def _capture_sent(self, frame: Frame, time: float, failed: bool) -> None:
        assert isinstance(frame, RadioFrame)
        header = radiotap.sent_header(frames.RATES[frame.rate], frames.FREQUENCY, frame.tries - 1, failed)
        self._air.note(frame.sender, time, header + frame.payload)


class Radios:
    """`Devices` for mac80211_hwsim radios."""

    overhead = frames.CHECK_BYTES

    def __init__(self, context: CarrierContext, power: Power) -> None:
        self.refused = 0
        self._captures: RadioCaptures | None = None
        self._now = context.scheduler.now
        self._endpoints = context.endpoints
        self._stations = context.stations
        self._power = power
        self._ports = {host: Port(context, host, context.endpoints[host]) for host in context.stations.ports}
        self._radios = [b"" if namespace < 0 else radio.station(namespace) for namespace in context.namespaces]
        with genetlink.open_socket() as control:
            self._family = genetlink.family(control, radio.HWSIM)

    def frame(self, host: int, data: bytes) -> RadioFrame | None:
        if host in self._stations.ports:
            return self._from_device(host, data)
        result = frames.read(data)
        if isinstance(result, frames.Sent):
            return self._make_frame(host, result.data, result)
        if result is not None and result.sequence == frames.ARRIVAL:
            self.refused += 1  # its radio is off
        return None

    def deliver(self, receiver: int, frame: Frame) -> None:
        assert isinstance(frame, RadioFrame)
        if receiver in self._stations.ports:
            ethernet = frames.to_ethernet(frame.payload)
            if ethernet is not None and (translated := self._ports[receiver].to_device(ethernet)) is not None:
                self._write(receiver, translated)
            return
        if not frame.content:
            frame.content = frames.content(frame.payload, frame.rate)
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
        self._write(
            sender,
            frames.report(
                self._family, self._radios[sender], frame.sent, frame.rate, frame.tries, frame.acknowledged, signal
            ),
        )

    def captures(self, folder: Path, max_bytes: int | None) -> RadioCaptures:
        self._captures = RadioCaptures(folder, len(self._endpoints), self._power, max_bytes)
        return self._captures

    def dropped(self, host: int, interface: str) -> int:
        return device_drops(interface) + radio.dropped(interface)

    def _from_device(self, host: int, received: bytes) -> RadioFrame | None:
        if (ethernet := self._ports[host].to_medium(received)) is None:
            return None
        if len(ethernet) > port.MAX_FRAME_BYTES:
            self.refused += 1
            return None
        data = frames.from_ethernet(ethernet)
        return None if data is None else self._make_frame(host, data)

    def _make_frame(self, host: int, data: bytes, sent: frames.Sent | None = None) -> RadioFrame:
        to = self._stations.owner(data[4:10])
        kind = Beacon if data[0] == frames.BEACON_FRAME else RadioFrame
        return kind(host, to, data, sent)

    def _write(self, host: int, message: bytes) -> None:
        try:
            write(self._endpoints[host], message)
        except OSError:
            self.refused += 1


def carrier(context: CarrierContext) -> RadioModel:
    """Return the carrier of the world hwsim."""
    return RadioModel(context, Radios)
