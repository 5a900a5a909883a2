"""Three real nodes in a chain over veth, a stream of events along it, and an attacker who hears everything.

Node 3 publishes and node 1, the root, subscribes. The process that builds a `Chain` is the attacker: it moves into a
network namespace with the bridge, so give each chain a process of its own. The namespaces have no names and end with
their processes. Nodes are forks that run `roamcast node`, which saves a second of imports each.
"""

import contextlib
import heapq
import itertools
import json
import math
import multiprocessing
import os
import select
import socket
import struct
import subprocess
import sys
import time
from collections import Counter
from collections.abc import Callable, Iterator
from functools import partial
from pathlib import Path
from typing import NamedTuple

from roamcast.cli import main as command
from roamcast.emulation.linux import kernel
from roamcast.node import wire
from roamcast.node.client import Client, ClientError
from roamcast.node.core.link.auth.keys import KEY_BYTES, Key
from roamcast.node.host import daemon
from roamcast.node.host.keys import keyfile
from roamcast.node.host.network import udp
from roamcast.node.host.recording.logs import rotated_files
from roamcast.node.types import Peer

SUBSCRIBER, MIDDLE, PUBLISHER, ATTACKER = 1, 2, 3, 66  # ids, and the last bytes of their addresses
NODES = (SUBSCRIBER, MIDDLE, PUBLISHER)
SUBSCRIPTION = 'kind = "alarm"'
TIMEOUT = 120.0  # s; a machine under load is slow
DRAIN = 4.0  # s to wait for the last events

ETH_P_IP = 0x0800
FORK = multiprocessing.get_context("fork")


def address(host: int) -> str:
    return f"10.77.0.{host}"


def _mac(host: int) -> bytes:
    return bytes((2, 0, 0, 0, 0, host))


def start_session() -> None:
    """Start a session. Linux shares the CPU between sessions first, so a busy host cannot starve the others."""
    kernel.die_with_parent(os.getppid())
    os.setsid()


def _new_namespace() -> int:
    """Move into a new network namespace; returns its descriptor."""
    kernel.make_network()
    return os.open("/proc/self/ns/net", os.O_RDONLY)


def _ip(*lines: str) -> None:
    subprocess.run(["ip", "-batch", "-"], input="\n".join(lines), text=True, check=True)


class Packet(NamedTuple):
    """A node's datagram, as the attacker overheard it."""

    at: float
    source: int
    to: int  # 255 means broadcast
    datagram: bytes
    sender: Peer
    counter: int
    messages: tuple[wire.Message, ...]


