"""A real-time run whose real devices are installed, started, stopped and collected over SSH."""

import signal
import tempfile
import time
from collections.abc import Callable
from contextlib import ExitStack, suppress
from functools import partial
from pathlib import Path
from typing import Any

from roamcast.emulation import addresses
from roamcast.emulation.clocks.alignment import REFERENCE, Clock
from roamcast.emulation.clocks.bounds import IncarnationId
from roamcast.emulation.guest.world import GuestRun
from roamcast.emulation.realtime.launcher import RealTimeRun
from roamcast.emulation.rundir import RunDirectory
from roamcast.emulation.worlds.base import Notify, Refusal, Report, World, WorldError
from roamcast.extensions.deployment import logs
from roamcast.extensions.deployment.fleet import (
    FleetError,
    bundle,
    download,
    operations,
    ssh,
    start_plan,
    status,
    wheelhouse,
)
from roamcast.extensions.deployment.fleet.config import Device, Fleet
from roamcast.extensions.deployment.fleet.device import agent
from roamcast.extensions.deployment.fleet.session import Session
from roamcast.extensions.deployment.fleet.ssh import Connection
from roamcast.extensions.deployment.hardware_in_the_loop import checks, link, records
from roamcast.extensions.deployment.hardware_in_the_loop.monitor import Monitor, best_samples
from roamcast.extensions.deployment.hardware_in_the_loop.relay import Relay
from roamcast.mobility import Movement
from roamcast.topologies import Scenario
from roamcast.topologies.scenario.inputs.churn import churn
from roamcast.util import sudo

RUN_ID = "emulated"  # The devices keep the latest run under this name, which `fleet collect` passes over.


class WorldWithDevices:
    """A `World` that adds the scenario's real devices to the runs of a real-time world."""

    def __init__(self, world: World) -> None:
        self._world = world

    def check(self, scenario: Scenario) -> None:
        self._world.check(scenario)

    def prepare(
        self, scenario: Scenario, movement: Movement, progress: Report | None, notify: Notify
    ) -> RunWithDevices:
        run = self._world.prepare(scenario, movement, progress, notify)
        assert isinstance(run, RealTimeRun | GuestRun)
        return RunWithDevices(run, scenario, movement, notify)


