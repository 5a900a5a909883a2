"""The UDP transport of a real host: one socket on one interface, with IPv4 broadcast or IPv6 multicast.

A node's address is learned only from an accepted datagram. A reply to the datagram being handled goes to that
datagram's source, so a challenge can reach an unverified sender.

Received datagrams wait in one FIFO queue, which holds a longer burst than the kernel's default socket buffer.
"""

import errno
import math
import socket
import struct
from collections import deque
from collections.abc import Callable
from functools import lru_cache
from typing import Protocol

from roamcast.node import schema
from roamcast.node.host import DaemonError, print_status
from roamcast.node.host.network import nl80211
from roamcast.node.host.network.interface import (
    POLL_INTERVAL,
    Connection,
    InterfaceState,
    LinkMonitor,
    bind_to_device,
    connection,
    interface_name,
    interface_state,
    is_managed,
    misses_neighbors,
)
from roamcast.node.host.network.rssi import SignalMonitor, has_signal_per_station, stations
from roamcast.node.host.network.send_buffer import SendBufferGuard, resolve_address
from roamcast.node.host.reactor import READ, TIME_SLICE, CallbackGroup
from roamcast.node.host.recording.record_kinds import RECEIVE_QUEUE
from roamcast.node.host.settings import Settings
from roamcast.node.types import Address, NodeId
from roamcast.node.util.containers import BoundedDict
from roamcast.node.util.ratelimit import RateLimiter

MAX_ADDRESSES = 1024  # more than a node has established peers
RECEIVE_BYTES = 2048  # more than the largest datagram, so that an oversized one is detected
READ_BATCH = 256  # datagrams read from the socket per time slice
MAX_QUEUED = 1024  # received datagrams; further ones are dropped
MAX_ECHOES = 2048  # own broadcasts that the kernel may still loop back
SAMPLE = 32  # sender and receiver record one datagram in this many, to align their clocks
CLIENT_SAMPLE = 4  # likewise for a roaming client, which sends no beacons, and so may send only every 2 s

_FAMILY_NAMES = {"ipv4": "IPv4", "ipv6": "IPv6 link-local"}
_HEADER = schema.header().layout


@lru_cache(MAX_ADDRESSES)
def source(address: str, from_port: int, to_port: int) -> bytes:
    """Encode a datagram's source as the MAC covers it: the IP address and both ports."""
    return _packed(address) + struct.pack("!HH", from_port, to_port)


def peek_header(datagram: bytes) -> tuple[NodeId, int, int]:
    """Return the node, epoch and packet counter in a datagram's header, without verifying them."""
    node, epoch, counter = _HEADER.unpack_from(datagram.ljust(_HEADER.size))[-3:]
    return node, epoch, counter


def _packed(address: str) -> bytes:
    return socket.inet_pton(socket.AF_INET6 if ":" in address else socket.AF_INET, address.partition("%")[0])


class InputClock(Protocol):
    limiter: RateLimiter
    callbacks: CallbackGroup

    def tick(self) -> float:
        """Advance time, as before each input."""


class Receiver(Protocol):
    def datagram_received(self, datagram: bytes, signal: int | None, source: bytes, /) -> bool:
        """Handle a datagram with its signal in dBm, if known. Return whether it was accepted."""

    def is_established(self, node: NodeId, /) -> bool:
        """Return whether the node is an established peer, whose address must not be evicted."""


