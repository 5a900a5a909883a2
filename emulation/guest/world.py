"""The outer half of a run in the guest: a world that boots one and relays progress, Ctrl-C and the control sockets.

The runner, the manifest and the analysis stay outside, so they work as for any other run.
"""

import contextlib
import copy
import os
import shutil
import socket
from pathlib import Path

from roamcast.emulation import worlds
from roamcast.emulation.guest import GuestError, cache, devices, job, machine, session
from roamcast.emulation.guest.relay import Mailbox
from roamcast.emulation.linux import kernel, port, programs
from roamcast.emulation.realtime import launcher, virtual
from roamcast.emulation.realtime.plan import RealDevices
from roamcast.emulation.records import DiskFull
from roamcast.emulation.rundir import RunDirectory
from roamcast.emulation.worlds.base import Notify, Progress, Refusal, Report, WorldError
from roamcast.emulation.worlds.hwsim import radio
from roamcast.emulation.worlds.mininet import installation
from roamcast.emulation.worlds.sim.world import EPOCH
from roamcast.mobility import Movement
from roamcast.topologies import Scenario

NEED_RADIOS = ("hwsim", "mininet")
MEMORY_PER_HOST = 32  # MiB
MIN_FREE_BYTES = 1 << 20


def choose(name: str, virtual_time: bool) -> GuestWorld | launcher.RealTimeWorld:
    """Return a real-time world by name, in a guest if `virtual_time` is set.

    A world with radios also runs in a guest if this kernel has none, or if the user has built one and is not root.
    """
    if not virtual.in_guest():
        if virtual_time:
            return GuestWorld(name, "`virtual_time=True` needs a guest", must_be_virtual=True)
        if name in NEED_RADIOS and os.geteuid() != 0 and cache.is_built():
            return GuestWorld(name, f"without root, world {name} runs in the guest")
        if name in NEED_RADIOS and (reason := radio.load_module()) not in (None, radio.NEEDS_ROOT):
            return GuestWorld(name, f"{reason}, so world {name} needs a guest", is_only_way=True)
    world = worlds.named(name)
    assert isinstance(world, launcher.RealTimeWorld)
    return world


class GuestWorld:
    """A `World` that runs the world `name` in a guest. `reason` explains why, in error messages.

    A `paced` run is no faster than the wall clock, so that the user can interact with it. `is_only_way` says that
    this kernel offers no radios. A run with real devices keeps real time, and is refused with `must_be_virtual`.
    """

    def __init__(
        self, name: str, reason: str, paced: bool = True, is_only_way: bool = False, must_be_virtual: bool = False
    ) -> None:
        self._name = name
        self._is_only_way = is_only_way
        self._must_be_virtual = must_be_virtual
        self._reason = reason
        self._paced = paced

    def missing(self) -> list[str]:
        """Return a message, with its fix, for each missing prerequisite. The guest uses this machine's software."""
        problems = installation.missing() if self._name == "mininet" else []
        if self._name == "mininet" and self._is_only_way and not cache.is_built():
            return [*problems, f"{self._reason}; {installation.SETUP_ADVICE}", *cache.obstacles()]
        try:
            cache.require_built()
        except GuestError as error:
            alternatives = radio.missing_modprobe() if self._is_only_way else []
            problems += [*alternatives, *f"{self._reason}; {error}".splitlines()]
        return problems

    def check(self, scenario: Scenario) -> None:
        problems = [*self.missing(), *launcher.missing_commands(scenario, programs.search_path())]
        if self._must_be_virtual:
            problems += [
                f"host {host}'s real device behind {interface} cannot keep virtual time; leave out `virtual_time=True`"
                for host, interface in scenario.hosts.ports.items()
            ]
        else:
            problems += launcher.port_problems(scenario)
        try:
            machine.current_folder()
            obstacles = scenario.obstacles.file if scenario.obstacles else None
            sessions = scenario.churn.trace if scenario.churn else None
            machine.check_visible(scenario.topology, scenario.workload.log, obstacles, sessions)
        except GuestError as error:
            problems.append(str(error))
        if problems:
            raise WorldError("\n".join(problems))

    def prepare(self, scenario: Scenario, movement: Movement, progress: Report | None, notify: Notify) -> GuestRun:
        cache.require_built()
        worlds.named(scenario.run.world)  # the guest cannot cache bytecode itself
        notify(f"starting the guest, to run in {'real' if scenario.hosts.ports else 'virtual'} time ...")
        return GuestRun(scenario, movement, progress, notify, self._paced)