class RunWithDevices:
    """A `Run` that prepares the devices before the emulated hosts start, and collects their records afterwards."""

    def __init__(self, run: RealTimeRun | GuestRun, scenario: Scenario, movement: Movement, notify: Notify) -> None:
        self._run = run
        self._scenario = scenario
        self._movement = movement
        self._notify = notify
        self._schedule = churn(scenario.all_faults(), movement)
        self._monitors: dict[Device, Monitor] = {}
        self._relays: dict[Device, Relay] = {}
        self._connected_interfaces: list[str] = []  # of this machine, each with a device behind it
        self._began = 0.0  # on the monotonic clock
        self._clocks: dict[IncarnationId, Clock] = {}
        self._activities: list[checks.Activity] = []
        self._faults: dict[Device, str] = {}  # the first of each device, which makes the run invalid
        self._notes: list[str] = []

    @property
    def stopping(self) -> bool:
        return self._run.stopping

    @stopping.setter
    def stopping(self, value: bool) -> None:
        self._run.stopping = value

    @property
    def begun(self) -> bool:
        return self._run.begun

    def now(self) -> float:
        return self._run.now()

    def run(self, directory: RunDirectory) -> None:
        with ExitStack() as undo:
            scratch = Path(undo.enter_context(tempfile.TemporaryDirectory()))
            session = Session(_fleet(self._scenario, scratch), ssh.prompt_for_password, sudo.invoking_user())
            undo.enter_context(session)
            undo.push(partial(self._release, session))
            self._start(session, undo)
            self._run.devices.start_delay = start_plan.LEAD
            self._run.devices.announce = partial(self._announce, session)
            try:
                self._run.run(directory)
            except WorldError:
                if self.begun:
                    self._collect(session, scratch / RUN_ID, directory.path / "nodes")
                raise
            self._collect(session, scratch / RUN_ID, directory.path / "nodes")

    def manifest_entries(self) -> dict[str, object]:
        entries: dict[str, Any] = self._run.manifest_entries()
        fidelity = entries["fidelity"]
        if self._faults:
            faults = [f"{self._name(device)}: {fault}" for device, fault in self._faults.items()]
            fidelity.update(valid=False, invalid_because=[*faults, *fidelity.get("invalid_because", ())])
        for device, relay in self._relays.items():
            if port := fidelity.get("ports", {}).get(str(device.id)):
                port["longest_fault_delay"] = round(relay.longest_delay, 6)
        if self._notes:
            fidelity["notes"] = [*fidelity.get("notes", ()), *self._notes]
        if counts := entries["workload"]:
            entries["workload"] = {
                "published": counts["published"] + sum(activity.published for activity in self._activities),
                "delivered": counts["delivered"] + sum(activity.delivered for activity in self._activities),
            }
        if self._clocks:
            emulated = filter(self._scenario.hosts.emulates_node, range(len(self._movement)))
            entries["clocks"] = [{"node": host, "method": REFERENCE, "error": 0.0} for host in emulated]
            entries["clocks"] += [
                {
                    "node": node,
                    "epoch": epoch,
                    "method": clock.method,
                    "error": round(clock.error + self._run.devices.clock_error, 6),
                }
                for (node, epoch), clock in self._clocks.items()
            ]
        return entries

    def _name(self, device: Device) -> str:
        return f"{self._scenario.naming.describe(device.id)}'s device {device.host}"

    # ---- before the run ---------------------------------------------------------------------------
    def _start(self, session: Session, undo: ExitStack) -> None:
        """Bring the devices to the point at which they wait for their first start. Raises Refusal."""
        fleet = session.fleet
        bundle.write_emulated_keys(fleet)
        self._notify(f"preparing {', '.join(device.host for device in fleet.devices)}...")
        self._require(session, self._lease)
        self._require(session, partial(self._deploy, fleet))
        for device in fleet.devices:  # one after the other, because a local radio's commands redirect our output
            self._require(session, partial(self._connect, undo), [device])
        self._require(session, _try_node)
        for device in fleet.devices:
            relay = self._relays[device] = Relay(session.connect(device), self._scenario, self._schedule)
            undo.callback(relay.close)
            self._run.devices.channels[device.id] = relay.supervisor_end
        self._notify("the devices are ready; their deliveries are counted only after the run")

    def _require[T](
        self, session: Session, step: Callable[[Connection], T], devices: list[Device] | None = None
    ) -> None:
        """Run a step that must succeed on every device. Raises Refusal, or KeyboardInterrupt after Ctrl-C."""
        session.each(step, devices)
        if self.stopping:
            raise KeyboardInterrupt
        if session.errors:
            raise Refusal("\n".join(f"{self._name(device)}: {error}" for device, error in session.errors.items()))

    def _lease(self, connection: Connection) -> None:
        connection.call(agent.platform)  # refuses an outdated Python
        connection.call(agent.lease, RUN_ID)
        message = f"{self._name(connection.device)} no longer answers, so this run will not be valid"
        self._monitors[connection.device] = Monitor(connection, partial(self._notify, message))

    def _deploy(self, fleet: Fleet, connection: Connection) -> None:
        """Install this machine's Roamcast unless the device has it, and give the device its settings and workload."""
        state = connection.call(agent.state)
        if status.version_error(state):
            platform = wheelhouse.Platform(*connection.call(agent.platform))
            if not (wheels := wheelhouse.wheels(fleet.wheelhouse, platform)):
                wheelhouse.requirements(platform)  # refuses a platform for which there are none
                found = "no Roamcast" if state["release"] is None else "another version of Roamcast"
                raise FleetError(
                    f"it has {found}, and {fleet.wheelhouse / str(platform)} has no wheels to install this one; with "
                    f"internet access, run `roamcast fleet wheels --arch {platform.machine} --python {platform.python}`"
                )
            self._notify(f"{connection.device.host}: installing Roamcast for {platform}...")
            operations.install(connection, wheels)
        operations.configure(fleet, connection)

    def _connect(self, undo: ExitStack, connection: Connection) -> None:
        """Find the device's end of the link, and give it the host's address."""
        host = connection.device.id
        local = self._scenario.hosts.interface_of(host)
        assert local is not None
        remote = link.connect(connection, local, undo, self._notify)
        link.require_own_link(connection, remote, self._connected_interfaces)
        self._connected_interfaces.append(local)
        self._run.devices.macs[host] = remote.mac
        # The smallest subnet with all hosts leaves the device's routes to other addresses in 10.0.0.0/8 intact.
        prefix = 32 - (len(self._movement) + 1).bit_length()
        address = f"{addresses.ipv4(host)}/{prefix}"
        connection.call(agent.add_address, remote.name, address, str(addresses.IPV4_BROADCAST))
        self._notify(f"{connection.device.host}: its {remote.name} is behind {local}; starting its node...")

    def _announce(self, session: Session, began: float) -> None:
        """Tell the devices that the run begins at the monotonic time `began`."""
        self._began = began

        def set_start_time(connection: Connection) -> None:
            offset = best_samples(self._monitors[connection.device].samples)[-1].offset
            begins = time.time() + began - time.monotonic()
            duration = self._scenario.run.duration
            times = agent.RunStart(id=RUN_ID, begins=begins, duration=duration, monotonic=began + offset)
            connection.call(agent.set_start_time, times, None)

        session.each(set_start_time)
        for relay in self._relays.values():
            relay.begin(began)

    # ---- after the run ----------------------------------------------------------------------------
    def _collect(self, session: Session, copies: Path, nodes: Path) -> None:
        """Stop the devices, add their records to the folder `nodes`, and look for their faults. Raises DiskFull."""
        failures = session.each(partial(_stop_and_download, copies))
        for device, error in session.errors.items():
            if device in session.unreachable:
                last_answer = max(self._monitors[device].samples[-1].at - self._began, 0.0)
                error = f"it stopped answering after {last_answer:.0f} s; check its power and cable"
            self._faults[device] = f"its records are missing, because {error}"
        device_logs = {}
        for device, failure in failures.items():
            path = copies / str(device.id) / f"{device.id}.jsonl"
            if not path.exists():
                if failure or self._has_started(device):
                    self._faults[device] = failure or "its node left no records; check the space on its card"
                continue
            device_logs[device] = logs.scan(path, device.id)
            self._clocks |= records.clocks_of(device_logs[device], self._monitors[device].samples, self._began)
        if self._clocks:
            for path in list(nodes.glob("*.jsonl")):
                records.convert_emulated_log(path, self._clocks)
        for device, log in device_logs.items():
            path = nodes / f"{device.id}.jsonl"
            records.write_device_log(log, self._clocks, self.now(), path)
            self._activities.append(checks.read(path))
            if failure := failures[device]:
                self._faults[device] = f"its node ended at {self._activities[-1].last_record:.1f} s, and {failure}"
            self._check_delay(device)
            self._check_link(device, self._activities[-1])

    def _has_started(self, device: Device) -> bool:
        """Return whether the device's host was due to start before the run ended."""
        return device.id not in self._schedule.late or self._schedule.last_start(device.id, self.now()) > 0

    def _check_delay(self, device: Device) -> None:
        relay = self._relays[device]
        limit = self._scenario.run.fidelity.stall
        if relay.longest_delay > limit:
            self._faults.setdefault(
                device,
                f"it followed the scenario {relay.longest_delay:.2f} s late at {relay.longest_delay_at:.1f} s, and "
                f"run.fidelity.stall allows {limit:g} s; check its load, its card and the link for SSH",
            )

    def _check_link(self, device: Device, activity: checks.Activity) -> None:
        entries: dict[str, Any] = self._run.manifest_entries()
        port = entries["fidelity"].get("ports", {}).get(str(device.id))
        if port is None or port["down_at"] is not None:
            return  # the emulation has reported that
        if link_fault := checks.link_fault(activity.traffic, port):
            self._faults.setdefault(device, link_fault)
        elif (start := checks.fallback_start(activity.traffic)) is not None:
            fallback = f"its node fell back to broadcasts from {start:.0f} s to the end, because unicasts get lost"
            radio = self._scenario.radio
            if radio.model == "unit_disk" and not radio.loss and self._movement.link_table is None:
                self._faults.setdefault(device, f"{fallback}; check its firewall and the link to {port['interface']}")
            else:
                self._notes.append(f"{self._name(device)}: {fallback}, on the real link or in the emulated medium")

    def _release(self, session: Session, error_type: type[BaseException] | None, *_: object) -> None:
        """Wait until the devices are restored. After a second Ctrl-C, they do that alone when the connection ends."""
        for monitor in self._monitors.values():
            monitor.close()
        if error_type is not KeyboardInterrupt:
            for device in self._monitors:
                with suppress(FleetError):
                    session.connect(device).call(agent.end_lease)


