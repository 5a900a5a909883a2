"""The state of a fleet's devices, for `fleet status` and the live map."""

import threading
import time
from collections import Counter
from collections.abc import Iterable
from contextlib import suppress
from typing import Any, NamedTuple, Self

from roamcast.extensions.deployment.fleet import FleetError, device_package, mesh
from roamcast.extensions.deployment.fleet.config import Device, Fleet
from roamcast.extensions.deployment.fleet.device import agent
from roamcast.extensions.deployment.fleet.session import Session
from roamcast.extensions.deployment.fleet.ssh import Connection, PasswordSource, prompt_for_password
from roamcast.node import __version__

POLL_INTERVAL = 1.0  # Seconds between queries of a connected device.
RECONNECT_DELAY = 5.0  # Seconds between attempts to connect to a device.
DISCOVERY = 10  # Beacon intervals in which a new node finds its neighbors.
SSH_SILENCE = 3.0  # Seconds without an answer until the mesh is asked. SSH takes much longer to notice a pulled cable.


class DeviceStatus(NamedTuple):
    """One device's state. A device may have an error although its node runs."""

    device: Device
    node: dict[str, Any] | None = None  # as `Client.status` returns it
    error: str | None = None
    run: str | None = None
    time: float | None = None  # s of the scenario
    free: int | None = None  # bytes on the card
    age: float | None = None  # s since these values were read
    hops: int | None = None  # from the gateway, if they came over the mesh; `node` is then a `NodeSummary.status`


def version_error(state: agent.DeviceState) -> str | None:
    """Return an error unless a device, whose `agent.state` is given, has the same Roamcast as this machine."""
    if state["release"] is None:
        return "Roamcast is not installed; run `roamcast fleet deploy`"
    found = f"{state['version']} (build {state['release'].partition('-')[0]})"
    own = f"{__version__} (build {device_package.build_id()})"
    if found != own:
        return f"found version {found}, but this machine has {own}; versions must not be mixed, so deploy again"
    return None


def query(connection: Connection, check_services: bool = True) -> DeviceStatus:
    """Return a device's state. Raises FleetError if the connection fails."""
    state = connection.call(agent.state)
    node = connection.call(agent.node_status)
    error = version_error(state) or agent.radio_error(state)
    if state["free"] < agent.MIN_FREE:
        error = agent.describe_full_card(state["free"])
    if not error and state["enabled"] and (check_services or not node):
        error = connection.call(agent.failed_service) or (None if node else "the node does not answer yet")
    return DeviceStatus(connection.device, node, error, agent.run_id(state), state["time"], state["free"], age=0.0)


def _from_mesh(fleet: Fleet, device: Device, relayed: mesh.Relayed) -> DeviceStatus:
    report = relayed.report
    free = report.free * 10**6
    error = agent.describe_full_card(free) if free < agent.MIN_FREE else report.error
    node = report.node.status() if report.node else None
    status = DeviceStatus(device, node, error, report.run, report.time, free, hops=relayed.hops)
    return _aged(fleet, status, relayed.polled_at)


def _aged(fleet: Fleet, status: DeviceStatus, read_at: float) -> DeviceStatus:
    status = status._replace(age=round(time.monotonic() - read_at, 1))
    return status._replace(error=_out_of_reach(fleet)) if is_stale(fleet, status) else status


def _out_of_reach(fleet: Fleet) -> str:
    if fleet.management:
        return "unreachable by SSH and over the mesh; it is out of range or off, or its radio is down"
    return "unreachable by SSH"


def is_stale(fleet: Fleet, status: DeviceStatus) -> bool:
    """Return whether a status has only the last known values of a device that is now out of reach."""
    return (status.age or 0.0) > mesh.max_age(fleet)


def query_all(session: Session) -> list[DeviceStatus]:
    """Return the state of every device, and add their errors to the session."""
    found, survey = mesh.each_with_survey(session, query)
    if remote := mesh.remote_devices(session):
        found = session.each(query)  # again, because the wait took seconds
    for device in remote:
        if device not in survey.reports:
            session.errors[device] += "; it does not answer over the mesh either"
            continue
        found[device] = _from_mesh(session.fleet, device, survey.reports[device])
        if device in survey.silent:
            found[device] = found[device]._replace(error=_out_of_reach(session.fleet))
        del session.errors[device]
    splits = split_cells(status for device, status in found.items() if device not in survey.silent)
    for device, status in found.items():
        if error := status.error or splits.get(device) or radio_error(status, session.fleet):
            session.errors[device] = error
    return [
        found.get(device, DeviceStatus(device))._replace(error=session.errors.get(device))
        for device in session.fleet.devices
    ]