class GuestRun:
    """A `Run` in a guest."""

    def __init__(
        self, scenario: Scenario, movement: Movement, progress: Report | None, notify: Notify, paced: bool
    ) -> None:
        self._scenario = scenario
        self._movement = movement
        self._progress = progress
        self._notify = notify
        self._interfaces = list(scenario.hosts.ports.values())
        self._paced = paced and not self._interfaces
        fidelity = {"real_time": True} if self._interfaces else virtual.annotate({})
        self._status = job.Status(0.0, {"workload": {}, "fidelity": fidelity})
        self.stopping = False
        self.devices = RealDevices()

    @property
    def begun(self) -> bool:
        return self._status.manifest.get("epoch") is not None

    def now(self) -> float:
        return self._status.now

    def manifest_entries(self) -> dict[str, object]:
        entries = copy.deepcopy(self._status.manifest)
        if self._interfaces:
            entries["fidelity"].setdefault("notes", []).append(devices.NOTE)
            entries["fidelity"].pop("expected_processors", None)  # the guest cannot measure its processor's speed
        return entries

    def run(self, directory: RunDirectory) -> None:
        path = directory.path.resolve()
        try:
            with machine.create() as guest:
                self._listen(guest, path)
                try:
                    self._follow(guest, path)
                except (GuestError, OSError) as error:
                    raise self._failure(guest, path, error) from None
        except GuestError as error:
            raise Refusal(str(error)) from None
        finally:
            launcher.clean_up(path)
        if self._status.error is not None:
            raise self._status.error

    def _failure(self, guest: machine.Machine, path: Path, error: GuestError | OSError) -> Exception:
        """Return the exception for a guest that died without a status. Its output is kept if it had booted."""
        if isinstance(error, BrokenPipeError):  # of our own output
            return error
        full = shutil.disk_usage(guest.scratch).free < MIN_FREE_BYTES  # the guest could not even report it
        reason = f"{machine.TEMPORARY}: No space left on device" if full else str(error)
        if not guest.booted:
            return Refusal(f"{reason}; free some space" if full else reason)
        with contextlib.suppress(OSError):
            (path / "guest.log").write_text(guest.output())
        self._status.manifest["fidelity"].update(valid=False, invalid_because=[reason])
        return DiskFull(reason) if full else WorldError(reason)

    def _listen(self, guest: machine.Machine, path: Path) -> None:
        try:
            (path / "control").mkdir()
            guest.listen(path / session.SOCKET, None)
            for host in filter(self._scenario.hosts.emulates_node, range(len(self._movement))):
                control = path / "control" / f"{host}.sock"
                guest.listen(control, control)
        except OSError as error:
            raise Refusal(
                f"{path}: cannot be shared with the guest ({error.strerror}); use `out=` with a folder on a local "
                "Linux file system"
            ) from None

    def _follow(self, guest: machine.Machine, path: Path) -> None:
        requests, updates, exits = (Mailbox(guest.scratch, name) for name in ("requests", "updates", "exit"))
        requests.send(job.Job(self._scenario, self._movement, path, self._devices()))
        outside = devices.Outside(guest.scratch, self.devices)
        self._boot(guest, path)
        code = None
        stop_sent = False
        while code is None:
            if self.stopping and not stop_sent:
                stop_sent = True
                requests.send("stop")
            guest.paced = self._paced and self.begun and not self.stopping
            guest.poll()
            outside.exchange()
            code = next(exits.received(), None)
            for message in updates.received():
                self._handle(message)
        if code:
            raise GuestError(f"the run crashed in the guest ({guest.error_summary(code)}); see {path / 'guest.log'}")

    def _devices(self) -> devices.Devices | None:
        if not self._interfaces:
            return None
        radios = frozenset(filter(port.is_radio, self._interfaces))
        own = self.devices
        return devices.Devices(self._interfaces, list(own.channels), radios, own.macs, own.start_delay)

    def _boot(self, guest: machine.Machine, path: Path) -> None:
        memory = machine.MEMORY + MEMORY_PER_HOST * len(self._movement)
        with contextlib.ExitStack() as stack:
            try:
                ports = [stack.enter_context(socket.socket(fileno=port.open_port(name))) for name in self._interfaces]
            except kernel.Unsupported as error:
                raise GuestError(str(error)) from None
            guest.boot([path], guest.python_command(job), memory, int(EPOCH), ports)

    def _handle(self, message: str | Progress | job.Status) -> None:
        if isinstance(message, str):
            self._notify(message)
        elif isinstance(message, job.Status):
            self._status = message
        elif self._progress is not None:
            self._progress(message)