def _fleet(scenario: Scenario, scratch: Path) -> Fleet:
    """Return the scenario's real devices as a fleet, whose key files belong in the folder `scratch`."""
    names = {int(host): table.ssh for host, table in scenario.hosts.each.items() if table.ssh is not None}
    devices = [Device(host, name, (), (), {"address": str(addresses.ipv4(host))}) for host, name in names.items()]
    return Fleet(
        path=scratch / "fleet.toml",
        devices=devices,
        conflicts=[],
        scenario=scenario,
        keys=scratch / "fleet.keys",
        wheelhouse=Path(wheelhouse.FOLDER),
        schedules={},
        management=False,
        in_the_loop=True,
    )


def _try_node(connection: Connection) -> None:
    """Start a device's service, and end its trial node. Raises FleetError if that node fails, or is blocked."""
    connection.call(agent.start_node, RUN_ID, bundle.host_commands(connection.root))
    for check in connection.call(agent.doctor):
        if check["name"] == "firewall" and check["level"] == "problem":
            raise FleetError(f"firewall: {check['found']}; on the device: {check['fix']}")
    connection.call(agent.ask_host_service, {"signal": signal.SIGKILL})


def _stop_and_download(copies: Path, connection: Connection) -> str | None:
    """Stop a device's node and fetch its records. Return the message of a service that had failed, if any."""
    failure = connection.call(agent.failed_service)
    connection.call(agent.stop)
    download.download_device(copies, connection)
    return failure
