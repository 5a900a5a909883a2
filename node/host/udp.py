"""A node's radio on a real host: one UDP socket on one interface, over IPv4 broadcast or IPv6 multicast.

What cannot be sent is lost, as over any radio. If the interface goes down, changes its address, vanishes or
returns, the radio follows it by name.

The radio learns a node's address only from a datagram that the core has accepted. While the core handles a datagram,
an answer to its sender goes to where it came from, so that a challenge needs no address to be learned.

Received datagrams wait in one FIFO queue, which holds a longer burst than the kernel's default socket buffer.
"""

from __future__ import annotations

import errno
import socket
import struct
from collections import deque
from collections.abc import Callable
from typing import Protocol

import trio

from roamcast.node import schema
from roamcast.node.host import DaemonError, print_status
from roamcast.node.host.interface import Bell, Look, look, managed, misses_neighbors, named
from roamcast.node.host.record_kinds import RECEIVE_QUEUE
from roamcast.node.host.rssi import SignalMonitor, stations
from roamcast.node.host.send_buffer import Room, look_up
from roamcast.node.host.settings import Settings
from roamcast.node.types import NodeId
from roamcast.node.util.containers import BoundedDict
from roamcast.node.util.ratelimit import RateLimiter

MAX_ADDRESSES = 1024  # nodes whose address is remembered; more than a node has partners
RECEIVE = 2048  # bytes; longer than any datagram of ours, so that an oversized one is seen to be one
FETCHED = 256  # datagrams that are taken from the kernel before each turn
MAX_QUEUED = 1024  # received datagrams; further ones are dropped
TIME_SLICE = 0.01  # s of handling datagrams before timers and local programs run
ECHOES = 2048  # broadcasts of ours of which the kernel may still bring us the echo; one turn can send hundreds
SAMPLE = 32  # one datagram in so many is recorded by who sends and who hears it: it aligns their clocks
IP_PKTINFO = 8  # linux/in.h; Python names it only from 3.12
IP_MTU_DISCOVER, IP_PMTUDISC_OMIT = 10, 5  # likewise

_HEADER = schema.header().layout


def source(address: str, from_port: int, to_port: int) -> bytes:
    """The source of a datagram as the core takes it, and as it stands under the tag: the IP address and both ports."""
    return _packed(address) + struct.pack("!HH", from_port, to_port)


def _packed(address: str) -> bytes:
    return socket.inet_pton(socket.AF_INET6 if ":" in address else socket.AF_INET, address.partition("%")[0])


def _named(datagram: bytes) -> tuple[int, ...]:
    """The id, epoch and counter that any bytes claim."""
    return _HEADER.unpack_from(datagram.ljust(_HEADER.size))[-3:]


class Ticking(Protocol):
    limiter: RateLimiter

    def tick(self) -> float:
        """Advance time, as before each input."""


class Receiver(Protocol):
    def datagram_received(self, datagram: bytes, signal: int | None, source: bytes, /) -> bool:
        """Handle a datagram that the radio received, with its signal (dBm) if that is known. Returns whether it was
        accepted."""

    def is_established(self, node: NodeId, /) -> bool:
        """Whether that node is a partner, which keeps its address."""


