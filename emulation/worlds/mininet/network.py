"""Starting Mininet-WiFi and receiving its stations.

Mininet-WiFi runs as a child of the supervisor, in its own network and mount namespaces. It therefore cannot disturb the
machine's radios or processes, and the kernel removes the whole network when the supervisor ends.
"""

import fcntl
import os
import socket
from pathlib import Path
from typing import Any

from roamcast.emulation import addresses
from roamcast.emulation.linux import kernel, programs
from roamcast.emulation.realtime.ipc import Channel
from roamcast.emulation.realtime.plan import Interface, Network, Plan
from roamcast.emulation.realtime.processes import Failed, Refused, fork
from roamcast.emulation.worlds.hwsim import radio
from roamcast.emulation.worlds.mininet import driver, installation, medium_socket, prompt
from roamcast.emulation.worlds.mininet.updates import PositionUpdates

LOCK = Path("/run/lock/roamcast-mininet")
# The driver gets its modules as text, because its mounts may hide our folder. Their packages would need our libraries.
DRIVER_MODULES = ("lazy_imports", "patches", "own_wmediumd", "survey", "driver")
DRIVER_PROGRAM = """
import sys, types
package = sys.modules["{package}"] = types.ModuleType("{package}")
for name, text in {sources!r}:
    module = sys.modules["{package}." + name] = types.ModuleType("{package}." + name)
    setattr(package, name, module)
    exec(compile(text, name + ".py", "exec"), vars(module))
package.driver.main(*map(int, sys.argv[1:]))
"""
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
    """Have the stations created, and set `plan.network` and `plan.interfaces`. Raises Failed."""
    _acquire_lock()
    custom = plan.scenario.mininet
    if custom and custom.attached:
        channel = _connect_script(custom.attached)
    else:
        interpreter, _ = installation.find_python(plan.cwd)
        _, channel = fork(lambda channel: _exec_driver(interpreter, plan, channel))
        channel.send(_build_request(plan))
    timeout = BUILD_TIMEOUT + BUILD_TIMEOUT_PER_HOST * plan.hosts
    stations = []
    for host in range(plan.hosts):
        reply = _expect(channel, "station", timeout)
        stations += channel.descriptors
        if custom and custom.script:
            plan.interfaces[host] = Interface(**reply["interface"])
    reply = _expect(channel, "survey", timeout)
    (namespace,) = channel.descriptors
    has_medium = medium_socket.is_taken(namespace)
    if has_medium and plan.scenario.batteries:
        raise Refused("found batteries, but the script's wmediumd does not report energy; leave out one of the two")
    if not has_medium and reply["unsupported"]:
        raise Refused(f"{custom and custom.script}: {reply['unsupported'][0]}")
    plan.network = Network(channel, namespace, stations, reply["survey"], has_medium)


def _expect(channel: Channel, key: str, timeout: float) -> dict[str, Any]:
    """Return the driver's next message, which must have `key` and come within `timeout` s. Raises Failed."""
    reply = channel.receive(timeout)
    if reply is None:
        raise Failed("Mininet-WiFi's process ended; see hosts.log")
    if "failed" in reply:
        raise (Refused if reply.get("refused") else Failed)(reply["failed"])
    if key not in reply:
        raise Failed(f"Mininet-WiFi did not create the stations in {timeout:g} s; see hosts.log")
    return reply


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
    stations = [
        [addresses.mac(host).hex(":"), f"{addresses.ipv4(host)}/{addresses.IPV4_PREFIX}"] for host in range(plan.hosts)
    ]
    request: dict[str, object] = {
        "missing_for_access_points": installation.missing_for_access_points(),
        "stations": stations,
        "topology": plan.scenario.topology,
    }
    if plan.scenario.mininet:
        request["positions"] = [position for _, *position in PositionUpdates(plan.movement).moved(0.0)]
    return request


def driver_program() -> str:
    """Return the text of a Python program that runs `driver.main` with the descriptors in its arguments."""
    sources = [(name, Path(__file__).with_name(f"{name}.py").read_text()) for name in DRIVER_MODULES]
    return DRIVER_PROGRAM.format(package=__package__, sources=sources)


def _exec_driver(interpreter: str, plan: Plan, channel: Channel) -> None:
    """Replace this process with the driver, in new namespaces. Raises kernel.Unsupported and OSError."""
    descriptors = [channel.fileno()]
    program = driver_program()
    if plan.scenario.mininet and plan.scenario.mininet.cli:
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
    for descriptor in descriptors:
        os.set_inheritable(descriptor, True)
    environment = {**installation.environment(plan.cwd), "TMPDIR": "/run", "HOME": "/run"}
    os.execve(interpreter, [interpreter, "-c", program, *map(str, descriptors)], environment)
