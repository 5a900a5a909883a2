"""Credit-based flow control between a node and a durable subscriber, as in AMQP 1.0, section 2.6.7."""

from __future__ import annotations

WINDOW = 512 << 10  # Bytes that a node may send ahead of the program.
UPDATE_COST = 1024  # Bytes that an event, a gap notice or a cursor counts beside any payload.


class CreditWindow:
    """The program's side of one connection."""

    def __init__(self) -> None:
        self._unreturned = WINDOW  # bytes

    def consume(self, payload_bytes: int) -> None:
        """Note that the program has taken an update."""
        self._unreturned += UPDATE_COST + payload_bytes

    def take_grant(self) -> int:
        """Return the credit to grant now, or 0 while less than half of the window is used."""
        if self._unreturned < WINDOW // 2:
            return 0
        grant, self._unreturned = self._unreturned, 0
        return grant