def radio_error(status: DeviceStatus, fleet: Fleet) -> str | None:
    """Return an error if a running node's interface is dead, or if the node is isolated during the scenario."""
    if not (node := status.node) or not 0 <= (status.time or 0) < fleet.scenario.run.duration:
        return None  # before and after, devices move between their home network and the cell
    for interface in node["interfaces"]:
        if interface["state"] != "up" and (interface["name"] == status.device.radio or len(node["interfaces"]) == 1):
            fix = "it keeps trying to rejoin; if this lasts, reboot it" if status.device.radio else "bring it up"
            return f"its radio is dead ({interface['name']} is {interface['state']}); {fix}"
    if status.device.roams:  # being out of range is part of its experiment
        return None
    brokers = [device for device in fleet.devices if not device.roams]
    expects_neighbors = len(brokers) > 1 and not fleet.desk and fleet.scenario.node.force_beacons
    discovery_time = DISCOVERY * fleet.scenario.node.hello_interval * fleet.scenario.node.time_scale
    if expects_neighbors and not node["neighbors"] and node["uptime"] > discovery_time:
        return "it is isolated: it has no neighbor; move it closer to another running device"
    return None


def split_cells(statuses: Iterable[DeviceStatus]) -> dict[Device, str]:
    """Return an error for each ad hoc radio that is in another cell than most, and has no neighbor there."""
    nodes = {status.device: status.node for status in statuses if status.node}
    cells = {device: one["cell"] for device, node in nodes.items() for one in node["interfaces"] if one["cell"]}
    if not cells:
        return {}
    [(common, _)] = Counter(cells.values()).most_common(1)
    members = {device.id for device, cell in cells.items() if cell == common}
    return {
        device: f"its radio is in the cell {cell}, but others are in {common}; cells in range merge within a minute"
        for device, cell in cells.items()
        if cell != common and members.isdisjoint(_peers(device, nodes[device]))
    }


def _peers(device: Device, node: dict[str, Any]) -> list[int | None]:
    """Return a broker's neighbors, or a roaming client's broker."""
    return [node["parent"]] if device.roams else [neighbor["node"] for neighbor in node["neighbors"]]


class Monitor:
    """Polls all devices in the background, and reconnects to those that were away. Use it in a `with` statement."""

    def __init__(self, fleet: Fleet, ask_password: PasswordSource = prompt_for_password) -> None:
        self._session = Session(fleet, ask_password)
        self._closed = threading.Event()
        self._errors = dict.fromkeys(fleet.devices, "connecting")  # of SSH
        self._direct: dict[Device, tuple[DeviceStatus, float]] = {}  # with the monotonic time
        self._relayed: dict[Device, dict[int, mesh.Relayed]] = {device: {} for device in fleet.devices}  # by gateway
        self._began = time.monotonic()

    def __enter__(self) -> Self:
        for device in self._session.fleet.devices:
            threading.Thread(target=self._poll, args=(device,), daemon=True).start()
        return self

    def __exit__(self, *failure: object) -> None:
        self._closed.set()
        self._session.__exit__()

    def latest(self) -> list[DeviceStatus]:
        """Return the most recent state of every device, without waiting."""
        relayed = mesh.newest(self._relayed.values())
        return [self._newest(device, relayed.get(device.id)) for device in self._session.fleet.devices]

    def _newest(self, device: Device, relayed: mesh.Relayed | None) -> DeviceStatus:
        fleet = self._session.fleet
        direct = self._direct.get(device)
        if relayed and (direct is None or relayed.polled_at > direct[1] + SSH_SILENCE):
            return _from_mesh(fleet, device, relayed)
        return _aged(fleet, *direct) if direct else DeviceStatus(device, error=self._errors[device])

    def _needs_mesh(self) -> bool:
        fleet = self._session.fleet
        oldest = min(self._direct[device][1] if device in self._direct else self._began for device in fleet.devices)
        return fleet.management and time.monotonic() > oldest + SSH_SILENCE

    def _poll(self, device: Device) -> None:
        delay = 0.0
        while not self._closed.wait(delay):
            try:
                connection = self._session.connect(device)
                self._direct[device] = query(connection, False), time.monotonic()
                if self._needs_mesh():
                    with suppress(FleetError):  # its manager is not running
                        self._relayed[device] = self._relayed[device] | mesh.fetch(connection)
                delay = POLL_INTERVAL
            except FleetError as error:
                self._errors[device] = str(error)
                delay = RECONNECT_DELAY
                self._session.disconnect(device)
        self._session.disconnect(device)
