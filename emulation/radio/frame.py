"""Frames, and the attempts to transmit them."""

from collections.abc import Callable
from typing import NamedTuple, Protocol

from roamcast.node.mypyc import mypyc_attr

NOISE = -1  # Stands for the interferer if noise alone has masked a frame's preamble.


@mypyc_attr(allow_interpreted_subclasses=True)
class Frame:
    """One datagram on its way through the medium."""

    __slots__ = (
        "acknowledged",
        "arrived",
        "bitrate",
        "destination",
        "ethernet",
        "on_give_up",
        "payload",
        "queued",
        "rates",
        "sender",
        "tries",
        "unanswered",
    )

    def __init__(self, sender: int, destination: int | None, payload: bytes) -> None:
        self.sender = sender
        self.destination = destination  # None: broadcast
        self.payload = payload
        self.queued = 0.0  # s, when the radio accepted the frame
        self.bitrate = 0.0  # bit/s of the latest attempt
        self.rates: tuple[float, ...] = ()  # bit/s of each possible attempt, if the sender has chosen them
        self.tries = 0
        self.unanswered = 0  # those of the tries that ended with an RTS, because no CTS came
        self.acknowledged = False
        self.arrived = False  # a retry after a lost acknowledgement is not handed up again
        self.ethernet: bytes | None = None  # the captured bytes, cached
        self.on_give_up: Callable[[], object] | None = None  # for a unicast whose last try is not acknowledged


class HandshakeFrame(NamedTuple):
    """The RTS of a unicast's sender, or the CTS of its receiver."""

    sender: int
    unicast: Frame
    bitrate: float  # bit/s
    duration: float  # s for which it reserves the channel after its end


class Capture(Protocol):
    """A recorder of the frames that each radio sends and receives."""

    def sent(self, frame: Frame, time: float) -> None: ...
    def received(self, frame: Frame, hosts: list[int], time: float) -> None: ...

    def handshake(self, frame: HandshakeFrame, hosts: list[int], time: float) -> None:
        """Record an RTS or a CTS that has just ended, and that these hosts have decoded."""


class Transmission:
    """One attempt to send a frame, from `start` to `end` (s), with any handshake and the wait for an acknowledgement.

    `receivers` are the hosts in range at the start. `collided` maps those that lost it to another frame
    to that frame's sender, which is the host itself if it was transmitting. It is None without a collision.
    """

    __slots__ = ("end", "frame", "receivers", "collided", "start")

    def __init__(self, frame: Frame, start: float, end: float, receivers: tuple[int, ...]) -> None:
        self.frame = frame
        self.start = start
        self.end = end
        self.receivers = receivers
        self.collided: dict[int, int] | None = None

    def mark_collision(self, host: int, interferer: int) -> None:
        if self.collided is None:
            self.collided = {}
        self.collided[host] = interferer
