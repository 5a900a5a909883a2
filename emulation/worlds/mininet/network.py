"""Starting Mininet-WiFi and receiving its stations.

Mininet-WiFi runs as a child of the supervisor, in its own network and mount namespaces. It therefore cannot disturb the
machine's radios or processes, and the kernel removes the whole network when the supervisor ends.
"""

import fcntl
import os
import socket
from pathlib import Path

from roamcast.emulation import addresses
from roamcast.emulation.linux import kernel, programs
from roamcast.emulation.realtime.ipc import Channel
from roamcast.emulation.realtime.plan import Interface, Plan
from roamcast.emulation.realtime.processes import Failed, Refused, fork
from roamcast.emulation.scheduler import Clock
from roamcast.emulation.worlds.hwsim import radio
from roamcast.emulation.worlds.mininet import driver, installation, prompt, snr
from roamcast.emulation.worlds.mininet.wmediumd import PositionUpdates, path_loss, supported_rate
from roamcast.topologies.scenario.schema.radio import UnitDiskRadio

LOCK = Path("/run/lock/roamcast-mininet")
DRIVER = Path(__file__).with_name("driver.py")
BSSID = "02:72:6f:61:6d:63"
BEACONS = 1000  # interval in units of 1.024 ms; long, because hwsim radios never suppress their beacons
BUILD_TIMEOUT = 60.0  # s
BUILD_TIMEOUT_PER_HOST = 10.0  # s
MOUNTS = (("proc", "/proc"), ("sysfs", "/sys"), ("debugfs", "/sys/kernel/debug"), ("tmpfs", "/run"))


def missing() -> list[str]:
    """Return a message, with its fix, for each missing prerequisite of running Mininet-WiFi on this kernel."""
    if driver.SOCKET in os.environ:
        return []  # a script has built the network already
    if os.geteuid() != 0:
        return [*installation.missing(), radio.NEEDS_ROOT]
    return [*installation.missing(), *radio.missing()]


def begin(plan: Plan) -> None:
    """Create the stations, and set `plan.stations`, `plan.access_points` and `plan.network`. Raises Failed."""
    _acquire_lock()
    custom = plan.scenario.mininet
    if custom and custom.attached:
        plan.network = _connect_script(custom.attached)
    else:
        interpreter, _ = installation.find_python(plan.cwd)
        _, plan.network = fork(lambda channel: _exec_driver(interpreter, plan, channel))
        plan.network.send(_build_request(plan))
    timeout = BUILD_TIMEOUT + BUILD_TIMEOUT_PER_HOST * plan.hosts
    for host in range(plan.hosts):
        while (reply := plan.network.receive(timeout)) and "access_point" in reply:
            plan.access_points.append((plan.network.descriptors[0], reply["access_point"]))
        if reply and reply.get("refused"):
            raise Refused(reply["failed"])
        if not reply or "station" not in reply:
            raise Failed(
                (reply or {}).get("failed")
                or (
                    f"Mininet-WiFi did not create the stations in {timeout:g} s; see hosts.log"
                    if reply == {}
                    else "Mininet-WiFi's process ended; see hosts.log"
                )
            )
        plan.stations += plan.network.descriptors
        plan.notes = reply.get("notes", [])
        if custom and custom.script:
            plan.interfaces[host] = Interface(**reply["interface"])


def _connect_script(name: str) -> Channel:
    """Connect to the script that called `attach`. Raises Refused."""
    end = socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET)
    try:
        end.connect(os.environ[driver.SOCKET])
    except KeyError, OSError:
        raise Refused(
            f"mininet.attached: the network of this scenario belongs to {name}; run that script, or remove the table "
            "[mininet] to replay only its movement"
        ) from None
    return Channel(end)


def _acquire_lock() -> None:
    """Hold the machine-wide Mininet-WiFi lock until this process ends. Raises Refused."""
    LOCK.parent.mkdir(parents=True, exist_ok=True)
    lock = os.open(LOCK, os.O_CREAT | os.O_RDWR | os.O_CLOEXEC, 0o600)
    try:
        fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError:
        raise Refused(
            "another run in world mininet is active here, and Mininet-WiFi serves one at a time: wait "
            'until it ends, or use `run.world="hwsim"`'
        ) from None


def _build_request(plan: Plan) -> dict[str, object]:
    """Return the driver's first message, which describes the network."""
    table = plan.scenario.radio
    stations = [
        [addresses.mac(host).hex(":"), f"{addresses.ipv4(host)}/{addresses.IPV4_PREFIX}"] for host in range(plan.hosts)
    ]
    request: dict[str, object] = {
        "imports": installation.IMPORTS.read_text(),
        "missing_for_access_points": installation.missing_for_access_points(),
        "stations": stations,
        "custom": plan.scenario.mininet is not None,
        "topology": plan.scenario.topology,
        "ssid": "roamcast",
        "cell": BSSID,
        "beacons": BEACONS,
        "rate": supported_rate(table.base_rate),
        "rates": snr.rates(table),
        "delay": table.delay,
    }
    if plan.scenario.mininet:
        assert isinstance(table, UnitDiskRadio)  # ensured by the scenario's validation
        request["exponent"], request["noise"] = path_loss(table.range)
        request["positions"] = [position for _, *position in PositionUpdates(plan.movement).moved(0.0)]
    return request


def _exec_driver(interpreter: str, plan: Plan, channel: Channel) -> None:
    """Replace this process with the driver, in new namespaces. Raises kernel.Unsupported and OSError."""
    descriptors = [channel.fileno()]
    files = {}
    if plan.scenario.mininet is None:
        files[driver.CONFIG] = snr.LinkSnrs(Clock(), plan, lambda kind, **fields: None).config()
        files[driver.ERROR_TABLE] = snr.error_table(plan.scenario.radio, plan.movement.link_table)
    elif plan.scenario.mininet.cli:
        listener = socket.socket(socket.AF_UNIX)
        listener.bind(prompt.SOCKET)
        os.chmod(prompt.SOCKET, 0o600)  # the prompt runs commands as root
        listener.listen(1)
        descriptors.append(listener.detach())
    kernel.make_network()
    kernel.make_mounts()
    hidden = {folder: os.open(folder, os.O_PATH) for folder in programs.search_folders_under(plan.cwd, "/run")}
    for kind, target in MOUNTS:
        kernel.mount(kind, target, kind)
    for folder, descriptor in hidden.items():
        folder.mkdir(parents=True, exist_ok=True)
        kernel.mount(f"/proc/self/fd/{descriptor}", str(folder), "none", kernel.MS_BIND | kernel.MS_REC)
    os.chdir("/run")
    for name, text in files.items():
        Path(name).write_text(text)
    for descriptor in descriptors:
        os.set_inheritable(descriptor, True)
    environment = {**installation.environment(plan.cwd), "TMPDIR": "/run", "HOME": "/run"}
    os.execve(interpreter, [interpreter, "-c", DRIVER.read_text(), *map(str, descriptors)], environment)
