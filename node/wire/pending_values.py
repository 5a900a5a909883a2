"""Stored events that wait for a slow client. A new subscriber can get more of them at once than its queue holds."""

from roamcast.node.wire.events import BufferedEvent, size_of


class PendingValues:
    """The latest event of each key, in a FIFO queue of at most `max_bytes`. The store shares the events' memory."""

    def __init__(self, max_bytes: int) -> None:
        self.events: dict[str, BufferedEvent] = {}
        self._room = max_bytes

    def put(self, key: str, buffered: BufferedEvent) -> bool:
        """Remove the key's previous event, and append this one. Return False if it does not fit."""
        self.pop(key)
        size = size_of(buffered.event)
        if size > self._room:
            return False
        self._room -= size
        self.events[key] = buffered
        return True

    def pop(self, key: str) -> BufferedEvent | None:
        """Remove and return the key's event, if there is one."""
        buffered = self.events.pop(key, None)
        if buffered is not None:
            self._room += size_of(buffered.event)
        return buffered
