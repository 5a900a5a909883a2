"""One transmission of an event, and the outcomes that a trace can show."""

from collections.abc import Mapping, Sequence
from typing import NamedTuple

# What became of a transmission at one receiver.
RECEPTIONS = {
    "received": "the host got its first copy, or a fragment of that",
    "duplicate": "the host had the event already",
    "overheard": "the host got a frame that was meant for others",
    "partly_received": "the host got this fragment, but no record shows that it got the whole event",
    "collided": "the frame overlapped with one of `interferer`, which may be the host's own",
    "faded": "the frame was lost to a weak signal, or to `radio.loss`",
    "out_of_range": "the recipient was out of range",
    "down": "the recipient was down",
    "unconfirmed": "no record or capture shows that the recipient got this copy",
}
# What a host did with the event.
ACTIONS = {
    "published": "a client published the event",
    "delivered": "a client got the event",
    "dropped": "the host dropped the event, usually from a queue",
    "not_sent": "the host queued the event, and the radio never transmitted that copy",
    "not_forwarded": "the host had the event, and sent it to nobody",
}
FAILURES = ("collided", "faded", "out_of_range", "down", "unconfirmed")


class Transmission(NamedTuple):
    """A frame that carried an event or, if only the nodes' records are known, a hop. Times are in s."""

    start: float
    end: float  # equals `start` if unknown
    sender: int
    recipients: Sequence[int] | None  # None: all hosts in range
    attempt: int | None  # of a unicast, from 1; None for a broadcast, or if unknown
    message: str | None  # the type of the message that held the event
    receivers: dict[str, list[int]]  # by key of RECEPTIONS, without empty lists
    interferers: Mapping[int, int]  # by host in `receivers["collided"]`

    @property
    def is_fragment(self) -> bool:
        """Whether the frame held only a part of the event."""
        return self.message is not None and self.message.endswith("_FRAGMENT")

    def in_order(self) -> list[tuple[str, list[int]]]:
        """Return the items of `receivers` in the order of RECEPTIONS."""
        return [(outcome, self.receivers[outcome]) for outcome in RECEPTIONS if outcome in self.receivers]

    def outcome_at(self, host: int) -> str | None:
        """Return a key of RECEPTIONS, or None if the transmission did not concern the host."""
        return next((outcome for outcome, hosts in self.receivers.items() if host in hosts), None)


class Action(NamedTuple):
    """Something that a host did with an event, at time `t` (s)."""

    t: float
    host: int
    outcome: str  # a key of ACTIONS
    detail: str | None = None


def radio_transmission(
    message: str,
    start: float,
    end: float,
    sender: int,
    recipients: list[int] | None,
    attempt: int | None,
    received: list[int],
    collided: list[int] | None,
    interferers: list[int] | None,
    faded: list[int] | None,
) -> Transmission:
    """Return a transmission from the medium's lists of hosts. A recipient in none of them was out of range."""
    receivers = {"received": received} if received else {}
    if collided:
        receivers["collided"] = collided
    if faded:
        receivers["faded"] = faded
    if recipients and recipients != received:
        in_range = {host for hosts in receivers.values() for host in hosts}
        if beyond := [host for host in recipients if host not in in_range]:
            receivers["out_of_range"] = beyond
    by_host = dict(zip(collided, interferers or (), strict=False)) if collided else {}
    return Transmission(start, end, sender, recipients, attempt, message, receivers, by_host)
