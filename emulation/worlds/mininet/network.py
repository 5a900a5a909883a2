"""Has Mininet-WiFi make the stations of a run, in namespaces that end with the run.

Its process is a child of the supervisor, in a network namespace of its own, where the radios are made, and with mounts
of its own: its /proc is the run's, its /run is empty. So neither radios nor programs of the machine are touched,
wmediumd serves this run alone, and the kernel takes everything away with the supervisor, whatever that dies of.
"""

from __future__ import annotations

import fcntl
import os
import socket
from pathlib import Path

from roamcast.emulation import addresses
from roamcast.emulation.linux import kernel, programs
from roamcast.emulation.realtime.ipc import Channel
from roamcast.emulation.realtime.plan import Interface, Plan
from roamcast.emulation.realtime.processes import Failed, Refused, fork
from roamcast.emulation.worlds.hwsim import radio
from roamcast.emulation.worlds.mininet import driver, installation, prompt, real_devices
from roamcast.emulation.worlds.mininet.wmediumd import Moves, broadcast_rate, path_loss
from roamcast.topologies.schema.radio import UnitDiskRadio

LOCK = Path("/run/lock/roamcast-mininet")
DRIVER = Path(__file__).with_name("driver.py")
CELL = "02:72:6f:61:6d:63"
BEACONS = 1000  # units of 1.024 ms: in ad hoc mode each radio of hwsim sends all of its own
PATIENCE, EACH = 60.0, 10.0  # s for the stations to be made: for all, and for each besides
MOUNTS = (("proc", "/proc"), ("sysfs", "/sys"), ("debugfs", "/sys/kernel/debug"), ("tmpfs", "/run"))


def missing() -> list[str]:
    """Return a message, with its fix, for each missing prerequisite of running Mininet-WiFi on this kernel."""
    if driver.SOCKET in os.environ:
        return []  # a script has built the network already
    if os.geteuid() != 0:
        return [*installation.missing(), "Mininet-WiFi needs root; use sudo, or add --virtual-time"]
    return [*installation.missing(), *radio.missing()]


def begin(plan: Plan) -> None:
    """Have the stations made: `plan.stations` are their namespaces, `plan.network` is the way to Mininet-WiFi. Raises
    Failed."""
    _alone()
    custom = plan.scenario.mininet
    if custom and custom.attached:
        plan.network = _script(custom.attached)
    else:
        interpreter, _ = installation.find_python(plan.cwd)
        _, plan.network = fork(lambda channel: _become(interpreter, plan.cwd, channel, bool(custom and custom.cli)))
        plan.network.send(_order(plan))
    patience = PATIENCE + EACH * plan.hosts
    for host in range(plan.hosts):
        answer = plan.network.receive(patience)
        if answer and answer.get("refused"):
            raise Refused(answer["failed"])
        if not answer or "station" not in answer:
            raise Failed(
                (answer or {}).get("failed")
                or (
                    f"Mininet-WiFi did not create the stations in {patience:g} s; see hosts.log"
                    if answer == {}
                    else "Mininet-WiFi's process ended; see hosts.log"
                )
            )
        plan.stations += plan.network.descriptors
        plan.notes = answer.get("notes", [])
        if custom and custom.script:
            plan.interfaces[host] = Interface(**answer["interface"])
    for host, interface in plan.ports.items():
        real_devices.move(host, interface, plan.stations[host])


def _script(name: str) -> Channel:
    """The connection to the script that called `attach`. Raises Refused."""
    end = socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET)
    try:
        end.connect(os.environ[driver.SOCKET])
    except (KeyError, OSError):
        raise Refused(
            f"mininet.attached: the network of this scenario belongs to {name}; run that script, or remove the table "
            "[mininet] to replay only its movement"
        ) from None
    return Channel(end)


def _alone() -> None:
    """Hold the machine's one place for Mininet-WiFi until this process ends. Raises Failed."""
    LOCK.parent.mkdir(parents=True, exist_ok=True)
    held = os.open(LOCK, os.O_CREAT | os.O_RDWR | os.O_CLOEXEC, 0o600)
    try:
        fcntl.flock(held, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError:
        raise Refused(
            "another run in world mininet is active here, and Mininet-WiFi serves one at a time: wait "
            "until it ends, or use --world hwsim"
        ) from None


def _order(plan: Plan) -> dict[str, object]:
    """What the driver is told first."""
    scenario = plan.scenario.radio
    assert isinstance(scenario, UnitDiskRadio)  # as topologies.check has seen to
    exponent, noise = path_loss(scenario.range)
    stations = [
        [addresses.mac(host).hex(":"), f"{addresses.ipv4(host)}/{addresses.IPV4_PREFIX}", place]
        for host, *place in Moves(plan.movement).moved(0.0)
    ]
    return {
        "stations": stations,
        "custom": plan.scenario.mininet is not None,
        "topology": plan.scenario.topology,
        "ports": list(plan.ports),
        "exponent": exponent,
        "noise": noise,
        "ssid": "roamcast",
        "cell": CELL,
        "beacons": BEACONS,
        "rate": broadcast_rate(scenario.base_rate),
    }


def _become(interpreter: str, cwd: Path, channel: Channel, cli: bool) -> None:
    """Be Mininet-WiFi's process, in namespaces of its own. Raises kernel.Unsupported and OSError."""
    descriptors = [channel.fileno()]
    if cli:
        listener = socket.socket(socket.AF_UNIX)
        listener.bind(prompt.SOCKET)
        os.chmod(prompt.SOCKET, 0o600)  # the prompt runs commands as root
        listener.listen(1)
        descriptors.append(listener.detach())
    kernel.make_network()
    kernel.make_mounts()
    hidden = {folder: os.open(folder, os.O_PATH) for folder in programs.search_folders_under(cwd, "/run")}
    for kind, at in MOUNTS:
        kernel.mount(kind, at, kind)
    for folder, descriptor in hidden.items():
        folder.mkdir(parents=True, exist_ok=True)
        kernel.mount(f"/proc/self/fd/{descriptor}", str(folder), "none", kernel.MS_BIND | kernel.MS_REC)
    os.chdir("/run")
    for descriptor in descriptors:
        os.set_inheritable(descriptor, True)
    environment = {**installation.environment(cwd), "TMPDIR": "/run", "HOME": "/run"}
    os.execve(interpreter, [interpreter, "-c", DRIVER.read_text(), *map(str, descriptors)], environment)