class UdpTransport:
    """Sends and receives on one interface. Raises DaemonError if the interface or port is unusable."""

    def __init__(
        self, settings: Settings, needs_address: bool = True, enter_namespace: Callable[[], None] = lambda: None
    ) -> None:
        """`enter_namespace` is called before any socket is opened, for a process with nodes in several namespaces."""
        enter_namespace()
        self._enter_namespace = enter_namespace
        self.address = self.broadcast_address = ""
        self.samples_sent = True  # record some sent datagrams
        self.is_client = False  # the node is a roaming client, whose samples are mostly unicasts
        self.unsent = 0  # datagrams
        self.refused = 0  # of those, for a socket error or a full buffer
        self.broadcasts_sent = self.received = 0
        self.is_broadcast_forbidden = False  # a firewall refused the latest one
        self.first_unanswered = 0  # the number of the first broadcast since anything arrived, even an echo; or 0
        self.on_accepted: Callable[[NodeId, str], None] | None = None  # gets the sender and its address
        self.interface = interface_name(settings.interface, settings.address)
        self.record: Callable[..., None] | None = None  # set on a field node
        self._family = settings.family
        self._broadcast = settings.broadcast
        self.port = settings.port
        self._sender_address = ""  # the address of the datagram being handled
        self._sender: NodeId | None = None  # its claimed sender
        self._addresses: BoundedDict[NodeId, str] = BoundedDict(MAX_ADDRESSES)
        self._queue: deque[tuple[str, int, bytes]] = deque()  # source address, source port, datagram
        self._echoes: dict[int, str] = {}  # the source addresses of own broadcasts, by the datagrams' hashes
        self._makes_before_break = getattr(settings.config, "make_before_break", "off") == "on"  # of an extension
        uses_signals = "signals" in settings.config.features() and has_signal_per_station(self.interface)
        self._signals = (
            SignalMonitor(self._resolve, enter_namespace) if uses_signals or self._makes_before_break else None
        )
        self._buffer_guard = SendBufferGuard(enter_namespace)
        self._scope: tuple[int, ...] = ()
        self._ancillary: list[tuple[int, int, bytes]] = []
        self._listener: tuple[InputClock, Receiver] | None = None
        self._connection: Connection | None = None
        self._on_link_up: Callable[[], object] | None = None
        self._preferred_address = settings.address
        self.state = interface_state(self.interface, self._family, settings.address)  # None while it does not exist
        if needs_address or self.state is None or self.state.address:
            self._check(self.state)
        self._adopt(self.state)
        self._socket = self._open()

    def close(self) -> None:
        if self._listener is not None:
            self._listener[0].callbacks.unwatch(self._socket.fileno())
        self._socket.close()

    # ---- sending
    def broadcast(self, datagram: bytes) -> None:
        self._echoes[hash(datagram)] = self.address
        if len(self._echoes) > MAX_ECHOES:
            del self._echoes[next(iter(self._echoes))]
        error = self._send(datagram, self.broadcast_address)
        self.is_broadcast_forbidden = error == errno.EPERM
        if error is None:
            self.broadcasts_sent += 1
            self.first_unanswered = self.first_unanswered or self.broadcasts_sent
        self._sample(datagram)

    def _sample(self, datagram: bytes) -> None:
        period = CLIENT_SAMPLE if self.is_client else SAMPLE
        if self.record and self.samples_sent and (counter := _HEADER.unpack_from(datagram)[-1]) % period == 0:
            self.record("datagram_sent", counter=counter)

    def unicast(self, destination: NodeId | Address, datagram: bytes) -> None:
        assert isinstance(destination, int), "addresses need a RoutedTransport"
        address = self._sender_address if destination == self._sender else self._addresses.get(destination)
        # After two hosts have exchanged their addresses, the node would hear its own id from itself.
        if address is None or address.partition("%")[0] == self.address:
            self.unsent += 1
        elif self.state is None or self._buffer_guard.admits(self._socket, self.state.number, address):
            self._send(datagram, address)
            if self.is_client:
                self._sample(datagram)
        else:
            self.unsent += 1
            self.refused += 1
            if self._buffer_guard.is_due(address):
                self._resolve(address)

    def source(self) -> bytes:
        """Return the source that receivers see in this node's datagrams."""
        return self._source_of(self.address, self.port)

    def _source_of(self, address: str, port: int) -> bytes:
        return source(address, port, self.port)

    def _send(self, datagram: bytes, address: str, port: int | None = None) -> int | None:
        """Return the error number if the kernel refuses the datagram."""
        try:
            self._socket.sendmsg([datagram], self._ancillary, 0, (address, port or self.port) + self._scope)
        except OSError as error:
            if not self.unsent and not isinstance(error, BlockingIOError):
                print_status(f"{self.interface}: cannot send to {address} ({error.strerror}); the node continues")
            self.unsent += 1
            self.refused += 1
            return error.errno
        return None

    def _packet_info(self) -> tuple[int, int, bytes]:
        """Return ancillary data that fixes the source address, since the MAC covers it and there may be several."""
        if self._family == "ipv6":
            return socket.IPPROTO_IPV6, socket.IPV6_PKTINFO, struct.pack("16sI", _packed(self.address), self._scope[-1])
        return socket.IPPROTO_IP, socket.IP_PKTINFO, struct.pack("I4s4s", 0, _packed(self.address), bytes(4))

    # ---- receiving
    def listen(self, env: InputClock, broker: Receiver) -> None:
        """Pass received datagrams to the broker from now on."""
        self._listener = env, broker
        env.callbacks.watch(self._socket.fileno(), READ, self._on_readable)

    def _on_readable(self) -> None:
        if not self._queue:  # otherwise the next time slice is already scheduled
            self._read_slice()

    def _read_slice(self) -> None:
        assert self._listener is not None
        env, broker = self._listener
        self.read(env, broker)
        if self._queue:
            env.callbacks.call_soon(self._read_slice)

    def read(self, env: InputClock, broker: Receiver, duration: float = TIME_SLICE) -> None:
        """Pass the datagrams that have arrived so far to the broker, for at most `duration` seconds."""
        self._fetch(env)
        queue = self._queue
        end = env.tick() + duration
        while queue:
            self._sender_address, source_port, datagram = queue.popleft()
            self._dispatch(broker, datagram, self._source_of(self._sender_address, source_port))
            if queue and env.tick() > end:
                break

    def _fetch(self, env: InputClock) -> None:
        """Queue the socket's datagrams, except echoes of own broadcasts."""
        for _ in range(READ_BATCH):
            try:
                datagram, sender = self._socket.recvfrom(RECEIVE_BYTES)
            except BlockingIOError:
                return
            except OSError:  # an error report for an earlier outgoing datagram
                self.unsent += 1
                return
            self.first_unanswered = 0
            address = sender[0]
            source_port = sender[1]
            if self._is_echo(address, source_port, datagram):
                continue
            self.received += 1
            if len(self._queue) < MAX_QUEUED:
                self._queue.append((address, source_port, datagram))
            else:
                env.tick()
                env.limiter.limit_reached(RECEIVE_QUEUE, MAX_QUEUED)

    def _is_echo(self, address: str, port: int, datagram: bytes) -> bool:
        return port == self.port and self._echoes.get(hash(datagram)) == address.partition("%")[0]

    def _dispatch(self, broker: Receiver, datagram: bytes, origin: bytes) -> None:
        node, epoch, counter = peek_header(datagram)
        self._sender = node
        try:
            accepted = broker.datagram_received(datagram, self._signal(), origin)
        finally:
            self._sender = None
        if accepted:
            evicted = self._addresses.put(node, self._sender_address)
            while evicted is not None and broker.is_established(evicted[0]):
                evicted = self._addresses.put(*evicted)
            if self.on_accepted is not None:
                self.on_accepted(node, self._sender_address)
            if self.record is not None and counter % SAMPLE == 0:
                self.record("datagram_heard", peer=node, epoch=epoch, counter=counter)

    def _signal(self) -> int | None:
        if self._signals is None or self.state is None:
            return None
        known = self._sender is not None and self._addresses.get(self._sender) == self._sender_address
        return self._signals.of(self.state.number, self._sender_address.partition("%")[0], known)

    def _resolve(self, address: str) -> None:
        self._enter_namespace()
        resolve_address(self._socket.family, self.interface, address, self._scope)

    # ---- the interface
    def describe(self) -> str:
        """Return the interface and its addresses as text."""
        target = f"broadcast {self.broadcast_address}" if self._family == "ipv4" else "to all on the link"
        return f"{self.interface} ({self.address}, {target}, UDP port {self.port})"

    def warn(self) -> None:
        """Print warnings about a wrong broadcast address, a missing signal strength, or managed mode."""
        if self._broadcast is not None and misses_neighbors(self.interface, self._broadcast):
            print_status(
                f"broadcast: {self._broadcast} is not a broadcast address of {self.interface}, so neighbors will "
                "not hear this node; leave it out"
            )
        if self._makes_before_break and self.state is not None:
            try:
                stations(self.state.number)
            except OSError:
                print_status(
                    f"{self.interface} reports no signal, so make_before_break relies on lost beacons and retries"
                )
        if is_managed(self.interface):
            print_status(
                f"{self.interface} is in managed mode, so it hears only what an access point forwards, and no "
                "neighbor directly; "
                f"use `roamcast radio up {self.interface}` for ad hoc mode"
            )

    async def follow(self, tick: Callable[[], object]) -> None:
        """Track and record the interface and its radio, until cancelled. Calls `tick` before each record."""
        monitor = LinkMonitor()
        signals = SignalMonitor(self._resolve, self._enter_namespace)
        try:
            self._record_state(self.state, tick)
            while True:
                self._record_radio(signals, tick)
                await monitor.wait()
                self._check_connection(tick)  # at once, since a handoff waits for it
                await monitor.settle()
                self.refresh(tick)
        finally:
            monitor.close()

    def refresh(self, tick: Callable[[], object]) -> None:
        """Read the interface's state, and adopt and record a change."""
        self._enter_namespace()
        state = interface_state(self.interface, self._family, self._preferred_address)
        if state != self.state:
            self._changed(state, tick)
        self._check_connection(tick)

    def watch_connection(self, on_link_up: Callable[[], object]) -> None:
        """Have `follow` and `refresh` report when the interface regains its carrier, or has another cell or address."""
        self._enter_namespace()
        self._connection = connection(self.interface, self._family)
        self._on_link_up = on_link_up

    def _check_connection(self, tick: Callable[[], object]) -> None:
        if self._on_link_up is None:
            return
        self._enter_namespace()
        current = connection(self.interface, self._family)
        is_new = current is not None and current != self._connection
        self._connection = current
        if not is_new:
            return
        if self._listener is not None:
            # Read later, a datagram from the old cell would pass for a sign that its broker is still in range.
            self.read(*self._listener, duration=math.inf)
        tick()
        self._on_link_up()

    def _changed(self, state: InterfaceState | None, tick: Callable[[], object]) -> None:
        before = self.state
        self.state = state
        name = self.interface
        if state is None:
            print_status(f"{name} has vanished; the node continues and uses it again when it returns")
        elif before is None or state.number != before.number:
            try:
                sock = self._open()
            except DaemonError as error:
                print_status(f"{error}; trying again later")
                self.state = before
                return
            self.close()
            self._socket = sock
            if self._listener is not None:
                self.listen(*self._listener)
            print_status(f"{name} is back" + (f" with the address {state.address}" if state.address else ""))
            self.warn()
        elif state.up != before.up:
            print_status(f"{name} is {'up again' if state.up else 'down; the node continues and waits for it'}")
        elif state.address is not None:
            print_status(f"{name} now has the address {state.address}")
        else:
            print_status(
                f"{name} has no {_FAMILY_NAMES[self._family]} address any more; the node continues and waits for one"
            )
        self._adopt(state)
        self._record_state(state, tick)

    def _adopt(self, state: InterfaceState | None) -> None:
        """Adopt the interface's addresses. If it has none, the old ones stay and sending fails."""
        if state is not None and state.address is not None:
            self.address = state.address
            self.broadcast_address = self._broadcast or state.broadcast
            self._scope = (0, state.number) if self._family == "ipv6" else ()  # flow label, scope id
            self._ancillary = [self._packet_info()]

    def _record_state(self, state: InterfaceState | None, tick: Callable[[], object]) -> None:
        if self.record is not None:
            tick()
            status = "gone" if state is None else "up" if state.up and state.address else "down"
            self.record("interface", name=self.interface, state=status, address=state and state.address)

    def _record_radio(self, monitor: SignalMonitor, tick: Callable[[], object]) -> None:
        if self.record is None or self.state is None:
            return
        try:
            cell = nl80211.cell(self.state.number)
        except OSError:  # not a radio
            return
        peers = {address: peer for peer, address in self._addresses.items()}
        # Behind an access point, the only station is that access point.
        has_signals = has_signal_per_station(self.interface) and not is_managed(self.interface)
        heard = monitor.sample(self.state.number, peers, POLL_INTERVAL) if has_signals else {}
        signals = [{"peer": peers[address], "signal": signal} for address, signal in heard.items()]
        tick()
        self.record("wifi_state", name=self.interface, cell=cell.bssid if cell else None, signals=signals)

    def _check(self, state: InterfaceState | None) -> None:
        """Raise DaemonError if the interface lacks an address."""
        name = self.interface
        if state is None or state.address is None:
            example = "10.77.0.1/24" if self._family == "ipv4" else "fe80::77:1/64"
            raise DaemonError(
                f"interface {name} has no {_FAMILY_NAMES[self._family]} address; give it one, for example "
                f"`ip address add {example} dev {name}`, or use `ip link set {name} up` if it then gets one itself"
            )

    def _open(self) -> socket.socket:
        """Open the socket on the interface. Raises DaemonError."""
        sock = socket.socket(
            socket.AF_INET6 if self._family == "ipv6" else socket.AF_INET, socket.SOCK_DGRAM | socket.SOCK_NONBLOCK
        )
        try:
            if self._family == "ipv6":
                sock.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, 1)
            else:
                sock.setsockopt(socket.SOL_SOCKET, socket.SO_BROADCAST, 1)
            self._bind(sock)
        except OSError as error:
            sock.close()
            if error.errno == errno.EADDRINUSE:
                raise DaemonError(
                    f"UDP port {self.port} is in use on {self.interface}, perhaps by another node; "
                    "stop that, or give another `port=`"
                ) from None
            raise DaemonError(f"UDP port {self.port} on {self.interface}: {error.strerror}") from None
        return sock

    def _bind(self, sock: socket.socket) -> None:
        bind_to_device(sock, self.interface)
        # A neighbor is on the link even if it is outside the subnet, so its unicasts must not go to a router.
        sock.setsockopt(socket.SOL_SOCKET, socket.SO_DONTROUTE, 1)
        sock.bind(("", self.port))
