"""Whose datagram a real node handles next, and whose it drops when more come than it can handle.

One datagram can take a hundred times as long as another, and addresses cost an attacker nothing. So processor time is
shared among *accounts*, by start-time fair queueing (Goyal, Vin and Cheng, SIGCOMM 1996). Each address of a partner has
one, and all other senders share one. Within an account, the senders take turns.
"""

from __future__ import annotations

from collections import deque

from node.memory import Memory

OF_ONE, WAITING = 512, 1024  # datagrams that wait: of one sender, and of all

Sender = tuple[str, int]  # address and port


class _Account:
    __slots__ = ("queues", "size")

    def __init__(self) -> None:
        self.queues: dict[Sender, deque[bytes]] = {}  # whose turn is next first
        self.size = 0


class Turns:
    def __init__(self) -> None:
        self._accounts: dict[str, _Account] = {}  # those with datagrams, by address; "" for strangers
        self._due: Memory[str, float] = Memory(WAITING)  # s of processor time at which each is served next
        self._served = "", 0.0  # the latest account, and when it was due
        self._size = 0

    def __len__(self) -> int:
        return self._size

    def put(self, sender: Sender, datagram: bytes, partner: bool) -> bool:
        """Returns False if a datagram was dropped for want of room: this one, or one of the fullest account."""
        name = sender[0] if partner else ""
        account = self._accounts.get(name)
        if account is None:
            account = self._accounts[name] = _Account()
            self._due.remember(name, max(self._due.get(name, 0.0), self._served[1]))
        queue = account.queues.setdefault(sender, deque())
        if len(queue) == OF_ONE:
            return False
        queue.append(datagram)
        account.size += 1
        self._size += 1
        if self._size <= WAITING:
            return True
        self._pop(max(self._accounts, key=lambda one: self._accounts[one].size))
        return False

    def take(self) -> tuple[Sender, bytes]:
        """The next datagram; some must wait."""
        name = min(self._accounts, key=lambda one: self._due.get(one, 0.0))
        self._served = name, self._due.get(name, self._served[1])
        return self._pop(name)

    def charge(self, seconds: float) -> None:
        """The datagram that was taken last has taken so long."""
        name, due = self._served
        self._due.remember(name, due + seconds)

    def _pop(self, name: str) -> tuple[Sender, bytes]:
        account = self._accounts[name]
        sender = next(iter(account.queues))
        queue = account.queues.pop(sender)
        datagram = queue.popleft()
        if queue:
            account.queues[sender] = queue
        account.size -= 1
        self._size -= 1
        if not account.size:
            del self._accounts[name]
        return sender, datagram
