"""The guest's side of a run, which executes the real-time world unchanged.

It reads a Job from the mailbox `requests`, and stops early if another message follows. To the mailbox `updates` it
sends messages for the user, a Progress and a Status every second, and a final Status.
"""

from pathlib import Path
from typing import Any, NamedTuple

from roamcast.emulation import runner, worlds
from roamcast.emulation.guest import devices
from roamcast.emulation.guest.relay import Mailbox
from roamcast.emulation.linux import kernel
from roamcast.emulation.realtime.launcher import RealTimeWorld, scenario_problems
from roamcast.emulation.realtime.plan import RealDevices
from roamcast.emulation.records import DiskFull
from roamcast.emulation.worlds.base import Progress, Refusal, WorldError
from roamcast.mobility import Movement
from roamcast.topologies import Scenario


class Job(NamedTuple):
    scenario: Scenario
    movement: Movement
    path: Path  # of the run directory
    real: devices.Devices | None = None


class Status(NamedTuple):
    now: float  # s
    manifest: dict[str, Any]
    error: WorldError | DiskFull | None = None


def main(scratch: Path) -> None:
    """Execute the run. `scratch` is the folder shared with the caller."""
    requests = Mailbox(scratch, "requests")
    updates = Mailbox(scratch, "updates")
    scenario, movement, path, real = next(requests.received())
    if real is not None:
        devices.name_ports(real.interfaces)
    runner.check(scenario)  # loads the plug-ins
    world = worlds.named(scenario.run.world)
    assert isinstance(world, RealTimeWorld)
    if problems := scenario_problems(scenario):
        updates.send(Status(0.0, {}, Refusal("\n".join(problems))))
        return

    def report(progress: Progress) -> None:
        updates.send(Status(run.now(), run.manifest_entries()))
        updates.send(progress)
        run.stopping |= any(requests.received())

    run = world.prepare(scenario, movement, report, updates.send)
    if real is not None:
        run.devices = _connect(real, scratch)
    failure = None
    try:
        (path / "control").mkdir(exist_ok=True)
        kernel.mount("control", str(path / "control"), "tmpfs")  # each side has its own sockets under these names
        run.run_in(path)
    except (WorldError, DiskFull) as error:
        failure = error
    updates.send(Status(run.now(), run.manifest_entries(), failure))


def _connect(real: devices.Devices, scratch: Path) -> RealDevices:
    """Return the guest's end of the devices that the caller has started outside."""
    if not real.controlled:
        return RealDevices(radio_ports=real.radio_ports)
    inside = devices.Inside(scratch, real.controlled)
    inside.compare_clocks()
    return RealDevices(real.macs, inside.channels, real.start_delay, inside.announce, radio_ports=real.radio_ports)
