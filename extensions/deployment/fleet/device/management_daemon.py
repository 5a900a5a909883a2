"""The service roamcast-manager: runs the management protocol, also while the node is stopped.

The service runs as the node's user, and passes verified commands to executor.py. The laptop's requests come from
the agent, as JSON on a Unix socket.
"""

import base64
import json
import time
from collections import Counter
from contextlib import suppress

import trio

from roamcast.extensions.deployment.fleet.device import agent, executor
from roamcast.extensions.deployment.fleet.management import report
from roamcast.extensions.deployment.fleet.management.endpoint import Endpoint
from roamcast.extensions.deployment.fleet.management.protocol import ManagementProtocol
from roamcast.extensions.deployment.fleet.management.store import CommandStore, Entry
from roamcast.extensions.deployment.fleet.management.transport import Transport
from roamcast.node.host.files import atomic_write
from roamcast.node.host.keys import keyfile

SAVE_INTERVAL = 5.0  # Seconds between writes of the traffic counters.
RETRY_DELAY = 1.0  # Seconds between attempts to reach the executor.


class Manager:
    """Connects the protocol to this device, with tasks in `nursery`. `config` comes from `bundle.manager`."""

    def __init__(self, nursery: trio.Nursery, config: agent.ManagerConfig) -> None:
        transport = Transport(config["network"])
        self._endpoint = Endpoint(config["id"], keyfile.read(agent.CONFIG / "group.keys"), transport.send)
        self._store = CommandStore(agent.STATE, agent.SEQUENCE, bytes.fromhex(config["public_key"]))
        self._new_command = trio.Event()
        self._protocol = ManagementProtocol(
            nursery, self._endpoint, self._store, self._sample, self._on_command, config["poll_interval"]
        )
        nursery.start_soon(transport.run, self._protocol.datagram_received)
        for task in (self._follow_commands, self._serve_laptop, self._count_traffic):
            nursery.start_soon(task)

    def _on_command(self) -> None:
        self._new_command.set()

    async def _follow_commands(self) -> None:
        while True:
            self._new_command = trio.Event()
            if (entry := self._store.current()) and not entry.is_done:
                try:
                    self._store.finish(entry, await _execute(entry))
                except (OSError, trio.BrokenResourceError, ValueError):  # the executor is starting
                    await trio.sleep(RETRY_DELAY)
                    continue
            await self._new_command.wait()

    async def _sample(self) -> bytes:
        entry = self._store.current()
        sequence = None if entry and not entry.is_done else self._store.sequence()
        return await trio.to_thread.run_sync(_report, sequence, entry.error if entry else None)

    async def _serve_laptop(self) -> None:
        agent.MANAGER_SOCKET.unlink(missing_ok=True)
        listener = trio.socket.socket(trio.socket.AF_UNIX)
        await listener.bind(str(agent.MANAGER_SOCKET))
        listener.listen()
        await trio.serve_listeners(self._answer, [trio.SocketListener(listener)])

    async def _answer(self, stream: trio.SocketStream) -> None:
        with suppress(trio.BrokenResourceError, ValueError):  # the cable was pulled
            request = json.loads(b"".join([data async for data in stream]))
            reply: object
            if request["do"] == "submit":
                signed = base64.b64decode(request["command"])
                reply = self._protocol.dissemination.submit(signed, request["zero"], "the laptop")
            else:
                self._protocol.collection.watch(request.get("is_urgent", False))
                reply = [
                    [device, trio.current_time() - answer.polled_at, answer.hops, answer.report.hex()]
                    for device, answer in self._protocol.collection.answers.items()
                ]
            await stream.send_all(json.dumps(reply).encode())

    async def _count_traffic(self) -> None:
        while True:
            await trio.sleep(SAVE_INTERVAL)
            if counters := self._endpoint.counters:
                self._endpoint.counters = Counter()
                await trio.to_thread.run_sync(_add_to_run, counters)


async def _execute(entry: Entry) -> str | None:
    """Pass a command to the executor, and return the command's error, if any."""
    async with await trio.open_unix_socket(executor.SOCKET) as stream:
        await stream.send_all(executor.HEADER.pack(time.monotonic() - entry.clock.now()) + entry.signed)
        await stream.send_eof()
        error: str | None = json.loads(b"".join([data async for data in stream]))
    return error


def _report(sequence: int | None, error: str | None) -> bytes:
    state = agent.state()
    node = agent.node_status()
    error = error or agent.radio_error(state)
    if sequence is not None and state["enabled"] and not node:
        with suppress(FileNotFoundError):
            error = error or executor.FAILURE_FILE.read_text("utf-8")
        error = error or "the node does not answer yet"
    return report.encode(sequence, error, state, node)


def _add_to_run(counters: Counter[str]) -> None:
    if agent.is_enabled():
        path = agent.TRAFFIC.parent.resolve() / agent.TRAFFIC.name  # the next run may begin meanwhile
        with suppress(OSError, ValueError):
            counters.update(json.loads(path.read_text()))
        with suppress(OSError), atomic_write(path, 0o644) as file:
            file.write(json.dumps(counters).encode())


async def main() -> None:
    async with trio.open_nursery() as nursery:
        Manager(nursery, json.loads(agent.MANAGER_FILE.read_text()))


if __name__ == "__main__":
    trio.run(main)
