"""The interface between channel access and reception, and its implementation for the unit disk."""

from abc import ABC, abstractmethod
from collections.abc import Sequence

from roamcast.emulation.radio.backoff import ROUNDING, Backoff
from roamcast.emulation.radio.busy_time import BusyTime
from roamcast.emulation.radio.frame import Frame, Transmission
from roamcast.emulation.radio.neighborhood import Neighborhood
from roamcast.topologies.scenario.schema.radio import AnyRadio


class Channel(ABC):
    """Decides which hosts sense a transmission, and which can decode it. Times are in s."""

    busy_time: BusyTime
    resets_nav: bool  # whether the reservation of an RTS ends early if no unicast follows (clause 10.3.2.4)

    @abstractmethod
    def senses(self, host: int, now: float) -> bool:
        """Return whether the host has sensed a frame within the last DIFS. Sensing takes one slot."""

    @abstractmethod
    def busy_until(self, host: int) -> float:
        """Return when the frames that the host has sensed so far end."""

    @abstractmethod
    def unicast_rate(self, sender: int, receiver: int, failures: int, now: float) -> float:
        """Return the rate (bit/s) for a unicast that has failed `failures` times."""

    @abstractmethod
    def start(self, transmission: Transmission, now: float, airtime: float) -> None:
        """Put a frame on the air, and freeze the back-offs of the hosts that sense it."""

    @abstractmethod
    def finish(self, transmission: Transmission) -> Sequence[int]:
        """Complete `transmission.collided`, and return the addressees that could decode it on a quiet channel."""

    @abstractmethod
    def acknowledge(self, transmission: Transmission, receiver: int) -> bool:
        """Send the receiver's acknowledgement, and return whether it reaches the sender."""

    @abstractmethod
    def take_occupancy(self) -> Sequence[float]:
        """Return by host the total duration of the frames sent or sensed since the previous call."""

    def prevents_cts(self, host: int, now: float) -> int | None:
        """Return the sender of any frame that keeps a host with an idle NAV from answering an RTS."""
        return None


class DiskChannel(Channel):
    """A `Channel` on which all hosts in range sense a frame, and frames that overlap at a host are both lost there."""

    def __init__(self, radio: AnyRadio, neighborhood: Neighborhood, backoffs: dict[int, Backoff]) -> None:
        """`backoffs` is the medium's live mapping of the running counters, by host."""
        count = len(neighborhood.of)
        self._neighborhood = neighborhood
        self._backoffs = backoffs
        self._slot = radio.phy.slot
        self._difs = radio.phy.difs
        self._data_rate = radio.data_rate
        self._carrier_sense = radio.carrier_sense
        silence = Transmission(Frame(-1, None, b""), -1.0, -1.0, ())
        self._on_air = [silence] * count  # by host: the audible transmission that ends last
        self._busy_since = [-1.0] * count  # when each host's channel last ceased to be idle for DIFS
        self._sent = [0.0] * count  # s
        self.busy_time = BusyTime(count)
        self.resets_nav = True

    def senses(self, host: int, now: float) -> bool:
        return self._busy_since[host] + self._slot - ROUNDING <= now < self._on_air[host].end + self._difs - ROUNDING

    def busy_until(self, host: int) -> float:
        return self._on_air[host].end

    def unicast_rate(self, sender: int, receiver: int, failures: int, now: float) -> float:
        return self._data_rate

    def start(self, transmission: Transmission, now: float, airtime: float) -> None:
        sender = transmission.frame.sender
        end = transmission.end
        self._sent[sender] += end - now
        hosts = [sender, *transmission.receivers]
        self.busy_time.add(hosts, now, end)
        receivers = transmission.receivers if self._carrier_sense else ()
        on_air = self._on_air
        busy_since = self._busy_since
        idle_before = now - self._difs + ROUNDING
        for host in [sender, *receivers]:
            heard = on_air[host]
            if heard.end <= idle_before:
                busy_since[host] = now
            elif heard.end > now:
                heard.mark_collision(host, sender)
                transmission.mark_collision(host, heard.frame.sender)
                if heard.end > end:
                    continue
            on_air[host] = transmission
        if backoffs := self._backoffs:
            for host in receivers:
                if host in backoffs:
                    backoffs[host].freeze(now, end)

    def finish(self, transmission: Transmission) -> Sequence[int]:
        return transmission.receivers

    def acknowledge(self, transmission: Transmission, receiver: int) -> bool:
        return self._neighborhood.symmetric or transmission.frame.sender in self._neighborhood.of[receiver]

    def take_occupancy(self) -> Sequence[float]:
        sent, self._sent = self._sent, [0.0] * len(self._sent)
        occupancy = sent.copy()
        if self._carrier_sense:  # uses the current neighbors, which spares an addition per frame and receiver
            for duration, receivers in zip(sent, self._neighborhood.of):
                for host in receivers:
                    occupancy[host] += duration
        return occupancy
