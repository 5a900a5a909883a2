"""How fast local programs may fill the disk budget with records that thinning keeps.

The analysis needs all of these records, so none is left out: the request waits or is refused instead. All programs
share the rates, because one could evade its own by connecting again.
"""

from __future__ import annotations

import trio

from roamcast.node.bucket import Bucket

AT_ONCE = 1 / 8  # of the budget, for filters and for publications each
FILTERS = 1 / 2 / 86400  # of the budget per second
PUBLICATIONS = 1 / 2 / 3600  # likewise
LEAST = 8000  # bytes of publications per second, so that a small budget does not slow down an ordinary program
STANDING = 1 / 32  # of the budget; each piece repeats the filters that stand
FRAME = 128  # bytes of a record besides its filter or attributes, roughly
SIP = 256  # bytes that a waiting publication gets in its turn, so that long ones do not hold up short ones
PATIENCE = 5.0  # s, half of a client's timeout


class Ration:
    """Sizes are bytes of records, and `now` is the node's time in s."""

    def __init__(self, budget: int) -> None:
        self.most_standing = int(budget * STANDING)
        self.filter_rate = max(round(budget * FILTERS), 1)
        self.publication_rate = max(round(budget * PUBLICATIONS), LEAST)
        self._standing = 0
        self._filters = Bucket(int(budget * AT_ONCE), self.filter_rate, 0.0)
        self._publications = Bucket(int(budget * AT_ONCE), self.publication_rate, 0.0)  # by trio's clock
        self._line = trio.StrictFIFOLock()

    def lacks(self, size: int, now: float) -> tuple[str, int] | None:
        """The limit that one more subscription or advertisement would exceed: what it counts, and its value."""
        if self._standing + size > self.most_standing:
            return "standing filters", self.most_standing
        if not self._filters.holds(size + FRAME, now):
            return "new filters, a second", self.filter_rate
        return None

    def begin(self, size: int, now: float) -> None:
        """A filter's record is written. That of its end is paid now, so that ending is never refused."""
        self._standing += size
        self._filters.charge(size + FRAME, now)

    def end(self, size: int) -> None:
        self._standing -= size

    def take(self, size: int) -> bool:
        """Pay for a publication, if there is enough and nobody waits."""
        return not self._line.locked() and self._publications.take(size, trio.current_time())

    async def earn(self, size: int) -> bool:
        """Pay for a publication in turns with all that wait. Returns False if that takes too long."""
        with trio.move_on_after(PATIENCE):
            for paid in range(0, size, SIP):
                async with self._line:
                    await trio.sleep(self._publications.wait(trio.current_time()))
                    self._publications.charge(min(SIP, size - paid), trio.current_time())
            return True
        return False
