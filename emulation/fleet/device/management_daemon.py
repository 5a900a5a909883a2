"""The service roamcast-manager: runs the management protocol, also while the node is stopped.

The laptop's requests come from agent.py, as JSON on a socket that only root may open.
"""

from __future__ import annotations

import base64
import json
import time
from collections import Counter
from contextlib import suppress

import trio

from roamcast.emulation.fleet.device import agent, start_command
from roamcast.emulation.fleet.management import report
from roamcast.emulation.fleet.management.endpoint import Endpoint
from roamcast.emulation.fleet.management.protocol import ManagementProtocol
from roamcast.emulation.fleet.management.store import CommandStore, Entry
from roamcast.emulation.fleet.management.transport import Transport
from roamcast.node.host import keyfile, print_status
from roamcast.node.host.files import atomic_write

SAVE_INTERVAL = 5.0  # Seconds between writes of the traffic counters.


class Manager:
    """Connects the protocol to this device, with tasks in `nursery`. `config` comes from `bundle.manager`."""

    def __init__(self, nursery: trio.Nursery, config: agent.ManagerConfig) -> None:
        transport = Transport(config["network"])
        self._config = config
        self._endpoint = Endpoint(config["id"], keyfile.read(agent.CONFIG / "group.keys"), transport.send)
        self._store = CommandStore(agent.CONFIG, bytes.fromhex(config["public_key"]))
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
                error = await trio.to_thread.run_sync(self._execute, entry)
                with suppress(OSError):  # on a full card; executing a command again does no harm
                    self._store.finish(entry, error)
            await self._new_command.wait()

    def _execute(self, entry: Entry) -> str | None:
        """Execute a command if it names this device, and return the error, if any."""
        sequence, run, devices = entry.command
        if self._endpoint.device not in devices:
            return None
        try:
            if run and (setup := devices[self._endpoint.device]):
                start_command.start(run, setup, time.monotonic() - entry.clock.now(), self._config)
            else:
                agent.stop()
        except Exception as error:  # the device must stay reachable for a corrected command
            print_status(f"command {sequence} failed: {error}")
            return f"the last command failed: {error}"
        print_status(f"command {sequence}: {f'in run {run.id}' if run else 'stopped'}")
        return None

    async def _sample(self) -> bytes:
        entry = self._store.current()
        sequence = None if entry and not entry.is_done else self._store.sequence()
        return await trio.to_thread.run_sync(_report, sequence, entry.error if entry else None)

    async def _serve_laptop(self) -> None:
        agent.MANAGER_SOCKET.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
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
                self._protocol.collection.watch()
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


def _report(sequence: int | None, error: str | None) -> bytes:
    state = agent.state()
    node = agent.node_status()
    error = error or agent.radio_error(state)
    if sequence is not None and state["enabled"] and not node:
        error = error or agent.failed_service() or "the node does not answer yet"
    return report.encode(sequence, error, state, node)


def _add_to_run(counters: Counter[str]) -> None:
    if agent.state()["enabled"]:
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
