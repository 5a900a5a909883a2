"""Deploys, starts and stops a fleet. Repeating an operation changes only the devices that still need it."""

from __future__ import annotations

import base64
import json
import time
from collections.abc import Callable, Mapping
from datetime import datetime
from pathlib import Path
from typing import Any, NamedTuple, TypeVar

from roamcast.emulation.fleet import FleetError, bundle, mesh, status, wheelhouse
from roamcast.emulation.fleet.config import Device, Fleet
from roamcast.emulation.fleet.device import agent
from roamcast.emulation.fleet.download import records_folder
from roamcast.emulation.fleet.management.command import Run
from roamcast.emulation.fleet.session import Session
from roamcast.emulation.fleet.ssh import Connection
from roamcast.emulation.fleet.wheelhouse import Platform

LEAD = 2.0  # s until the scenario begins
DESK_LEAD = 8.0  # on a desk, the tree must first adapt to the trace
MESH_LEAD = 20.0  # added for a command to spread, and for the other nodes to start
# A device on its home network leaves it for the cell. The first one creates the cell, and the others follow.
FIRST_JOIN_DELAY = 3.0  # s
JOIN_DELAY = 15.0  # s
SWITCH_TIME = 30.0  # s until all have joined
CELL_CHECKS = ("mode", "channel", "power saving", "regulatory domain")  # of the doctor; they fail on a home network
T = TypeVar("T")


class Started(NamedTuple):
    """The result of `start`."""

    run: str
    begins: float  # Unix time of the scenario's time 0
    outcomes: dict[Device, str]
    warnings: list[str]


def deploy(session: Session, download: Callable[[Platform], None]) -> dict[Device, str]:
    """Install software and configuration, and return each device's outcome. `download` fetches missing wheels."""
    fleet = session.fleet
    platforms = session.each(lambda connection: Platform(*connection.call(agent.platform)))
    for platform in set(platforms.values()):
        try:
            if not wheelhouse.wheels(fleet.wheelhouse, platform):
                download(platform)
        except FleetError as error:
            session.errors |= {device: str(error) for device in platforms if platforms[device] == platform}
    archive = wheelhouse.source_archive()

    def step(connection: Connection) -> str:
        device = connection.device
        state = connection.call(agent.state)
        wheels = wheelhouse.wheels(fleet.wheelhouse, platforms[device])
        release = wheelhouse.release_name(wheels)
        if is_outdated := state["release"] != release or status.version_error(state):
            connection.call(
                agent.install, release, [*(_encode(wheel.read_bytes()) for wheel in wheels), _encode(archive)]
            )
        if not _configure(fleet, connection) and not is_outdated:
            return "up to date"
        outcome = f"installed for {platforms[device]}" if is_outdated else "configured"
        if connection.root:
            outcome += f" in {connection.root}; without systemd, nothing starts at boot"
        was_stopped = state["enabled"] and not connection.call(agent.state)["enabled"]
        return outcome + ("; its node was stopped for that" if was_stopped else "")

    outcomes = session.each(step)
    ready = _staggered(session, lambda connection: connection.call(agent.start_radio), list(outcomes))
    return {device: outcomes[device] for device in outcomes if device in ready}


def start(session: Session) -> Started:
    """Begin a new run, or let the remaining devices join the run that is under way. Raises FleetError."""
    fleet = session.fleet
    _check_deployment(session)
    mesh.check_size(fleet, mesh.remote_devices(session))  # before the run that is under way is stopped
    states = session.each(lambda connection: _prepare(fleet, connection))
    ongoing = _ongoing_run(states) or _unreachable_run(fleet, states)
    run = ongoing["id"] if ongoing else f"{datetime.now():%Y%m%d-%H%M%S}"
    mesh.supersede(session)
    setups = {device: bundle.setup(fleet, device) for device in mesh.remote_devices(session)}
    if setups and not ongoing:  # or the new nodes would receive the previous run's events
        session.each(lambda connection: connection.call(agent.stop))
        mesh.confirm(session, mesh.send(session, None, dict.fromkeys(setups)), setups)
    members = [device for device, state in states.items() if ongoing and state["run"] and state["run"]["id"] == run]
    answers = session.each(lambda connection: connection.call(agent.node_status), members)
    waiting = [device for device in states if not answers.get(device) or (states[device]["radio"] or {}).get("error")]

    def start_node(connection: Connection) -> float:
        return float(connection.call(agent.start_node, run, bundle.commands(connection.device, connection.root)))

    node_starts = _staggered(session, start_node, waiting)
    radios = session.each(lambda connection: connection.call(agent.state)["radio"], waiting)
    at_home = [device for device, radio in radios.items() if radio and radio["network"] == "home"]
    checks = session.each(lambda connection: connection.call(agent.doctor), waiting)
    offsets = session.each(Connection.clock_offset, waiting)
    lead = (DESK_LEAD if fleet.desk else LEAD) + (SWITCH_TIME if at_home else 0) + (MESH_LEAD if setups else 0)
    begins = ongoing["begins"] if ongoing else time.time() + lead
    sequence = mesh.send(session, Run(run, begins, float(fleet.scenario.run.duration)), setups) if setups else None

    def begin(connection: Connection) -> str:
        device = connection.device
        offset, error = offsets[device]
        times = {"begins": begins, "monotonic": begins + offset, "node_started": node_starts[device] - offset}
        if device in at_home:
            times["join_delay"] = FIRST_JOIN_DELAY if device == at_home[0] else JOIN_DELAY
        schedule = fleet.schedules[device.id]._asdict() if fleet.desk else None
        connection.call(agent.set_start_time, {"id": run, "duration": fleet.scenario.run.duration, **times}, schedule)
        outcome = f"{'joined' if ongoing else 'started'}, in step to {1000 * error:.1f} ms"
        return outcome + ("; it leaves your Wi-Fi until the run ends" if device in at_home else "")

    if at_home:
        _run_file(fleet).parent.mkdir(exist_ok=True)
        _run_file(fleet).write_text(json.dumps({"id": run, "begins": begins, "duration": fleet.scenario.run.duration}))
    begun = session.each(begin, waiting)
    outcomes = {device: begun.get(device, "already running") for device in states if device not in session.errors}
    outcomes |= _relayed(session, sequence, list(setups), "running" if ongoing else "started")
    warnings = [
        f"{device}: {check['name']}: {check['found']}; {check['fix']}"
        for device in begun
        for check in checks[device]
        if check["level"] == "problem" and not (device in at_home and check["name"] in CELL_CHECKS)
    ]
    return Started(run, begins, outcomes, warnings)


