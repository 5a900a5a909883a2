"""Finds out why a running node is cut off from hosts in range. None of this needs root.

- **A firewall.** The kernel hands a copy of each broadcast back to its sender, through the rules for incoming packets.
  If neither these copies nor other datagrams arrive, the rules drop them. Rules for outgoing packets make a send fail.
- **Two neighbors with one address.** Datagrams from that address alternate between two ids.
- **A neighbor with this host's address, or one that `rp_filter` rejects.** The kernel drops its IPv4 datagrams before
  any socket sees them. A node without neighbors therefore *announces* its IPv4 address by IPv6 link-local multicast.
  A node that finds fault with an announcement announces too, so that both hosts can tell.

Announcements are not authenticated. They affect only the status and the log.
"""

import math
import socket
import struct
from collections.abc import Callable, Hashable, Sequence
from contextlib import ExitStack, suppress

import trio

from roamcast.node.host import print_status
from roamcast.node.host.network import probes, problems
from roamcast.node.host.network.interface import ALL_NODES, InterfaceState
from roamcast.node.host.network.problems import ANNOUNCEMENT_PORT_OFFSET, Problem
from roamcast.node.host.network.udp import MAX_ADDRESSES, UdpTransport
from roamcast.node.types import NodeId
from roamcast.node.util.containers import BoundedDict
from roamcast.node.util.ratelimit import Rate, TokenBucket

# The interfaces are checked at intervals of this many seconds. Finding a firewall takes two checks.
CHECK_INTERVAL = 1.0
# A node announces its address at most once in this many seconds.
ANNOUNCEMENT_INTERVAL = 5.0
# A problem with an address is forgotten after this many seconds without new evidence, or three lost announcements.
PROBLEM_LIFETIME = 3.5 * ANNOUNCEMENT_INTERVAL
# At most this many announcements are read per check, and this many problems are kept per interface.
MAX_ANNOUNCEMENTS = 32
# New problems are logged at this rate, so that forged announcements cannot fill the log.
LOG_LINES = Rate(burst=16, per_second=1 / 60)
MAGIC = b"RCA1"
ANNOUNCEMENT = struct.Struct("!4sI4s")  # MAGIC, the node's id, and its IPv4 address


async def watch(
    transports: Sequence[UdpTransport],
    node: NodeId,
    has_neighbors: Callable[[], bool],
    report: Callable[[list[Problem]], None],
) -> None:
    """Pass the current problems to `report` after each check, and log the new ones, until cancelled."""
    log_lines = TokenBucket(LOG_LINES, trio.current_time())
    known: list[Problem] = []
    with ExitStack() as resources:
        diagnoses = [InterfaceDiagnosis(transport, node) for transport in transports]
        for diagnosis in diagnoses:
            resources.callback(diagnosis.close)
        while True:
            found = []
            for diagnosis in diagnoses:
                found += diagnosis.check(has_neighbors())
            for problem in found:
                if problem not in known and log_lines.try_consume(1, trio.current_time()):
                    print_status(f"{problem.name}: {problem.found}; {problem.fix}")
            known = found
            report(found)
            await trio.sleep(CHECK_INTERVAL)


