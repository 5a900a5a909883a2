"""The captures of mac80211_hwsim radios, which the medium writes as a monitor in the kernel would."""

from collections.abc import Sequence
from pathlib import Path

from roamcast.emulation.capture import radiotap
from roamcast.emulation.capture.pcap import RADIOTAP, Captures
from roamcast.emulation.radio.frame import Frame, HandshakeFrame
from roamcast.emulation.realtime.medium.carrier import Power
from roamcast.emulation.records import AppendOnlyFile
from roamcast.emulation.worlds.hwsim import frames
from roamcast.emulation.worlds.hwsim.radio_frame import RadioFrame


class AirCaptures:
    """`FrameCaptures` that write N.air.pcap for the radios of `hosts`."""

    def __init__(self, folder: Path, hosts: Sequence[int], power: Power, max_bytes: int | None) -> None:
        self._air = Captures(folder, hosts, 0.0, lambda frame: frame.payload, RADIOTAP, max_bytes)
        self._positions = {host: position for position, host in enumerate(hosts)}
        self._power = power
        self._in_flight: set[Frame] = set()  # unicasts whose outcome is open, at most one per radio

    def begin(self, epoch: float) -> None:
        self._air.begin(epoch)

    def files(self) -> Sequence[AppendOnlyFile]:
        return self._air.files()

    def sent(self, frame: Frame, time: float) -> None:
        if frame.sender not in self._positions:
            return
        if frame.destination is None:
            self._capture_sent(frame, time, failed=False)
        else:
            self._in_flight.add(frame)

    def done(self, frame: Frame, time: float) -> None:
        """A unicast goes into its sender's capture when its retries are known, as in a Linux monitor."""
        if frame in self._in_flight:
            self._in_flight.remove(frame)
            self._capture_sent(frame, time, failed=not frame.acknowledged)

    def received(self, frame: Frame, hosts: list[int], time: float) -> None:
        assert isinstance(frame, RadioFrame)
        rate = frame.attempt.captured
        for host in hosts:
            if host in self._positions:
                header = radiotap.header(rate, frame.frequency, frame.signal(host, self._power))
                self._air.note(self._positions[host], time, header + frame.payload)

    def handshake(self, frame: HandshakeFrame, hosts: list[int], time: float) -> None:
        unicast = frame.unicast
        assert isinstance(unicast, RadioFrame)
        encode = frames.rts if frame.sender == unicast.sender else frames.cts
        data = encode(unicast.payload, frame.duration)
        rate = frames.attempt_at(frame.bitrate, unicast.frequency).captured
        if frame.sender in self._positions:
            header = radiotap.sent_header(rate, unicast.frequency, retries=0, failed=False)
            self._air.note(self._positions[frame.sender], time, header + data)
        for host in hosts:
            if host in self._positions:
                header = radiotap.header(rate, unicast.frequency, round(self._power(frame.sender, host)))
                self._air.note(self._positions[host], time, header + data)

    def _capture_sent(self, frame: Frame, time: float, failed: bool) -> None:
        assert isinstance(frame, RadioFrame)
        repeats = max(frame.tries - frame.unanswered - 1, 0)  # each RTS is a frame of its own in the capture
        header = radiotap.sent_header(frame.attempt.captured, frame.frequency, repeats, failed)
        self._air.note(self._positions[frame.sender], time, header + frame.payload)


class RadioCaptures(AirCaptures):
    """`AirCaptures` for all hosts of an open ad hoc network, which also write its Ethernet frames to N.pcap."""

    def __init__(self, folder: Path, hosts: int, power: Power, max_bytes: int | None) -> None:
        super().__init__(folder, range(hosts), power, max_bytes)
        self._ethernet = Captures(folder, hosts, 0.0, lambda frame: frame.ethernet or b"", max_bytes=max_bytes)

    def begin(self, epoch: float) -> None:
        super().begin(epoch)
        self._ethernet.begin(epoch)

    def files(self) -> Sequence[AppendOnlyFile]:
        return [*super().files(), *self._ethernet.files()]

    def sent(self, frame: Frame, time: float) -> None:
        frame.ethernet = frames.to_ethernet(frame.payload)
        if frame.ethernet is not None:
            self._ethernet.sent(frame, time)
        super().sent(frame, time)

    def received(self, frame: Frame, hosts: list[int], time: float) -> None:
        if frame.ethernet is not None:
            self._ethernet.received(frame, hosts, time)
        super().received(frame, hosts, time)
