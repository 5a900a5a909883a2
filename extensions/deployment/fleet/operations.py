"""Deploys, starts and stops a fleet. Repeating an operation changes only the devices that still need it."""

import base64
import time
from collections.abc import Callable
from pathlib import Path
from typing import NamedTuple

from roamcast.extensions.deployment.fleet import (
    FleetError,
    bundle,
    device_package,
    mesh,
    start_plan,
    status,
    wheelhouse,
)
from roamcast.extensions.deployment.fleet.config import Device, Fleet
from roamcast.extensions.deployment.fleet.device import agent
from roamcast.extensions.deployment.fleet.download import records_folder
from roamcast.extensions.deployment.fleet.management.command import Run
from roamcast.extensions.deployment.fleet.session import Session
from roamcast.extensions.deployment.fleet.ssh import Connection
from roamcast.extensions.deployment.fleet.wheelhouse import Platform
from roamcast.migrations import fleet as fleet_format
from roamcast.node.host.files import atomic_write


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

    def step(connection: Connection) -> str:
        device = connection.device
        state = connection.call(agent.state)
        wheels = wheelhouse.wheels(fleet.wheelhouse, platforms[device])
        if is_outdated := state["release"] != wheelhouse.release_name(wheels) or status.version_error(state):
            install(connection, wheels)
        if not configure(fleet, connection) and not is_outdated:
            return "up to date"
        outcome = f"installed for {platforms[device]}" if is_outdated else "configured"
        if connection.root:
            outcome += f" in {connection.root}; without systemd, nothing starts at boot"
        was_stopped = state["enabled"] and not connection.call(agent.state)["enabled"]
        return outcome + ("; its node was stopped for that" if was_stopped else "")

    outcomes = session.each(step)
    ready = _staggered(session, lambda connection: connection.call(agent.start_radio), list(outcomes))
    return {device: outcomes[device] for device in outcomes if device in ready}


def install(connection: Connection, wheels: list[Path]) -> None:
    """Install the running Roamcast on a device, with these dependencies. Raises FleetError."""
    archives = [*map(Path.read_bytes, wheels), device_package.wheel()]
    connection.call(agent.install, wheelhouse.release_name(wheels), list(map(_encode, archives)))


def start(session: Session) -> Started:
    """Begin a new run, or let the remaining devices join the run that is under way. Raises FleetError."""
    fleet = session.fleet
    saved_run = _load_run(fleet)
    _check_deployment(session)
    mesh.check_size(fleet, mesh.remote_devices(session))  # before the run that is under way is stopped
    states = session.each(lambda connection: _prepare(fleet, connection))
    nodes = session.each(lambda connection: connection.call(agent.node_status))
    mesh.supersede(session)
    plan = start_plan.plan(
        fleet,
        states,
        answering=[device for device, node in nodes.items() if node],
        remote=mesh.remote_devices(session),
        saved_run=saved_run,
        now=time.time(),
    )
    return _execute(session, plan)


