"""The state of a fleet's devices, for `fleet status` and the live map."""

from __future__ import annotations

import threading
from collections import Counter
from collections.abc import Mapping
from typing import Any, NamedTuple, Self

from roamcast.emulation.fleet import FleetError, wheelhouse
from roamcast.emulation.fleet.config import Device, Fleet
from roamcast.emulation.fleet.device import agent
from roamcast.emulation.fleet.session import Session
from roamcast.emulation.fleet.ssh import Connection, PasswordSource, prompt_for_password
from roamcast.node import __version__

POLL_INTERVAL = 1.0  # s
RECONNECT_DELAY = 5.0  # s


class DeviceStatus(NamedTuple):
    """One device's state. A device may have an error although its node runs."""

    device: Device
    node: dict[str, Any] | None = None  # as `Client.status` returns it
    error: str | None = None
    run: str | None = None
    time: float | None = None  # s of the scenario
    free: int | None = None  # bytes on the card


def version_error(state: Mapping[str, Any]) -> str | None:
    """Return an error unless a device, whose `agent.state` is given, has the same Roamcast as this machine."""
    if state["release"] is None:
        return "Roamcast is not installed; run `roamcast fleet deploy`"
    found = f"{state['version']} (build {state['release'].partition('-')[0]})"
    own = f"{__version__} (build {wheelhouse.build_id()})"
    if found != own:
        return f"found version {found}, but this machine has {own}; versions must not be mixed, so deploy again"
    return None


def query(connection: Connection, check_services: bool = True) -> DeviceStatus:
    """Return a device's state. Raises FleetError if the connection fails."""
    state = connection.call(agent.state)
    node = connection.call(agent.node_status)
    error = version_error(state)
    if state["free"] < agent.MIN_FREE:
        error = agent.describe_full_card(state["free"])
    if not error and state["enabled"] and (check_services or not node):
        error = connection.call(agent.failed_service) or (None if node else "the node does not answer yet")
    return DeviceStatus(
        connection.device, node, error, state["run"] and state["run"]["id"], state["time"], state["free"]
    )


def query_all(session: Session) -> list[DeviceStatus]:
    """Return the state of every device, and add their errors to the session."""
    found = session.each(query)
    session.errors |= {device: status.error for device, status in found.items() if status.error}
    check_cells(session, [device for device, status in found.items() if status.node])
    return [
        found.get(device, DeviceStatus(device))._replace(error=session.errors.get(device))
        for device in session.fleet.devices
    ]


def check_cells(session: Session, devices: list[Device]) -> None:
    """Add an error for each ad hoc radio that is in another cell than most."""
    cells = session.each(lambda c: c.call(agent.cell, c.device.radio), [device for device in devices if device.radio])
    for common, _ in Counter(filter(None, cells.values())).most_common(1):
        for device, cell in cells.items():
            if cell not in (common, None):
                session.errors[device] = (
                    f"its radio is in the cell {cell}, but others are in {common}; put it next to them, and reboot it"
                )


class Monitor:
    """Polls all devices in the background, and reconnects to those that were away. Use it in a `with` statement."""

    def __init__(self, fleet: Fleet, ask_password: PasswordSource = prompt_for_password) -> None:
        self._session = Session(fleet, ask_password)
        self._closed = threading.Event()
        self._latest = {device: DeviceStatus(device, error="connecting") for device in fleet.devices}

    def __enter__(self) -> Self:
        for device in self._latest:
            threading.Thread(target=self._poll, args=(device,), daemon=True).start()
        return self

    def __exit__(self, *failure: object) -> None:
        self._closed.set()
        self._session.__exit__()

    def latest(self) -> list[DeviceStatus]:
        """Return the most recent state of every device, without waiting."""
        return list(self._latest.values())

    def _poll(self, device: Device) -> None:
        delay = 0.0
        while not self._closed.wait(delay):
            try:
                self._latest[device] = query(self._session.connect(device), False)
                delay = POLL_INTERVAL
            except FleetError as error:
                self._latest[device] = DeviceStatus(device, error=str(error))
                delay = RECONNECT_DELAY
                self._session.disconnect(device)
        self._session.disconnect(device)
