"""Whose datagram a real node handles next, and whose it drops when more come than it can handle.

One datagram can take a hundred times as long as another, and addresses cost an attacker nothing. So processor time is
shared among *accounts*, by start-time fair queueing (Goyal, Vin and Cheng, SIGCOMM 1996). Each address of a partner has
one, and all other senders share one. Within an account, the senders take turns.

Anyone can make up hundreds of partners, and one round of their datagrams would outlast a link. So the time is first
shared among *bands*, in the same way: the oldest partner, the next two, the next four and so on, and the strangers.
A tree neighbor may count by the age of its link instead.

That does nothing for a partner who came after the crowd and its links, and no even share would: it may need more time
than each of them. But a crowd needs costly datagrams to keep the node busy. So the bands get half of the time, and the
other half goes to the *lightest* partner: the length of its next datagram, times what its recent ones took. To go
before a true neighbor, one must be shorter or cheaper than it. Length alone would shut out large events, and by cost
alone a crowd that has sent only beacons would go first.
"""

from __future__ import annotations

import math
from collections import defaultdict, deque

from roamcast.node.memory import Memory

OF_ONE, WAITING = 512, 1024  # datagrams that wait: of one sender, and of all
RECALLED = 16  # datagrams over which the cost is averaged, so that one stall does not make a partner heavy

Sender = tuple[str, int]  # address and port


class _Band:
    __slots__ = ("due", "now", "size")

    def __init__(self) -> None:
        self.due = 0.0  # s of processor time at which it is served next
        self.now = 0.0  # when its latest account was due
        self.size = 0


class _Account:
    __slots__ = ("band", "cost", "due", "name", "queues", "size", "weight")

    def __init__(self, name: str, band: _Band, cost: float) -> None:
        self.band = band
        self.cost = cost  # s that its recent datagrams took, on average
        self.weight = 0.0  # of its next datagram
        self.name = name  # the address; "" for strangers
        self.due = 0.0  # s of its band's processor time at which it is served next
        self.queues: dict[Sender, deque[bytes]] = {}  # whose turn is next first
        self.size = 0

    def weigh(self) -> None:
        if self.queues:
            self.weight = self.cost * len(next(iter(self.queues.values()))[0]) if self.name else math.inf


class Turns:
    def __init__(self) -> None:
        self._accounts: dict[str, _Account] = {}  # those with datagrams
        self._idle: Memory[str, _Account] = Memory(WAITING)  # those without, which keep their debts
        self._bands: defaultdict[int, _Band] = defaultdict(_Band)
        self._served, self._now = _Account("", _Band(), 0.0), 0.0  # the latest account, and when its band was due
        self._cost = 0.0  # as an account's, of all; a new one begins with it
        self._owed = 0.0  # s that the bands have had more than the lightest
        self._as_lightest = False  # how the latest datagram was chosen
        self._size = 0

    def __len__(self) -> int:
        return self._size

    def put(self, sender: Sender, datagram: bytes, rank: int) -> bool:
        """`rank`: 1 for the oldest partner or link, and so on; 0 for a stranger. Returns False if a datagram was
        dropped for want of room: this one, or the next of the heaviest in the fullest band that fills its places."""
        name = sender[0] if rank else ""
        account = self._accounts.get(name) or self._wake(name, self._bands[rank.bit_length()])
        queue = account.queues.get(sender)
        if queue is None:
            queue = account.queues[sender] = deque()
        elif len(queue) == OF_ONE:
            return False
        queue.append(datagram)
        account.size += 1
        account.band.size += 1
        self._size += 1
        account.weigh()
        if self._size <= WAITING:
            return True
        # Not the fullest account: a true neighbor sends more than each of a crowd.
        share = WAITING // len(self._accounts)
        self._pop(max(self._accounts.values(), key=lambda one: (one.size >= share, one.band.size, one.weight)))
        return False

    def _wake(self, name: str, band: _Band) -> _Account:
        """Being idle earns nothing, for an account or for a band."""
        idle = self._idle.pop(name, None)
        account = self._accounts[name] = idle or _Account(name, band, self._cost)
        if account.band is not band:
            account.band, account.due = band, 0.0
        account.due, band.due = max(account.due, band.now), max(band.due, self._now)
        return account

    def take(self) -> tuple[Sender, bytes]:
        """The next datagram; some must wait."""
        self._as_lightest = self._owed > 0.0 and len(self._accounts) > 1
        if self._as_lightest:
            account = self._served = min(self._accounts.values(), key=lambda one: one.weight)
        else:
            account = self._served = min(self._accounts.values(), key=lambda one: (one.band.due, one.due))
            self._now, account.band.now = account.band.due, account.due
        return self._pop(account)

    def charge(self, seconds: float) -> None:
        """The datagram that was taken last has taken so long."""
        account = self._served
        self._cost += (seconds - self._cost) / RECALLED
        account.cost += (seconds - account.cost) / RECALLED
        account.weigh()
        if self._as_lightest:
            self._owed -= seconds
        else:
            self._owed = min(self._owed, 0.0) + seconds  # it is not saved up
            account.due += seconds
            account.band.due += seconds

    def _pop(self, account: _Account) -> tuple[Sender, bytes]:
        sender = next(iter(account.queues))
        queue = account.queues.pop(sender)
        datagram = queue.popleft()
        if queue:
            account.queues[sender] = queue
        account.size -= 1
        account.band.size -= 1
        self._size -= 1
        account.weigh()
        if not account.size:
            self._idle.remember(account.name, self._accounts.pop(account.name))
        return sender, datagram
