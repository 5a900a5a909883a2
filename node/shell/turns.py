"""Whose datagram a real node handles next, and whose it drops when more come than it can handle.

One datagram can take a hundred times as long as another, and addresses cost an attacker nothing. So processor time is
shared among *accounts*, by start-time fair queueing (Goyal, Vin and Cheng, SIGCOMM 1996). Each address of a partner has
one, and all other senders share one. Within an account, the senders take turns.
"""

from __future__ import annotations

from collections import deque
from operator import attrgetter

from node.memory import Memory

OF_ONE, WAITING = 512, 1024  # datagrams that wait: of one sender, and of all

Sender = tuple[str, int]  # address and port
_DUE, _SIZE = attrgetter("due"), attrgetter("size")


class _Account:
    __slots__ = ("due", "name", "queues", "size")

    def __init__(self, name: str) -> None:
        self.name = name  # the address; "" for strangers
        self.due = 0.0  # s of processor time at which it is served next
        self.queues: dict[Sender, deque[bytes]] = {}  # whose turn is next first
        self.size = 0


class Turns:
    def __init__(self) -> None:
        self._accounts: dict[str, _Account] = {}  # those with datagrams
        self._idle: Memory[str, _Account] = Memory(WAITING)  # those without, which keep their debts
        self._served, self._now = _Account(""), 0.0  # the latest account, and when it was due
        self._size = 0

    def __len__(self) -> int:
        return self._size

    def put(self, sender: Sender, datagram: bytes, partner: bool) -> bool:
        """Returns False if a datagram was dropped for want of room: this one, or one of the fullest account."""
        name = sender[0] if partner else ""
        account = self._accounts.get(name)
        if account is None:
            account = self._accounts[name] = self._idle.pop(name) if name in self._idle else _Account(name)
            account.due = max(account.due, self._now)
        queue = account.queues.get(sender)
        if queue is None:
            queue = account.queues[sender] = deque()
        elif len(queue) == OF_ONE:
            return False
        queue.append(datagram)
        account.size += 1
        self._size += 1
        if self._size <= WAITING:
            return True
        self._pop(max(self._accounts.values(), key=_SIZE))
        return False

    def take(self) -> tuple[Sender, bytes]:
        """The next datagram; some must wait."""
        account = self._served = min(self._accounts.values(), key=_DUE)
        self._now = account.due
        return self._pop(account)

    def charge(self, seconds: float) -> None:
        """The datagram that was taken last has taken so long."""
        self._served.due += seconds

    def _pop(self, account: _Account) -> tuple[Sender, bytes]:
        sender = next(iter(account.queues))
        queue = account.queues.pop(sender)
        datagram = queue.popleft()
        if queue:
            account.queues[sender] = queue
        account.size -= 1
        self._size -= 1
        if not account.size:
            self._idle.remember(account.name, self._accounts.pop(account.name))
        return sender, datagram
