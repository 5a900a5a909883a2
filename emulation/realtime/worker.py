"""A worker: one process that runs the nodes of many hosts, each with sockets in its own namespace.

A process per node would spend most of its time on waking up and on cache misses. The supervisor sends these requests:

    {"host", "start"}       start the node in this epoch
    {"host", "signal"}      treat the node as SIGTERM, SIGKILL, SIGSTOP or SIGCONT would treat a process;
                            SIGINT acts as a second signal, which ends the draining
    {"host", "interface"}   the host's interface may have changed
    {"end"}                 the run is over

A node that has ended is reported as {"host", "epoch", "code"}, with the exit code that its process would have had.
"""

import gc
import os
import signal
import sys
import time
import traceback
from collections.abc import Mapping, Sequence
from typing import Any

import trio

from roamcast.emulation import central_broker
from roamcast.emulation.linux import kernel
from roamcast.emulation.realtime.client import Client
from roamcast.emulation.realtime.fidelity import SETUP_CPU
from roamcast.emulation.realtime.ipc import Channel, await_start
from roamcast.emulation.realtime.node import Node
from roamcast.emulation.realtime.plan import Plan
from roamcast.node.config import NodeConfig
from roamcast.node.host import DaemonError
from roamcast.node.host.control.server import MAX_CONNECTIONS

MAX_UNSHARED = 8  # so few nodes cost little, and a process each lets the user trace or profile a single one
MIN_WORKERS = 2  # so that a worker needs no more open files than the supervisor
FILES_PER_NODE = 8 + MAX_CONNECTIONS
SKIP_INTERVAL = 1.0  # s
GC_THRESHOLDS = 5000, 4, 20  # a full collection stops all nodes, so it waits for about 600,000 new objects

_SIGNAL_ACTIONS = {
    signal.SIGTERM: Node.drain,
    signal.SIGINT: Node.stop,
    signal.SIGKILL: Node.crash,
    signal.SIGSTOP: Node.freeze,
    signal.SIGCONT: Node.thaw,
}


def partition(hosts: Sequence[int], cores: int) -> list[list[int]]:
    """Return the hosts of each worker."""
    count = len(hosts) if len(hosts) <= MAX_UNSHARED else min(len(hosts), max(cores, MIN_WORKERS))
    return [list(hosts[first::count]) for first in range(count)]


def run(plan: Plan, namespaces: Mapping[int, int], initial: Sequence[int], exits: Channel, supervisor: Channel) -> None:
    """Serve the hosts of `namespaces` until the run ends. The nodes of `initial` start when it begins."""
    kernel.allow_files(max(namespaces.values()) + FILES_PER_NODE * len(namespaces))
    gc.set_threshold(*GC_THRESHOLDS)
    trio.run(_Worker(plan, namespaces, exits, supervisor).serve, initial)


class _Worker:
    def __init__(self, plan: Plan, namespaces: Mapping[int, int], exits: Channel, supervisor: Channel) -> None:
        self._plan = plan
        self._namespaces = namespaces
        self._exits = exits
        self._supervisor = supervisor
        settings = central_broker.node_settings(plan.scenario, namespaces)
        self._configs = {host: NodeConfig(**values) for host, values in settings.items()}
        downtime = plan.churn.down()
        self._clients = {host: Client(plan, host, downtime) for host in namespaces}
        self._nodes: dict[int, Node] = {}  # by host, until they are closed
        self._began = 0.0  # the run's start on the monotonic clock

    async def serve(self, initial: Sequence[int]) -> None:
        for host in initial:
            try:
                self._nodes[host] = self._open(host, 1, None)
            except DaemonError as error:
                self._supervisor.send({"failed": str(error), "host": host})
                return
        self._began = await_start(self._supervisor)
        async with trio.open_nursery() as nursery:
            for node in self._nodes.values():
                node.set_origin(self._began)
                nursery.start_soon(self._serve_node, node)
            await trio.sleep(max(self._began - time.monotonic(), 0.0))
            gc.freeze()
            self._plan.nodes[min(self._namespaces)].counters[SETUP_CPU] += time.process_time_ns()
            for node in self._nodes.values():
                self._plan.nodes[node.host].late(time.monotonic() - self._began)
                node.start()
            nursery.start_soon(self._skip_downtimes)
            while "end" not in (request := await self._next_request()):
                await self._handle(request, nursery)
            for node in self._nodes.values():
                node.finish()
            os._exit(0)  # closing hundreds of nodes one by one would only take time

    def _open(self, host: int, epoch: int, began: float | None) -> Node:
        return Node(self._plan, self._configs[host], self._clients[host], self._namespaces[host], epoch, began)

    async def _skip_downtimes(self) -> None:
        while True:
            await trio.sleep(SKIP_INTERVAL)
            for client in self._clients.values():
                client.skip_downtime(time.monotonic() - self._began)

    async def _next_request(self) -> dict[str, Any]:
        while (request := self._supervisor.receive(0.0)) == {}:
            await trio.lowlevel.wait_readable(self._supervisor.fileno())
        return request or {"end": True}

    async def _handle(self, request: dict[str, Any], nursery: trio.Nursery) -> None:
        host = request["host"]
        node = self._nodes.get(host)
        if "start" in request:
            if node is not None:  # it has just crashed, and still holds its port and files
                await node.closed.wait()
            self._start(host, request["start"], nursery)
            await trio.lowlevel.checkpoint()  # the other nodes keep running while many hosts start
        elif node is not None and "signal" in request:
            _SIGNAL_ACTIONS[request["signal"]](node)
        elif node is not None:
            node.interface_changed()

    def _start(self, host: int, epoch: int, nursery: trio.Nursery) -> None:
        try:
            node = self._nodes[host] = self._open(host, epoch, self._began)
        except Exception:
            self._report_failure(host, epoch)
        else:
            nursery.start_soon(self._serve_node, node)
            node.start()

    async def _serve_node(self, node: Node) -> None:
        try:
            await node.serve()
        except Exception:
            self._report_failure(node.host, node.epoch)
        else:
            self._exits.send({"host": node.host, "epoch": node.epoch, "code": 0})
        del self._nodes[node.host]

    def _report_failure(self, host: int, epoch: int) -> None:
        print(f"host {host}'s node failed:\n{traceback.format_exc()}", end="", file=sys.stderr)
        self._exits.send({"host": host, "epoch": epoch, "code": 1})
