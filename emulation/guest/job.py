"""The guest's side of a run, which executes the real-time world unchanged.

It reads a Job from the mailbox `requests`, and stops early if another message follows. To the mailbox `updates` it
sends messages for the user, a Progress and a Status every second, and a final Status.
"""

from __future__ import annotations

import contextlib
import os
import shutil
from collections.abc import Iterator
from pathlib import Path
from typing import Any, NamedTuple

from roamcast.emulation import runner, worlds
from roamcast.emulation.guest.relay import Mailbox
from roamcast.emulation.linux import kernel
from roamcast.emulation.realtime import virtual
from roamcast.emulation.realtime.launcher import RealTimeWorld, scenario_problems
from roamcast.emulation.records import DiskFull
from roamcast.emulation.worlds.base import Progress, Refusal, WorldError
from roamcast.mobility import Movement
from roamcast.topologies import Scenario


class Job(NamedTuple):
    scenario: Scenario
    movement: Movement
    path: Path  # of the run directory


class Status(NamedTuple):
    now: float  # s
    manifest: dict[str, Any]
    error: WorldError | DiskFull | None = None


def main(scratch: Path) -> None:
    """Execute the run. `scratch` is the folder shared with the caller."""
    requests, updates = Mailbox(scratch, "requests"), Mailbox(scratch, "updates")
    scenario, movement, path = next(requests.received())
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
    failure = None
    try:
        with _in_memory(path) if virtual.guest() == "qemu" else contextlib.nullcontext():
            (path / "control").mkdir(exist_ok=True)
            kernel.mount("control", str(path / "control"), "tmpfs")  # each side has its own sockets under these names
            run.run_in(path)
    except (WorldError, DiskFull) as error:
        failure = error
    updates.send(Status(run.now(), run.manifest_entries(), failure))


@contextlib.contextmanager
def _in_memory(path: Path) -> Iterator[None]:
    """Keep the run away from files outside, because QEMU's clock races ahead while it waits for one."""
    for line in Path("/proc/self/maps").read_text().splitlines():
        if "/" in line and " r-x" in line:
            Path(line[line.index("/") :]).read_bytes()
    outside = f"/proc/self/fd/{os.open(path, os.O_PATH)}"
    kernel.mount("run", str(path), "tmpfs")
    skipped = shutil.ignore_patterns("control", "manifest.json")
    shutil.copytree(outside, path, ignore=skipped, dirs_exist_ok=True)
    try:
        yield
    finally:
        try:
            shutil.copytree(path, outside, ignore=skipped, copy_function=shutil.copyfile, dirs_exist_ok=True)
        except OSError as error:
            raise DiskFull(f"cannot copy the records out of the guest: {str(error)[:200]}") from None