def _execute(session: Session, plan: start_plan.StartPlan) -> Started:
    """Start the nodes, and then tell them when the scenario begins."""
    fleet = session.fleet
    setups = {device: bundle.setup(fleet, device) for device in plan.over_mesh}
    if plan.stops_all_first:
        session.each(lambda connection: connection.call(agent.stop))
        mesh.confirm(session, mesh.send(session, None, dict.fromkeys(plan.over_mesh)), plan.over_mesh)

    def start_node(connection: Connection) -> None:
        connection.call(agent.start_node, plan.run_id, bundle.commands(connection.device, connection.root))

    _staggered(session, start_node, plan.over_ssh)
    states = session.each(lambda connection: connection.call(agent.state), plan.over_ssh)
    checks = session.each(lambda connection: connection.call(agent.doctor), plan.over_ssh)
    offsets = session.each(Connection.clock_offset, plan.over_ssh)

    at_home = [device for device, state in states.items() if start_plan.is_at_home(state)]
    run = plan.schedule(at_home, time.time())
    sequence = mesh.send(session, run, setups) if setups else None
    if at_home:
        _save_run(fleet, run)

    def begin(connection: Connection) -> str:
        device = connection.device
        offset, error = offsets[device]
        times = agent.RunStart(
            id=run.id,
            begins=run.begins,
            duration=run.duration,
            monotonic=run.begins + offset,
            join_delay=start_plan.join_delay(device, at_home),
        )
        schedule = fleet.schedules[device.id]._asdict() if fleet.desk else None
        connection.call(agent.set_start_time, times, schedule)
        outcome = f"{'joined' if plan.ongoing else 'started'}, in step to {1000 * error:.1f} ms"
        return outcome + ("; it leaves your Wi-Fi until the run ends" if device in at_home else "")

    begun = session.each(begin, plan.over_ssh)
    reached = [device for device in fleet.devices if device not in session.errors]
    outcomes = dict.fromkeys(reached, "already running") | begun
    followed = mesh.confirm(session, sequence, plan.over_mesh)
    outcomes |= _relayed(session, followed, "running" if plan.ongoing else "started")
    warnings = start_plan.warnings({device: checks[device] for device in begun}, at_home)
    return Started(run.id, run.begins, outcomes, warnings)


def stop(session: Session) -> dict[Device, str]:
    """Stop the nodes, also for later boots, and return each device's outcome."""
    if _load_run(session.fleet):  # which refuses the file of a later version
        _run_file(session.fleet).unlink()
    was_running, survey = mesh.each_with_survey(session, lambda connection: connection.call(agent.stop))
    outcomes = {device: "stopped" if was_running[device] else "was not running" for device in was_running}
    if remote := mesh.remote_devices(session):
        sequence = mesh.send(session, None, dict.fromkeys(remote))
        return outcomes | _relayed(session, mesh.confirm(session, sequence, remote, survey), "stopped")
    mesh.supersede(session)
    # Without systemd, nothing else would ever end the manager's process.
    session.each(lambda connection: connection.root and connection.call(agent.stop_manager))
    return outcomes


def _relayed(session: Session, followed: list[Device], outcome: str) -> dict[Device, str]:
    """Withdraw the errors of the devices that have confirmed a command. This is a session's last step."""
    for device in followed:
        del session.errors[device]
    return dict.fromkeys(followed, f"{outcome}, over the mesh")


def _staggered[T](session: Session, step: Callable[[Connection], T], devices: list[Device]) -> dict[Device, T]:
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


def _prepare(fleet: Fleet, connection: Connection) -> agent.DeviceState:
    """Update the device's configuration, and return its state."""
    configure(fleet, connection)
    return connection.call(agent.state)


def configure(fleet: Fleet, connection: Connection) -> bool:
    """Give a device its settings, keys and workload, and return whether they have changed. Raises FleetError."""
    if connection.device.radio:
        connection.call(agent.check_radio, connection.device.radio)
    files = bundle.files(fleet, connection.device, connection.root)
    encoded = {f"{connection.root}{path}": _encode(data) for path, data in files.items()}
    has_changed = connection.call(agent.configure, encoded)
    return _configure_manager(fleet, connection) or has_changed


def _configure_manager(fleet: Fleet, connection: Connection) -> bool:
    if not fleet.management:
        return connection.call(agent.stop_manager)
    config = bundle.manager(fleet, connection.device, connection.root)
    return connection.call(agent.start_manager, config, mesh.timestamp())


def _save_run(fleet: Fleet, run: Run) -> None:
    """Keep a run on the laptop, for a device that joins after the others have left the home network."""
    _run_file(fleet).parent.mkdir(exist_ok=True)
    with atomic_write(_run_file(fleet), 0o644) as file:
        file.write(fleet_format.encode_run(run._asdict()))


def _load_run(fleet: Fleet) -> Run | None:
    if not _run_file(fleet).exists():
        return None
    return Run(**fleet_format.read_run(_run_file(fleet)))


def _run_file(fleet: Fleet) -> Path:
    return records_folder(fleet) / "started.json"


def _encode(data: bytes) -> str:
    return base64.b64encode(data).decode()