class InterfaceDiagnosis:
    """Collects the evidence on one interface."""

    def __init__(self, transport: UdpTransport, node: NodeId) -> None:
        self._transport = transport
        self._node = node
        self._port = transport.port + ANNOUNCEMENT_PORT_OFFSET
        self._socket: socket.socket | None = None
        self._bound_to: int | None = None  # the index of the socket's interface
        self._announced_at = -math.inf  # s
        self._fault_found_at = -math.inf  # s at which an announcement last showed a problem
        self._unanswered = 0  # the number of the first broadcast after which nothing had arrived, at the last check
        self._senders: BoundedDict[str, tuple[NodeId, NodeId]] = BoundedDict(MAX_ADDRESSES)  # the last two, by address
        self._problems: BoundedDict[Hashable, tuple[Problem, float]] = BoundedDict(MAX_ANNOUNCEMENTS)  # with a time (s)
        transport.on_accepted = self._on_accepted

    def close(self) -> None:
        if self._socket is not None:
            self._socket.close()
        self._socket = None
        self._bound_to = None

    def check(self, has_neighbors: bool) -> list[Problem]:
        """Exchange announcements, and return the current problems."""
        state = self._transport.state
        if state is None or not state.up or state.address is None:
            return []
        now = trio.current_time()
        if ":" not in state.address:
            self._read_announcements(state)
            if not has_neighbors or now - self._fault_found_at < PROBLEM_LIFETIME:
                self._announce(state.address, state.number)
        recent = [problem for _, (problem, seen_at) in self._problems.items() if now - seen_at < PROBLEM_LIFETIME]
        return [*self._firewall_problems(), *sorted(recent)]

    def _firewall_problems(self) -> list[Problem]:
        transport = self._transport
        if transport.is_broadcast_forbidden:
            return [problems.firewall(transport.interface, transport.port, is_outgoing=True)]
        # The copy of a broadcast may still wait in the socket, so only the next check counts it as dropped.
        earlier = self._unanswered
        self._unanswered = transport.first_unanswered
        if earlier and earlier == self._unanswered:
            return [problems.firewall(transport.interface, transport.port, is_outgoing=False)]
        return []

    def _on_accepted(self, node: NodeId, address: str) -> None:
        previous, latest = self._senders.get(address) or (node, node)
        # One change of the id may be a restart. Only a change back shows two hosts.
        if node != latest and node == previous:
            first, second = sorted((node, latest))
            problem = problems.shared_address(address, f"node {first}", f"node {second}")
            self._problems.put((first, second), (problem, trio.current_time()))
        if node != latest or address not in self._senders:
            self._senders.put(address, (latest, node))

    def _announce(self, address: str, interface: int) -> None:
        if self._socket is None or trio.current_time() - self._announced_at < ANNOUNCEMENT_INTERVAL:
            return
        announcement = ANNOUNCEMENT.pack(MAGIC, self._node, socket.inet_aton(address))
        with suppress(OSError):  # the interface has no IPv6 address yet
            self._socket.sendto(announcement, (ALL_NODES, self._port, 0, interface))
            self._announced_at = trio.current_time()

    def _read_announcements(self, state: InterfaceState) -> None:
        if self._bound_to != state.number:
            self._open(state.number)
        if self._socket is None:
            return
        for _ in range(MAX_ANNOUNCEMENTS):
            try:
                datagram = self._socket.recv(ANNOUNCEMENT.size + 1)
            except OSError:
                return
            if len(datagram) == ANNOUNCEMENT.size and datagram.startswith(MAGIC):
                _, node, address = ANNOUNCEMENT.unpack(datagram)
                self._on_announcement(state, node, socket.inet_ntoa(address))

    def _on_announcement(self, state: InterfaceState, node: NodeId, address: str) -> None:
        if address == state.address:
            problem = problems.shared_address(address, "this host", f"that of node {node}")
        elif probes.is_source_refused(state, address):
            problem = problems.reverse_path(self._transport.interface, address, node)
        else:
            self._problems.pop(node, None)
            return
        self._fault_found_at = trio.current_time()
        self._problems.put(node, (problem, self._fault_found_at))

    def _open(self, interface: int) -> None:
        """Open the socket for announcements. A host without IPv6 does without them."""
        self.close()
        try:
            self._socket = socket.socket(socket.AF_INET6, socket.SOCK_DGRAM | socket.SOCK_NONBLOCK)
            self._socket.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_MULTICAST_LOOP, 0)
            self._socket.bind((ALL_NODES, self._port, 0, interface))
        except (OSError, OverflowError):  # the latter for a port above 65,535
            self.close()
        else:
            self._bound_to = interface
