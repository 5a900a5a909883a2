"""The medium's frames between mac80211_hwsim radios."""

from roamcast.emulation.radio.frame import Frame
from roamcast.emulation.realtime.medium.carrier import Power
from roamcast.emulation.worlds.hwsim import frames


class RadioFrame(Frame):
    """A frame between radios: 802.11 header and body."""

    __slots__ = ("_planned", "content", "frequency", "sent", "signals")

    def __init__(
        self, sender: int, destination: int | None, data: bytes, frequency: int, sent: frames.Sent | None = None
    ) -> None:
        """`frequency` is in MHz. `sent` is hwsim's message, for the status report; None for a real device's frame."""
        super().__init__(sender, destination, data)
        self.frequency = frequency
        self.sent = sent
        self.content = b""  # cached netlink attributes, shared by all receivers
        self.signals: dict[int, int] = {}  # dBm by receiver
        self._planned: tuple[frames.Attempt, ...] = ()

    def plan(self, attempts: tuple[frames.Attempt, ...]) -> None:
        """Have the medium make these attempts, instead of choosing rates and retries itself."""
        self._planned = attempts
        self.rates = tuple([attempt.bitrate for attempt in attempts])

    @property
    def attempt(self) -> frames.Attempt:
        """The latest attempt."""
        return self._planned[self.tries - 1] if self._planned else frames.attempt_at(self.bitrate, self.frequency)

    @property
    def attempts(self) -> tuple[frames.Attempt, ...]:
        """The attempts so far. If the medium has chosen their rates, all count at that of the latest."""
        return self._planned[: self.tries] if self._planned else (self.attempt,) * self.tries

    def signal(self, receiver: int, power: Power) -> int:
        """Return the received power in dBm, measured once per receiver."""
        result = self.signals.get(receiver)
        if result is None:
            result = self.signals[receiver] = round(power(self.sender, receiver))
        return result
