"""Credit-based flow control between a node and a durable subscriber, as in AMQP 1.0, section 2.6.7."""

# A node may send this many bytes ahead of the program. Half of the window, which is granted at a time, holds the
# largest payload. Any further backlog stays in the publishers' logs, and takes no memory here.
WINDOW = 512 << 10
# An event, a gap notice or a cursor counts as this many bytes beside any payload, so that the window also limits the
# number of small updates.
UPDATE_COST = 1024


class CreditWindow:
    """Counts the updates that a program has taken from one connection, and returns them as credit."""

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