class UdpTransport:
    """Sends to and receives from one interface. What cannot be sent is counted in `unsent`."""

    def __init__(self, settings: Settings) -> None:
        self.unsent = 0
        self.refused = 0  # of these: by the kernel or for its full buffer, not for want of an address
        self.called = self.heard = 0  # broadcasts that the kernel took, datagrams of others
        self.interface = named(settings.interface, settings.address)
        self.record: Callable[..., None] | None = None  # for a field node: what the shell itself has to say
        self._family = settings.family
        self._broadcast = settings.broadcast
        self._port = settings.port
        self._from = ""  # the address of the datagram being handled
        self._asker: NodeId | None = None  # the sender that it names
        self._known: BoundedDict[NodeId, str] = BoundedDict(MAX_ADDRESSES)
        self._waiting: deque[tuple[str, int, bytes]] = deque()  # source address, source port, datagram
        self._echoes: dict[int, None] = {}  # by their hashes
        self._signals = SignalMonitor(self._resolve) if settings.config.make_before_break == "on" else None
        self._room = Room()
        self._scope: tuple[int, ...] = ()
        self._seen = look(self.interface, self._family)
        self._check(self._seen)
        self._take(self._seen)
        self._socket = self._open()

    def close(self) -> None:
        self._socket.close()

    # ---- sending --------------------------------------------------------------------------------
    def broadcast(self, datagram: bytes) -> None:
        if self._family == "ipv4":
            self._echoes[hash(datagram)] = None
            if len(self._echoes) > ECHOES:
                del self._echoes[next(iter(self._echoes))]
        self.called += self._send(datagram, self.broadcast_address)
        if self.record is not None and (counter := _HEADER.unpack_from(datagram)[-1]) % SAMPLE == 0:
            self.record("datagram_sent", counter=counter)

    def unicast(self, to: NodeId, datagram: bytes) -> None:
        address = self._from if to == self._asker else self._known.get(to)
        if address is None:
            self.unsent += 1
        elif self._seen is None or self._room.admits(self._socket, self._seen.number, address):
            self._send(datagram, address)
        else:
            self.unsent += 1
            self.refused += 1
            if self._room.is_due(address):
                self._resolve(address)

    def source(self) -> bytes:
        """What receivers see as the source of our datagrams."""
        return source(self.address, self._port, self._port)

    def _send(self, datagram: bytes, address: str) -> bool:
        """Whether the kernel took it."""
        try:
            self._socket.sendmsg([datagram], [self._pinned()], 0, (address, self._port, *self._scope))
        except OSError as error:  # a full queue, an interface that is down, a route that went
            if not self.unsent and not isinstance(error, BlockingIOError):
                print_status(f"{self.interface}: cannot send to {address} ({error.strerror}); the node continues")
            self.unsent += 1
            self.refused += 1
            return False
        return True

    def _pinned(self) -> tuple[int, int, bytes]:
        """Tell the kernel to send from the address that neighbors and the tag know; an interface may have several."""
        if self._family == "ipv6":
            return socket.IPPROTO_IPV6, socket.IPV6_PKTINFO, struct.pack("16sI", _packed(self.address), self._scope[-1])
        return socket.IPPROTO_IP, IP_PKTINFO, struct.pack("I4s4s", 0, _packed(self.address), bytes(4))

    # ---- receiving ------------------------------------------------------------------------------
    async def wait(self) -> None:
        """Wait until there is something to read, or the interface has changed."""
        if self._waiting:
            await trio.lowlevel.checkpoint()
            return
        try:
            await trio.lowlevel.wait_readable(self._socket)
        except trio.ClosedResourceError:
            pass

    def read(self, port: Ticking, broker: Receiver) -> bool:
        """Pass received datagrams to the broker, for one turn. Returns False after an error of an earlier datagram, or
        if the interface went down."""
        worked = self._fetch(port)
        end = port.tick() + TIME_SLICE
        while self._waiting and port.tick() <= end:
            self._from, source_port, datagram = self._waiting.popleft()
            self._hand(broker, datagram, source(self._from, source_port, self._port))
        return worked

    def _fetch(self, port: Ticking) -> bool:
        """Take what the kernel holds, except echoes of our own broadcasts. Returns False after an error."""
        for _ in range(FETCHED):
            try:
                datagram, (address, source_port, *_) = self._socket.recvfrom(RECEIVE)
            except BlockingIOError:
                return True
            except OSError:
                self.unsent += 1
                return False
            if address == self.address and source_port == self._port and hash(datagram) in self._echoes:
                continue
            self.heard += 1
            if len(self._waiting) < MAX_QUEUED:
                self._waiting.append((address, source_port, datagram))
            else:
                port.tick()
                port.limiter.limit_reached(RECEIVE_QUEUE, MAX_QUEUED)
        return True

    def _hand(self, broker: Receiver, datagram: bytes, came_from: bytes) -> None:
        node, epoch, counter = _named(datagram)
        self._asker = node
        try:
            accepted = broker.datagram_received(datagram, self._signal(), came_from)
        finally:
            self._asker = None
        if accepted:
            forgotten = self._known.put(node, self._from)
            while forgotten is not None and broker.is_established(forgotten[0]):
                forgotten = self._known.put(*forgotten)
            if self.record is not None and counter % SAMPLE == 0:
                self.record("datagram_heard", other=node, epoch=epoch, counter=counter)

    def _signal(self) -> int | None:
        if self._signals is None or self._seen is None:
            return None
        known = self._asker is not None and self._known.get(self._asker) == self._from
        return self._signals.of(self._seen.number, self._from.partition("%")[0], known)

    def _resolve(self, address: str) -> None:
        look_up(self._socket.family, self.interface, address, self._scope)

    # ---- the interface --------------------------------------------------------------------------
    def describe(self) -> str:
        """Describe this node's interface and addresses for people."""
        to = f"broadcast {self.broadcast_address}" if self._family == "ipv4" else "to all on the link"
        return f"{self.interface} ({self.address}, {to}, UDP port {self._port})"

    def warn(self) -> None:
        """Tell people if the interface is in a mode in which the node hears no neighbors, or lacks a signal, or if
        nobody will hear its broadcasts."""
        if self._broadcast is not None and misses_neighbors(self.interface, self._broadcast):
            print_status(
                f"broadcast: {self._broadcast} is not a broadcast address of {self.interface}, so neighbors will "
                "not hear this node; leave it out, or use 255.255.255.255"
            )
        if self._signals is not None and self._seen is not None:
            try:
                stations(self._seen.number)
            except OSError:
                print_status(
                    f"{self.interface} reports no signal, so make_before_break relies on lost beacons and retries"
                )
        if managed(self.interface):
            print_status(
                f"{self.interface} is in managed mode, so it hears only what an access point forwards, and no "
                "neighbor directly; "
                f"use `roamcast radio up {self.interface} --ibss NAME --channel N` for ad hoc mode"
            )

    async def follow(self, tick: Callable[[], object]) -> None:
        """Follow the interface when it goes down, changes its address, vanishes or returns. `tick()` is called before
        each record of that."""
        bell = Bell()
        try:
            self._tell(self._seen, tick)
            while True:
                await bell.rings()
                now = look(self.interface, self._family)
                if now != self._seen:
                    self._changed(now, tick)
        finally:
            bell.close()

    def _changed(self, now: Look | None, tick: Callable[[], object]) -> None:
        before, self._seen = self._seen, now
        name = self.interface
        if now is None:
            print_status(f"{name} has vanished; the node continues and uses it again when it returns")
        elif before is None or now.number != before.number:
            try:
                fresh = self._open()
            except DaemonError as error:
                print_status(f"{error}; trying again later")
                self._seen = before
                return
            trio.lowlevel.notify_closing(self._socket)
            self._socket.close()
            self._socket = fresh
            print_status(f"{name} is back" + (f" with the address {now.address}" if now.address else ""))
            self.warn()
        elif now.up != before.up:
            print_status(f"{name} is {'up again' if now.up else 'down; the node continues and waits for it'}")
        elif now.address is not None:
            print_status(f"{name} now has the address {now.address}")
        else:
            print_status(f"{name} has no {_NAMES[self._family]} address any more; the node continues and waits for one")
        self._take(now)
        self._tell(now, tick)

    def _take(self, seen: Look | None) -> None:
        """Use the addresses that there are; without one the last stays, and sending fails by itself."""
        if seen is not None and seen.address is not None:
            self.address = seen.address
            self.broadcast_address = self._broadcast or seen.broadcast or ""  # which _check has seen
            # flow and link, behind address and port
            self._scope = (0, seen.number) if self._family == "ipv6" else ()

    def _tell(self, seen: Look | None, tick: Callable[[], object]) -> None:
        if self.record is not None:
            tick()
            state = "gone" if seen is None else "up" if seen.up and seen.address else "down"
            self.record("interface", name=self.interface, state=state, address=seen and seen.address)

    def _check(self, seen: Look | None) -> None:
        """Raises DaemonError for an interface that a node cannot begin on."""
        name = self.interface
        if seen is None or seen.address is None:
            example = "10.77.0.1/24 brd +" if self._family == "ipv4" else "fe80::77:1/64"
            raise DaemonError(
                f"interface {name} has no {_NAMES[self._family]} address; give it one, for "
                "example "
                f"`ip address add {example} dev {name}`, or use `ip link set {name} up` if it "
                "then gets one itself"
            )
        if seen.broadcast is None and self._broadcast is None:
            # the kernel takes none for a loopback, and says nothing
            cure = (
                "give --broadcast 127.255.255.255"
                if seen.address.startswith("127.")
                else f"set one (`ip address change ... brd + dev {name}`) or give --broadcast"
            )
            raise DaemonError(f"interface {name} has no broadcast address; {cure}")

    def _open(self) -> socket.socket:
        """The socket on the interface as it is now. Raises DaemonError."""
        opened = socket.socket(
            socket.AF_INET6 if self._family == "ipv6" else socket.AF_INET, socket.SOCK_DGRAM | socket.SOCK_NONBLOCK
        )
        try:
            if self._family == "ipv6":
                opened.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, 1)
                opened.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_MULTICAST_LOOP, 0)
            else:
                opened.setsockopt(socket.SOL_SOCKET, socket.SO_BROADCAST, 1)
                # Ignore the path's MTU. One forged ICMP error lowers it, and a stranger can keep fragments from being
                # put together. In IPv6 it never falls below a datagram.
                opened.setsockopt(socket.IPPROTO_IP, IP_MTU_DISCOVER, IP_PMTUDISC_OMIT)
            try:
                opened.setsockopt(socket.SOL_SOCKET, socket.SO_BINDTODEVICE, self.interface.encode() + b"\0")
            except PermissionError:
                pass  # older kernels keep this for root; the addresses do without
            opened.bind(("", self._port))
        except OSError as error:
            opened.close()
            if error.errno == errno.EADDRINUSE:
                raise DaemonError(
                    f"UDP port {self._port} is in use on {self.interface}, perhaps by another node; "
                    "stop that, or give another --port"
                ) from None
            raise DaemonError(f"UDP port {self._port} on {self.interface}: {error.strerror}") from None
        return opened


_NAMES = {"ipv4": "IPv4", "ipv6": "IPv6 link-local"}
