"""The state of one host's transmitter."""

from collections import deque

from roamcast.emulation.radio.backoff import Backoff
from roamcast.emulation.radio.frame import Frame


class Transmitter:
    """The current frame, the queue and the back-off state."""

    __slots__ = ("backoff", "frame", "host", "leaving", "generation", "on", "sent", "waiting")

    def __init__(self, host: int, backoff: Backoff) -> None:
        self.host = host
        self.frame: Frame | None = None
        self.waiting: deque[Frame] = deque()
        self.backoff = backoff
        self.on = True
        self.sent = 0.0  # s of all kinds of frames, in the whole run
        self.leaving = False  # switches off once the queue is empty
        self.generation = 0  # incremented on switch-off, which cancels pending actions