class Chain:
    def __init__(self, folder: Path, keyed: bool) -> None:
        self.folder = folder
        self.keyed = keyed
        self.keys = folder / "keys" if keyed else None
        self.capture: list[Packet] = []
        self.latest: dict[int, Packet] = {}  # by its source
        self.injected = 0  # datagrams that the attacker has sent
        self.published: dict[str, float] = {}  # when each event of the stream was published
        self.arrived: dict[str, float] = {}
        self.harness_delay = 0.0  # s, the worst wake-up delay of this process
        self.timer_delays = FORK.Array("d", max(NODES) + 1, lock=False)  # s, the worst of each node
        self.clients: dict[int, Client] = {}
        self._zero = time.monotonic()
        # A stall can separate the two clock readings, so take the best of five.
        self._began = self._zero + max(time.time() - time.monotonic() for _ in range(5))
        self._due: list[tuple[float, int, Callable[[], object]]] = []
        self._order = itertools.count()
        self._namespaces: dict[int, int] = {}
        self.stopped = math.inf  # when the nodes were told to stop
        self._processes: dict[int, multiprocessing.Process] = {}
        if self.keys:
            keyfile.add(self.keys)
        self._bridge_namespace = _new_namespace()
        _ip(
            f"link add air address {_mac(ATTACKER).hex(':')} type bridge",
            f"address add {address(ATTACKER)}/24 brd + dev air",
            "link set air up promisc on",
        )
        self._sniffer = socket.socket(socket.AF_PACKET, socket.SOCK_DGRAM, socket.htons(ETH_P_IP))
        self._sniffer.bind(("air", ETH_P_IP))
        self._raw = socket.socket(socket.AF_INET, socket.SOCK_RAW, socket.IPPROTO_RAW)

    # ---- hosts ----------------------------------------------------------------------------------
    def _add_host(self, host: int) -> None:
        """Add a host. MAC learning is off, so the attacker overhears unicasts.

        Isolated hosts hear only the middle node.
        """
        self._namespaces[host] = _new_namespace()
        try:
            _ip(
                f"link add radio address {_mac(host).hex(':')} type veth "
                f"peer name port{host} netns /proc/{os.getpid()}/fd/{self._bridge_namespace}",
                f"address add {address(host)}/24 brd + dev radio",
                "link set radio up",
            )
        finally:
            os.setns(self._bridge_namespace, os.CLONE_NEWNET)
        _ip(
            f"link set port{host} master air",
            f"link set port{host} type bridge_slave learning off isolated {'off' if host == MIDDLE else 'on'}",
            f"link set port{host} up",
        )

    def flush_arp_cache(self, host: int) -> None:
        """Remove the other nodes from the host's ARP table."""
        os.setns(self._namespaces[host], os.CLONE_NEWNET)
        try:
            _ip(*(f"neigh flush to {address(other)} dev radio" for other in NODES))
        finally:
            os.setns(self._bridge_namespace, os.CLONE_NEWNET)

    def spawn(self, host: int, program: Callable[[], object]) -> None:
        """Run the program on this host, creating the host if necessary."""
        if host not in self._namespaces:
            self._add_host(host)

        def there() -> None:
            start_session()
            os.setns(self._namespaces[host], os.CLONE_NEWNET)
            sys.stderr = (self.folder / f"{host}.stderr").open("a", buffering=1)
            program()

        self._processes[host] = FORK.Process(target=there)
        self._processes[host].start()

    def start(self, node: int, settings: str = "") -> None:
        """Start a node and connect to it. `settings` is appended to its node.toml."""
        paths = {name: self.path(node, name) for name in ("records", "state", "control")}
        paths |= {"keys": self.keys} if self.keys else {}
        file = self.path(node, "toml")
        lines = (f"id = {node}", 'interface = "radio"', *(f'{name} = "{path}"' for name, path in paths.items()))
        file.write_text("\n".join((*lines, settings)))
        self.spawn(node, partial(self._run_node, node, file))

        def connected() -> bool:
            with contextlib.suppress(ClientError):
                self.clients[node] = Client(paths["control"], TIMEOUT, reconnect=False)
            return node in self.clients

        self.until(connected, f"node {node} did not start")

    def _run_node(self, node: int, config: Path) -> None:
        """Run the node in this forked process, and report how late its timers fire."""

        def note(seconds: float) -> None:
            self.timer_delays[node] = max(self.timer_delays[node], seconds)

        class MeasuredEnvironment(daemon.HostEnvironment):
            def __init__(self, *arguments) -> None:
                super().__init__(*arguments)
                self.on_timer = note

        daemon.HostEnvironment = MeasuredEnvironment
        sys.exit(command.main(["node", f"--config={config}", f"--began={self._began}"]))

    def start_all(self, settings: str = "") -> None:
        """Start all three, and wait until events flow."""
        for node in NODES:
            self.start(node, settings)
        self.clients[SUBSCRIBER].subscribe(SUBSCRIPTION)
        self.until(lambda: all(self.leader(node) == SUBSCRIBER for node in NODES), "the nodes formed no tree")
        self.until(lambda: self.publish() or self.arrived, "no event arrived")
        self.published.clear()

    def kill(self, host: int) -> None:
        with contextlib.suppress(KeyError):
            self.clients.pop(host).close()
        process = self._processes.pop(host)
        process.kill()
        process.join()

    def stop(self) -> None:
        """Stop the nodes gracefully, so that their records are complete."""
        self.stopped = min(self.stopped, self.now())
        nodes = {node: self._processes[node] for node in NODES if node in self._processes}
        for process in nodes.values():
            process.terminate()
        for node, process in nodes.items():
            process.join(TIMEOUT)
            assert process.exitcode == 0, f"node {node} failed: {self.path(node, 'stderr').read_text()}"

    def close(self) -> None:
        for host in list(self._processes):
            self.kill(host)

    # ---- what the nodes recorded ---------------------------------------------------------------------
    def path(self, host: int, suffix: str) -> Path:
        return self.folder / f"{host}.{suffix}"

    def record_files(self, node: int) -> list[Path]:
        return [
            path for path in (*rotated_files(self.path(node, "records")), self.path(node, "records")) if path.exists()
        ]

    def records(self, node: int, *kinds: str) -> list[dict]:
        lines = [line for path in self.record_files(node) for line in path.read_text().split("\n")[:-1]]
        return [record for record in map(json.loads, lines) if not kinds or record["kind"] in kinds]

    def leader(self, node: int) -> int | None:
        return next((record["leader"] for record in reversed(self.records(node, "tree_state"))), None)

    def dropped(self) -> Counter[str]:
        """Return the number of datagrams that the nodes dropped, by reason."""
        rows = (row for node in NODES for record in self.records(node, "traffic") for row in record["dropped"])
        return sum((Counter({row["reason"]: row["datagrams"]}) for row in rows), Counter())

    # ---- time -----------------------------------------------------------------------------------
    def now(self) -> float:
        """Return the time (s) on the clock of the nodes' records."""
        return time.monotonic() - self._zero

    def every(self, pause: float, seconds: float, action: Callable[[int], object]) -> None:
        """Call `action(i)` every `pause` seconds, while the chain runs."""
        for i in range(round(seconds / pause)):
            heapq.heappush(self._due, (self.now() + i * pause, next(self._order), lambda i=i: action(i)))

    def run(self, seconds: float) -> None:
        end = self.now() + seconds
        while (wake := min(end, self._due[0][0]) if self._due else end) < end or self.now() < end:
            subscriber = self.clients.get(SUBSCRIBER)
            sockets = [self._sniffer, *([subscriber._transport.socket] if subscriber else [])]
            asleep = self.now()
            ready = select.select(sockets, [], [], max(wake - asleep, 0.0))[0]
            self.harness_delay = max(self.harness_delay, self.now() - max(wake, asleep))
            while subscriber and subscriber._transport.socket in ready and (event := subscriber.receive(0)):
                self.arrived.setdefault(event.id, self.now())
            for packet in self._sniff():
                self.capture.append(packet)
                self.latest[packet.source] = packet
            if wake < end and wake <= self.now():
                heapq.heappop(self._due)[2]()

    def until(self, condition: Callable[[], object], failure: str) -> None:
        end = self.now() + TIMEOUT
        while not condition():
            assert self.now() < end, f"in {TIMEOUT:g} s, {failure}"
            self.run(0.1)

    def publish(self) -> None:
        at = self.now()
        self.published[self.clients[PUBLISHER].publish({"kind": "alarm"})] = at

    def stream(self, seconds: float) -> None:
        """Publish ten events per second, and wait for the last."""
        self.every(0.1, seconds, lambda _: self.publish())
        self.run(seconds)
        end = self.now() + DRAIN
        while self.published.keys() - self.arrived.keys() and self.now() < end:
            self.run(0.1)

    # ---- the attacker's radio -----------------------------------------------------------------------
    def _sniff(self) -> Iterator[Packet]:
        while True:
            try:
                packet = self._sniffer.recv(2048, socket.MSG_DONTWAIT)
            except BlockingIOError:
                return
            if packet[9] == socket.IPPROTO_UDP and packet[22:24] == wire.PORT.to_bytes(2, "big"):
                yield Packet(self.now(), packet[15], packet[19], packet[28:], *wire.decode(packet[28:], self.keyed))

    def send(self, to: int, datagram: bytes, source: int = ATTACKER) -> None:
        """Send from any host's address. The kernel fills in the IP header's length and checksum."""
        ends = socket.inet_aton(address(source)) + socket.inet_aton(address(to))
        headers = struct.pack(
            "!B7xBB2x8sHHH2x", 0x45, 64, socket.IPPROTO_UDP, ends, *[wire.PORT] * 2, 8 + len(datagram)
        )
        self._raw.sendto(headers + datagram, (address(to), 0))
        self.injected += 1

    def forge(self, to: int, sender: Peer, counter: int, *messages: wire.Message, source: int = ATTACKER) -> None:
        """Forge a datagram. If the nodes have a key, the MAC uses a wrong key with the right key number."""
        context = wire.MacContext(Key(0, bytes(KEY_BYTES)), udp.source(address(source), wire.PORT, wire.PORT))
        self.send(to, wire.encode(sender, counter, messages, context if self.keyed else None), source)