def stop(session: Session) -> dict[Device, str]:
    """Stop the nodes, also for later boots, and return each device's outcome."""
    _run_file(session.fleet).unlink(missing_ok=True)
    outcomes = session.each(lambda connection: "stopped" if connection.call(agent.stop) else "was not running")
    if remote := mesh.remote_devices(session):
        return outcomes | _relayed(session, mesh.send(session, None, dict.fromkeys(remote)), remote, "stopped")
    mesh.supersede(session)
    # Without systemd, nothing else would ever end the manager's process.
    session.each(lambda connection: connection.root and connection.call(agent.stop_manager))
    return outcomes


def _relayed(session: Session, sequence: int | None, devices: list[Device], outcome: str) -> dict[Device, str]:
    """Wait for a command's confirmations, and withdraw the errors of those devices. This is a session's last step."""
    followed = mesh.confirm(session, sequence, devices)
    for device in followed:
        del session.errors[device]
    return dict.fromkeys(followed, f"{outcome}, over the mesh")


def _staggered(session: Session, step: Callable[[Connection], T], devices: list[Device]) -> dict[Device, T]:
    """Run a step on one radio first, because ad hoc radios that start together each create their own cell."""
    first = [device for device in devices if device.radio][:1]
    return session.each(step, first) | session.each(step, [device for device in devices if device not in first])


def _check_deployment(session: Session) -> None:
    """Drop the devices with another version, and raise FleetError for a change that the mesh cannot carry.

    A new channel or key would cut the gateway off from the other devices.
    """

    def has_changed(connection: Connection) -> bool:
        if error := status.version_error(connection.call(agent.state)):
            raise FleetError(error)
        digest = connection.call(agent.deployment_digest)
        return digest not in (None, bundle.deployment_digest(session.fleet, connection.device))

    if any(session.each(has_changed).values()) and mesh.remote_devices(session):
        raise FleetError(
            f"{session.fleet.path}: the devices' settings or keys have changed, which needs SSH to each, so nothing "
            "was started; connect them all, undo the change, or run `roamcast fleet deploy` to go on without the others"
        )


def _prepare(fleet: Fleet, connection: Connection) -> dict[str, Any]:
    """Update the device's configuration, and return its state."""
    _configure(fleet, connection)
    return dict(connection.call(agent.state))


def _configure(fleet: Fleet, connection: Connection) -> bool:
    if connection.device.radio:
        connection.call(agent.check_radio, connection.device.radio)
    files = bundle.files(fleet, connection.device, connection.root)
    encoded = {f"{connection.root}{path}": _encode(data) for path, data in files.items()}
    has_changed = bool(connection.call(agent.configure, encoded))
    return _configure_manager(fleet, connection) or has_changed


def _configure_manager(fleet: Fleet, connection: Connection) -> bool:
    if not fleet.management:
        return bool(connection.call(agent.stop_manager))
    config = bundle.manager(fleet, connection.device, connection.root)
    return bool(connection.call(agent.start_manager, config, mesh.timestamp()))


def _ongoing_run(states: Mapping[Device, Mapping[str, Any]]) -> Mapping[str, Any] | None:
    """Return the latest run, unless its time is up or one of its devices has been stopped."""
    started = [state for state in states.values() if state["run"]]
    latest = max((state["run"] for state in started), key=lambda run: run["begins"], default=None)
    if latest is None or time.time() > latest["begins"] + latest["duration"]:
        return None
    return latest if all(state["enabled"] for state in started if state["run"]["id"] == latest["id"]) else None


def _unreachable_run(fleet: Fleet, states: Mapping[Device, Mapping[str, Any]]) -> Mapping[str, Any] | None:
    """Return the run for which the other devices have left the home network, if none in the cell can be asked."""
    are_at_home = all((state["radio"] or {}).get("network") == "home" for state in states.values())
    if not are_at_home or len(states) == len(fleet.devices) or not _run_file(fleet).exists():
        return None
    run: dict[str, Any] = json.loads(_run_file(fleet).read_text())
    return run if time.time() < run["begins"] + run["duration"] else None


def _run_file(fleet: Fleet) -> Path:
    return records_folder(fleet) / "started.json"


def _encode(data: bytes) -> str:
    return base64.b64encode(data).decode()
