"""The device's side of `roamcast fleet`. ssh.py sends this file, and calls its public functions as root.

It runs before anything is installed, so it uses only the standard library, and syntax that an outdated Python accepts.
Binary data travels as base64. The arguments are the device's id and SSH_CONNECTION.

The node's user can plant links in STATE and in the folders of its sockets. Use those paths only within `as_node_user`.
"""

from __future__ import annotations

import base64
import errno
import fcntl
import grp
import hashlib
import importlib.util
import io
import ipaddress
import json
import os
import pwd
import re
import select
import shutil
import signal
import socket
import subprocess
import sys
import sysconfig
import time
import zlib
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path
from typing import TYPE_CHECKING, Any, Literal, TypedDict

if TYPE_CHECKING:  # an outdated Python lacks this name
    from typing import NotRequired


def _find_root() -> Path:
    """Return the folder for all files. Without a systemd of their own, devices may share a file system."""
    if __name__ != "__main__":  # on the laptop, or in the player
        return Path(os.environ.get("ROAMCAST_DEVICE_ROOT", "/"))
    with suppress(OSError):
        if Path("/run/systemd/system").is_dir() and os.path.samefile("/proc/1/ns/net", "/proc/self/ns/net"):
            return Path("/")
    return Path("/var/lib/roamcast-fleet", sys.argv[1])


ROOT = _find_root()
HAS_SYSTEMD = not ROOT.name
PREFIX = "roamcast-agent: "  # The mark of a reply among the output of ssh and of login scripts.
RELEASES = ROOT / "opt/roamcast/releases"
SOFTWARE = ROOT / "opt/roamcast/current"  # A link to the release in use.
COMMAND = ROOT / "usr/local/bin/roamcast"
CONFIG = ROOT / "etc/roamcast"
NODE_FILE = CONFIG / "node.toml"
FORMAT_FILE = CONFIG / "format"  # The version of all these files; see migrations/fleet.py.
RUN_FILE = CONFIG / "run.json"
SCENARIO = CONFIG / "scenario.toml"
SCHEDULE = CONFIG / "schedule.json"
STATE = ROOT / "var/lib/roamcast"  # The folder in which the unprivileged services keep their files.
RUNS = STATE / "runs"
CURRENT_RUN = STATE / "current"  # A link to the latest run.
CONTROL = ROOT / "run/roamcast/control.sock"
HOST_SOCKET = CONTROL.with_name("host.sock")  # The socket of host_service.py.
RADIO_STATE = ROOT / "run/roamcast-radio/state.json"
RADIO_UNIT = "roamcast-radio.service"  # This service also runs between runs.
MANAGER_UNIT = "roamcast-manager.service"
EXECUTOR_UNIT = "roamcast-executor.service"
MANAGER_FILE = CONFIG / "manager.json"
MANAGER_SOCKET = ROOT / "run/roamcast-manager/control.sock"
SEQUENCE = CONFIG / "sequence"  # The file with the number of the latest command.
SEQUENCE_LOCK = CONFIG / ".sequence.lock"
TRAFFIC = CURRENT_RUN / "management.json"
SCENARIO_STARTS = CURRENT_RUN / "starts.json"  # The scenario's time 0, by the node's epoch.
UNITS = ROOT / "etc/systemd/system"
ENABLED = UNITS / "multi-user.target.wants"
ENABLED_UNTIL_REBOOT = ROOT / "run/systemd/system/multi-user.target.wants"
LEASE_FILE = ROOT / "run/roamcast-lease.lock"  # The session of an emulated run holds a lock on this file.
JOURNAL_CONFIG = ROOT / "etc/systemd/journald.conf.d/roamcast.conf"
BOOT_ID = Path("/proc/sys/kernel/random/boot_id")
RUN_ID = re.compile(r"\d{8}-\d{6}")
RUN_FILES = re.compile(r"\d+\.jsonl(\.\d+)?|scenario\.toml|(run|starts|management)\.json")
USER = "roamcast"
GROUP = "netdev"
# The user and the group that run the services on a device without systemd.
LOGIN_UID = int(os.environ.get("SUDO_UID", 0))
LOGIN_GID = int(os.environ.get("SUDO_GID", 0))
MIN_FREE = 20e6  # Free bytes that a run needs at least.
START_TIMEOUT = 60.0  # Seconds in which a started service must answer.
STOP_TIMEOUT = 10.0  # Seconds in which a service must exit after a signal.
RADIO_TIMEOUT = 150.0  # Seconds for a search for the home network, and for three attempts to join the cell.
LEASE_TIMEOUT = 20  # Seconds without a request after which an emulated run is taken for dead.
PROBE_TYPE = 0x88B6  # The EtherType of probes, which IEEE 802 reserves for local experiments.
CHUNK = 1 << 20  # Bytes of a file that are read at once.
# These imports prove that the wheels fit, and cache the bytecode, which the services may not write.
_IMPORTS = (
    "import roamcast.cli.main, roamcast.cli.commands.node, roamcast.node.host.daemon, roamcast.node.host.startup, "
    "roamcast.field.fleet.device.management_daemon, roamcast.node.client.mqtt.bridge, "
    "roamcast.field.fleet.device.radio, cryptography.hazmat.primitives.ciphers.aead, paho.mqtt.client"
)
_lease = ExitStack()  # The steps that undo an emulated run's changes when its session ends.
_is_leased = False


class AgentError(Exception):
    """A request failed. The message gives the reason and the fix."""


class RunStart(TypedDict):
    """A run and its times, as a device is given them."""

    id: str
    begins: float  # Unix time of the scenario's time 0, by the laptop's clock
    duration: float  # seconds of the scenario
    monotonic: float  # the scenario's time 0 on the device's monotonic clock
    join_delay: NotRequired[float]  # seconds until the radio leaves its home network


class RunState(RunStart):
    """The content of RUN_FILE."""

    start: float  # Unix time of the scenario's time 0, by the device's clock
    boot: str  # the `boot_id` for which `monotonic` holds
    format: NotRequired[int]  # the result of `stored_format`


class RadioState(TypedDict):
    """The state that radio.py publishes."""

    network: Literal["home", "cell"] | None
    error: str | None


class DeviceState(TypedDict):
    """The result of `state`."""

    release: str | None  # None until Roamcast is installed
    version: str | None
    run: RunState | None  # the latest run, which may have ended
    time: float | None  # seconds of the scenario that have passed
    free: int  # bytes on the card
    radio: RadioState | None
    enabled: bool  # the node has been started, and not stopped since


class ManagerConfig(TypedDict):
    """The configuration of management_daemon.py and executor.py."""

    id: int
    network: dict[str, Any]  # the keys of node.toml that select the interface and the port
    public_key: str  # the key that verifies commands, in hexadecimal
    deployment: str  # the result of `bundle.deployment_digest`
    poll_interval: float  # seconds between polls of the other devices
    services: dict[str, list[str]]  # the command lines of a run, by unit
    commands: dict[str, list[str]]  # the command lines of the manager and the executor, by unit
    units: dict[str, str]  # the texts of those two units


class PolledReport(TypedDict):
    """A device's report, as a gateway holds it."""

    device: int
    age: float  # seconds since the poll
    hops: int
    report: str  # the result of `report.encode`, in hexadecimal


class DoctorCheck(TypedDict):
    """One result of `roamcast doctor device`."""

    name: str
    level: Literal["ok", "note", "problem"]
    found: str
    fix: str


def node_user() -> tuple[int, int]:
    """Return the ids of the node's user and group, or this process's own until `configure` has created the user."""
    if not HAS_SYSTEMD:
        return LOGIN_UID, LOGIN_GID
    try:
        return pwd.getpwnam(USER).pw_uid, grp.getgrnam(GROUP).gr_gid
    except KeyError:
        return os.getuid(), os.getgid()


@contextmanager
def as_node_user() -> Iterator[None]:
    """Exchange root's rights for those of the node's user, in all threads. Other users keep their rights."""
    user, group = node_user()
    if os.geteuid() != 0 or user == 0:
        yield
        return
    own_group = os.getegid()
    own_groups = os.getgroups()
    try:
        os.setgroups([])
        os.setegid(group)
        os.seteuid(user)
        yield
    finally:
        os.seteuid(0)
        os.setegid(own_group)
        os.setgroups(own_groups)


def run_id(state: DeviceState) -> str | None:
    """Return the id of a device's latest run, if any."""
    return state["run"]["id"] if state["run"] else None


def radio_error(state: DeviceState) -> str | None:
    """Return the error of a device's radio service, if any."""
    return state["radio"]["error"] if state["radio"] else None


def clock() -> float:
    """Return the monotonic clock, in s."""
    return time.monotonic()


def root() -> str:
    """Return the folder below which this device keeps its files."""
    return str(ROOT)


def stored_format() -> int:
    """Return the version of the format of this device's files."""
    return int(FORMAT_FILE.read_text()) if FORMAT_FILE.exists() else 0


def platform() -> list[str]:
    """Return Python's architecture, which may differ from the kernel's, and its version."""
    version = ".".join(map(str, sys.version_info[:2]))
    if sys.hexversion < 0x030B0000:
        raise AgentError(f"found Python {version}, but 3.11 is needed; use Raspberry Pi OS 12 (Bookworm) or later")
    machine = (sysconfig.get_config_var("MULTIARCH") or os.uname().machine).partition("-")[0]
    if machine == "arm":
        machine = "armv6l" if os.uname().machine == "armv6l" else "armv7l"
    if machine == "armv7l" and importlib.util.find_spec("cryptography") is None:
        raise AgentError(
            "a 32-bit system needs its own cryptography; on the device: sudo apt install python3-cryptography"
        )
    return ["i686" if machine == "i386" else machine, version]


def state() -> DeviceState:
    """Return the release, the latest run, the radio's state, whether the node is enabled, and the free bytes."""
    result = DeviceState(
        release=None,
        version=None,
        run=None,
        time=None,
        free=_free(STATE),
        radio=_radio_state(),
        enabled=is_enabled(),
    )
    for path in SOFTWARE.glob("lib/*/site-packages/roamcast/node/__init__.py"):
        result["release"] = SOFTWARE.resolve().name
        result["version"] = re.findall(r'__version__ = "(.*)"', path.read_text())[0]
    with suppress(FileNotFoundError):
        result["run"] = json.loads(RUN_FILE.read_text())
    with as_node_user(), suppress(OSError, ValueError):
        result["time"] = json.loads((CURRENT_RUN / "progress.json").read_text())["time"]
    return result


def is_enabled() -> bool:
    """Return whether the node has been started, and not stopped since."""
    return "roamcast.service" in _enabled_units()


def install(release: str, wheels: list[str]) -> None:
    """Unpack wheels into a new virtual environment, and switch to it once it works. This needs no pip."""
    import venv
    import zipfile

    archives = [zipfile.ZipFile(io.BytesIO(base64.b64decode(wheel))) for wheel in wheels]
    _require_space(RELEASES, 2 * sum(item.file_size for archive in archives for item in archive.infolist()))
    folder = RELEASES / release
    try:
        has_cryptography = any("cryptography/__init__.py" in archive.namelist() for archive in archives)
        venv.create(folder, system_site_packages=not has_cryptography, clear=True, symlinks=True)
        for archive in archives:
            archive.extractall(next(folder.glob("lib/*/site-packages")))
        _run(folder / "bin/python", "-I", "-c", _IMPORTS)
        script = (
            f'#!/bin/sh\nexport ROAMCAST_CONTROL_SOCKET="${{ROAMCAST_CONTROL_SOCKET:-{CONTROL}}}"\n'
            f'exec {SOFTWARE}/bin/python -P -m roamcast.cli "$@"\n'
        )
        _write(folder / "bin/roamcast", script.encode(), 0o755)
        _run("sync", "--file-system", folder)  # testers pull the plug right after a command
    except BaseException:
        shutil.rmtree(folder, ignore_errors=True)
        raise
    stop_manager()
    stop()
    _link(SOFTWARE, folder)
    _link(COMMAND, SOFTWARE / "bin/roamcast")
    if HAS_SYSTEMD:  # lets the system's Python import Client
        with suppress(OSError):  # pip has installed Roamcast there
            _link(Path(sysconfig.get_path("purelib"), "roamcast"), next(SOFTWARE.glob("lib/*/site-packages/roamcast")))
    for old in set(RELEASES.iterdir()) - {folder}:
        shutil.rmtree(old)


def configure(files: dict[str, str]) -> bool:
    """Write the files that differ, and return whether any did. In that case, the node is stopped first."""
    _require_space(STATE, MIN_FREE)
    contents = {Path(path): base64.b64decode(data) for path, data in files.items()}
    changed = {path: data for path, data in contents.items() if not path.is_file() or path.read_bytes() != data}
    if not changed:
        return False
    if HAS_SYSTEMD and not _query("getent", "passwd", USER):
        _run("groupadd", "--system", "--force", GROUP)
        _run("useradd", "--system", "--no-create-home", "--gid", GROUP, "--shell", "/usr/sbin/nologin", USER)
    stop()
    for path, data in changed.items():
        _write(path, data, 0o600 if path.suffix in (".keys", ".key") else 0o644)
    if HAS_SYSTEMD:
        _run("systemctl", "daemon-reload")
    if JOURNAL_CONFIG in changed:  # if this fails, the file still applies from the next boot
        _query("systemctl", "restart", "systemd-journald")
        _query("journalctl", "--flush")
    return True


def check_radio(interface: str) -> None:
    """Raise AgentError unless the radio can be set up without locking the user out."""
    radios = [path.parent.name for path in Path("/sys/class/net").glob("*/phy80211")]
    if interface not in radios:
        fix = f"set `interface` to {' or '.join(radios)}" if radios else "the device has none, so leave out [radio]"
        raise AgentError(f"{interface} is not a radio; {fix}")
    if not shutil.which("iw"):
        raise AgentError("iw is not installed; install it on the device: sudo apt install iw")
    managed = _query("nmcli", "-g", "GENERAL.STATE", "device", "show", interface).strip() == "100 (connected)"
    if HAS_SYSTEMD and (managed or RADIO_STATE.exists()):
        return
    if _carries_ssh(interface):
        raise AgentError(
            f"ssh runs over {interface}, which cannot return to this network without NetworkManager; connect by cable"
        )
    _query("rfkill", "unblock", "wifi")


def _carries_ssh(interface: str) -> bool:
    client, _, zone = sys.argv[2].partition(" ")[0].partition("%")  # a link-local address names its interface
    if zone:
        return zone == interface
    return f" dev {interface} " in _query("ip", "route", "get", client)


def start_radio() -> None:
    """With [radio], start its service, also at every boot, and wait until the radio is at home or in the cell."""
    if not _has_radio_service():
        return
    if _radio_state() is None:
        _run("systemctl", "enable", "--now", RADIO_UNIT)
        _sync(ENABLED)
    deadline = time.monotonic() + RADIO_TIMEOUT
    while (radio := _radio_state()) is None:
        if time.monotonic() > deadline:
            raise AgentError(f"its radio is in no network; see `journalctl -u {RADIO_UNIT}` on the device")
        time.sleep(0.5)
    if not radio["network"]:
        raise AgentError(radio["error"])


@as_node_user()
def check_run_folder(run: str) -> None:
    """Raise AgentError if a link has taken the place of a run's folder."""
    for folder in (RUNS, RUNS / run):
        if folder.is_symlink():
            raise AgentError(f"{folder} is a link; remove it, and rewrite the card unless you made the link yourself")


def start_node(run: str, commands: dict[str, list[str]]) -> None:
    """Start the services, with systemd also at every boot, and wait until the node answers.

    During a `lease`, a boot does not start them.
    """
    check_run_folder(run)
    stop()
    RUN_FILE.unlink(missing_ok=True)
    SCHEDULE.unlink(missing_ok=True)
    _create_node_folders(STATE, CONTROL.parent)
    with as_node_user():
        _write(RUNS / run / SCENARIO.name, SCENARIO.read_bytes())
        _link(CURRENT_RUN, RUNS / run)
    start_radio()
    if HAS_SYSTEMD:
        if _is_leased:
            _run("systemctl", "enable", "--runtime", *commands)
        else:
            _run("systemctl", "enable", *commands)
            _sync(ENABLED)
        _run("systemctl", "start", "--no-block", *commands)
    else:
        _run(COMMAND, "radio", "up", "--config", NODE_FILE)
        for unit, command in commands.items():
            _spawn(unit, command)
    deadline = time.monotonic() + START_TIMEOUT
    while node_status() is None:
        has_failed = _has_failed("roamcast.service")
        if has_failed or time.monotonic() > deadline:
            reason = _last_message("roamcast.service")
            stop()
            if has_failed:
                raise AgentError(f"the node did not start: {reason}")
            raise AgentError(
                f"the node was still starting after {START_TIMEOUT:.0f} s, and has been stopped; check the device's "
                "load and power supply, and repeat this command"
            )
        time.sleep(0.5)


def set_start_time(run: RunStart, schedule: dict[str, Any] | None) -> None:
    """Tell the services when the scenario begins: at `run["monotonic"]` on this boot's monotonic clock."""
    start = run["monotonic"] + time.time() - time.monotonic()
    stored: RunState = {**run, "start": start, "boot": boot_id(), "format": stored_format()}
    if schedule:
        _write(SCHEDULE, json.dumps({"start": stored["start"], **schedule}).encode())
    _write(RUN_FILE, json.dumps(stored).encode())
    with as_node_user():
        _write(CURRENT_RUN / RUN_FILE.name, RUN_FILE.read_bytes())


def stop() -> bool:
    """Stop the services, also for later boots. Return whether any was enabled."""
    units = _enabled_units()
    if not HAS_SYSTEMD:
        for unit in units:
            _terminate(unit)
    elif units:
        _run("systemctl", "stop", *units)
        _run("systemctl", "disable", "--no-reload", *units)
        for unit in units:
            (ENABLED_UNTIL_REBOOT / unit).unlink(missing_ok=True)
        _sync(ENABLED if ENABLED.exists() else UNITS)
    return bool(units)


def start_manager(config: ManagerConfig, now: int) -> bool:
    """Run the manager and the executor with the configuration of `bundle.manager`, and return whether that is new.

    `now` is as in `advance_sequence`, so that a rewritten card accepts no earlier command.
    """
    text = json.dumps(config).encode()
    if is_new := not MANAGER_FILE.exists() or MANAGER_FILE.read_bytes() != text:
        stop_manager()
        advance_sequence(now)
        if HAS_SYSTEMD:
            for unit, content in config["units"].items():
                _write(UNITS / unit, content.encode())
            _run("systemctl", "enable", *config["units"])
            _sync(ENABLED)
        _write(MANAGER_FILE, text)
    if HAS_SYSTEMD:
        _run("systemctl", "start", "--no-block", *config["units"])
    else:
        _create_node_folders(STATE, MANAGER_SOCKET.parent)
        MANAGER_SOCKET.parent.chmod(0o700)
        for unit, command in config["commands"].items():
            if not (ROOT / f"{unit}.pid").exists() or not _running_pid(unit):
                _spawn(unit, command, as_root=unit == EXECUTOR_UNIT)
    return is_new


def stop_manager() -> bool:
    """Stop the manager and the executor, also for later boots. Return whether they were configured."""
    if not MANAGER_FILE.exists():
        return False
    for unit in (MANAGER_UNIT, EXECUTOR_UNIT):
        if (UNITS / unit).exists():
            _run("systemctl", "disable", "--now", "--no-reload", unit)
        elif (ROOT / f"{unit}.pid").exists():
            _terminate(unit)
    MANAGER_FILE.unlink()
    return True


def deployment_digest() -> str | None:
    """Return the `bundle.deployment_digest` that the manager was given, or None without a manager."""
    return str(json.loads(MANAGER_FILE.read_text())["deployment"]) if MANAGER_FILE.exists() else None


def submit_command(signed: str, zero: float) -> str | None:
    """Give the manager a signed command to spread, and return the reason if the command is refused.

    `zero` is the scenario's time 0 on this device's monotonic clock. Raises AgentError without a manager.
    """
    reason: str | None = _ask_manager({"do": "submit", "command": signed, "zero": zero}, START_TIMEOUT)
    return reason


def poll_reports(is_urgent: bool) -> list[PolledReport]:
    """Make the manager poll for a few seconds, and return the reports so far. Raises AgentError without a manager."""
    rows = _ask_manager({"do": "watch", "is_urgent": is_urgent}, 0)
    return [PolledReport(device=device, age=age, hops=hops, report=report) for device, age, hops, report in rows]


@as_node_user()
def _ask_manager(request: dict[str, Any], patience: float) -> Any:
    """Return the manager's reply, after waiting up to `patience` s for the manager to start."""
    deadline = time.monotonic() + patience
    while True:
        with suppress(OSError, ValueError):
            return _ask(MANAGER_SOCKET, request)
        if not MANAGER_FILE.exists() or time.monotonic() > deadline:
            raise AgentError(f"{MANAGER_UNIT} does not answer; `roamcast fleet start` starts it")
        time.sleep(0.5)


@as_node_user()
def ask_host_service(request: dict[str, Any]) -> bool:
    """Give host_service.py a request, and return whether the node runs. Raises AgentError without an answer."""
    try:
        return bool(_ask(HOST_SOCKET, request))
    except (OSError, ValueError):
        raise AgentError("roamcast.service does not answer; see `journalctl -t roamcast` on the device") from None


def _ask(path: Path, request: dict[str, Any]) -> Any:
    """Return the reply of the service at a socket. Raises OSError, or ValueError if the reply is cut off."""
    with socket.socket(socket.AF_UNIX) as service:
        service.settimeout(30)
        service.connect(str(path))
        service.sendall(json.dumps(request).encode())
        service.shutdown(socket.SHUT_WR)
        with service.makefile("rb") as reply:
            return json.load(reply)


def advance_sequence(now: int) -> int:
    """Supersede all commands so far, and return the new sequence number. `now` is the laptop's Unix time in ms."""
    raise_sequence(max(now, latest_sequence() + 1))
    return latest_sequence()


def latest_sequence() -> int:
    """Return the number up to which all commands are finished or superseded."""
    with suppress(FileNotFoundError, ValueError):
        return int(SEQUENCE.read_text())
    return 0


def raise_sequence(sequence: int) -> None:
    """Store a sequence number, unless the stored one is at least as high."""
    CONFIG.mkdir(parents=True, exist_ok=True)
    # A device that returns may get one command over the mesh, and another by SSH at the same time.
    with open(os.open(SEQUENCE_LOCK, os.O_WRONLY | os.O_CREAT, 0o600), "wb") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if sequence > latest_sequence():
            _write(SEQUENCE, b"%d" % sequence)


@as_node_user()
def node_status() -> dict[str, Any] | None:
    """Return the node's status (docs/reference/control-protocol.md), or None if the node does not answer."""
    with suppress(OSError, ValueError, KeyError), socket.socket(socket.AF_UNIX) as control:
        control.settimeout(5)
        control.connect(str(CONTROL))
        control.sendall(b'{"do":"status"}\n')
        with control.makefile("rb") as lines:
            lines.readline()  # the greeting
            reply = dict(json.loads(lines.readline()))
            return reply if reply.pop("ok") else None
    return None


def failed_service() -> str | None:
    """Return the name and the last message of an enabled service that is down."""
    units = [RADIO_UNIT] * _has_radio_service() + _enabled_units()
    return next((f"{unit} is down: {_last_message(unit)}" for unit in units if _has_failed(unit)), None)


def doctor() -> list[DoctorCheck]:
    """Return the checks of `roamcast doctor device`."""
    user, group = node_user()
    options: dict[str, Any] = {"user": user, "group": group, "extra_groups": [] if user else None, "cwd": "/"}
    return list(json.loads(_query(COMMAND, "doctor", "device", "--json", "--config", NODE_FILE, **options) or "[]"))


@as_node_user()
def list_runs() -> list[str]:
    """Return the ids of the runs that have records."""
    return sorted({path.parent.name for path in RUNS.glob("*/*.jsonl") if path.stat().st_size})


@as_node_user()
def list_files(run: str) -> dict[str, int]:
    """Return the size of each file that belongs to a run's records."""
    return {path.name: path.stat().st_size for path in (RUNS / run).glob("*") if RUN_FILES.fullmatch(path.name)}


@as_node_user()
def checksum(path: str, size: int) -> str:
    """Return the SHA-256 of a file's first `size` bytes."""
    digest = hashlib.sha256()
    with open(path, "rb") as file:
        while data := file.read(min(CHUNK, size - file.tell())):
            digest.update(data)
    return digest.hexdigest()


@as_node_user()
def read(path: str, offset: int) -> str:
    """Return a chunk of a file, compressed."""
    with open(path, "rb") as file:
        file.seek(offset)
        return base64.b64encode(zlib.compress(file.read(CHUNK), 1)).decode()


def boot_id() -> str:
    """Return an id that changes whenever the monotonic clock starts again."""
    return BOOT_ID.read_text().strip()


def lease(run: str) -> None:
    """Reserve the device for an emulated run, and delete the records of the previous one.

    When this session ends, or sends no request for LEASE_TIMEOUT, the node stops and the network is restored.
    """
    global _is_leased
    LEASE_FILE.parent.mkdir(parents=True, exist_ok=True)
    lock = _lease.enter_context(LEASE_FILE.open("w"))
    deadline = time.monotonic() + LEASE_TIMEOUT + STOP_TIMEOUT  # the previous run may have lost its connection
    while True:
        with suppress(BlockingIOError):
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
            break
        if time.monotonic() > deadline:
            raise AgentError("another emulated run is using it; wait for that run to end")
        time.sleep(0.2)
    current = state()
    if current["enabled"] and (other := current["run"]) and other["id"] != run:
        if (current["time"] or 0.0) < other["duration"]:
            raise AgentError(f"it is in the run {other['id']} of a fleet; end that with `roamcast fleet stop`")
    _is_leased = True
    _lease.callback(RUN_FILE.unlink, missing_ok=True)
    _lease.callback(stop)
    stop()
    if (ENABLED / RADIO_UNIT).is_symlink():  # `fleet start` enables it again
        _run("systemctl", "disable", "--now", RADIO_UNIT)
    check_run_folder(run)
    with as_node_user():
        shutil.rmtree(RUNS / run, ignore_errors=True)


def end_lease() -> None:
    """Stop the node, restore the network, and release the device."""
    global _is_leased
    _is_leased = False
    signal.alarm(0)
    _lease.close()


def await_probe(token: str, timeout: float) -> list[str] | None:
    """Return the name and the Ethernet address of the interface that receives a probe with this token, if any."""
    deadline = time.monotonic() + timeout
    with socket.socket(socket.AF_PACKET, socket.SOCK_DGRAM, socket.htons(PROBE_TYPE)) as sock:
        while select.select([sock], [], [], max(deadline - time.monotonic(), 0))[0]:
            payload, (interface, *_) = sock.recvfrom(2048)
            if payload.startswith(token.encode()):
                sock.bind((interface, PROBE_TYPE))
                return [interface, sock.getsockname()[4].hex()]
    return None


def join_cell(name: str, channel: int, bssid: str) -> str:
    """Put a radio into an ad hoc network until the lease ends, and return its BSSID. A Pi ignores the requested one."""
    if not shutil.which("iw"):
        raise AgentError("iw is not installed; install it on the device: sudo apt install iw")
    radios = sorted(re.findall(r"(?m)^\s*Interface (\S+)", _query("iw", "dev")))
    if not radios:
        raise AgentError("it has no radio; give the interface of a cable to it")
    free = [radio for radio in radios if not _carries_ssh(radio)]
    if not free:
        raise AgentError(f"ssh runs over {radios[0]}, which the run needs for itself; connect the device by cable too")
    radio = free[0]
    take, give_back = (["--take"], ["--give-back"]) if HAS_SYSTEMD else ([], [])
    _lease.callback(_query, COMMAND, "radio", "down", radio, *give_back)
    _run(COMMAND, "radio", "up", radio, "--ibss", name, "--channel", str(channel), "--bssid", bssid, *take)
    if not (joined := re.match(r"Joined IBSS (\S+)", _query("iw", "dev", radio, "link"))):
        raise AgentError(f"{radio} has left the ad hoc network {name} again; see `dmesg | tail` on the device")
    return joined[1]


def add_address(interface: str, address: str, broadcast: str) -> None:
    """Give an interface a further IPv4 address, with its prefix length, until the lease ends."""
    own = ipaddress.ip_interface(address)
    for name, text in re.findall(r"(?m)^\d+: (\S+)\s+inet ([\d./]+)", _query("ip", "-o", "-4", "address")):
        other = ipaddress.ip_interface(text)
        if name == interface and other.ip == own.ip:  # the user has set it
            return
        if other.network.overlaps(own.network) and other.network.prefixlen > 8:
            raise AgentError(
                f"its address {other} on {name} collides with the emulated hosts' {own.network}; give that network "
                "other addresses"
            )
    # NetworkManager clears an interface each time that it finds no DHCP server there.
    if HAS_SYSTEMD and "connecting" in _query("nmcli", "-g", "GENERAL.STATE", "device", "show", interface):
        if not _carries_ssh(interface):
            _lease.callback(_query, "nmcli", "device", "set", interface, "managed", "yes")
            _run("nmcli", "device", "set", interface, "managed", "no")
            _run("ip", "link", "set", interface, "up")
    _run("ip", "address", "add", address, "broadcast", broadcast, "dev", interface)
    _lease.callback(_query, "ip", "address", "delete", address, "dev", interface)


def _has_radio_service() -> bool:
    return HAS_SYSTEMD and "[radio]" in NODE_FILE.read_text().splitlines()


def _radio_state() -> RadioState | None:
    """Return the radio service's state, if the service has seen the current settings."""
    with suppress(FileNotFoundError):
        radio = json.loads(RADIO_STATE.read_text())
        if radio["modified"] == NODE_FILE.stat().st_mtime_ns:
            return RadioState(network=radio["network"], error=radio["error"])
    return None


def _spawn(unit: str, command: list[str], as_root: bool = False) -> None:
    """Start a service without systemd. Its pid file stays locked for as long as the process lives."""
    with (ROOT / f"{unit}.pid").open("w") as pid_file, (ROOT / f"{unit}.log").open("w") as log:
        fcntl.flock(pid_file, fcntl.LOCK_EX)
        process = subprocess.Popen(
            command,
            stdin=subprocess.DEVNULL,
            stdout=log,
            stderr=log,
            pass_fds=[pid_file.fileno()],
            env=dict(os.environ, ROAMCAST_DEVICE_ROOT=str(ROOT), XDG_STATE_HOME=str(ROOT / "var/lib")),
            user=0 if as_root else LOGIN_UID,
            group=LOGIN_GID,
            extra_groups=[] if LOGIN_UID else None,
            start_new_session=True,
        )
        pid_file.write(str(process.pid))


def _running_pid(unit: str) -> int | None:
    with (ROOT / f"{unit}.pid").open() as pid_file:
        try:
            fcntl.flock(pid_file, fcntl.LOCK_SH | fcntl.LOCK_NB)
        except BlockingIOError:
            return int(pid_file.read())
    return None


def _terminate(unit: str) -> None:
    for number in (signal.SIGTERM, signal.SIGKILL):
        if pid := _running_pid(unit):
            os.kill(pid, number)
        deadline = time.monotonic() + STOP_TIMEOUT
        while _running_pid(unit) and time.monotonic() < deadline:
            time.sleep(0.05)
    (ROOT / f"{unit}.pid").unlink()


def _enabled_units() -> list[str]:
    if HAS_SYSTEMD:
        paths = [*ENABLED.glob("roamcast*.service"), *ENABLED_UNTIL_REBOOT.glob("roamcast*.service")]
    else:
        paths = list(ROOT.glob("*.pid"))
    names = {path.name.removesuffix(".pid") for path in paths} - {RADIO_UNIT, MANAGER_UNIT, EXECUTOR_UNIT}
    return sorted(names, key=len)  # the node comes first


def _has_failed(unit: str) -> bool:
    if not HAS_SYSTEMD:
        return not _running_pid(unit)
    text = _query("systemctl", "show", "--property=SubState,Job,NRestarts,ExecMainStartTimestampMonotonic", unit)
    values = dict(line.split("=", 1) for line in text.splitlines())
    uptime = time.monotonic() - int(values["ExecMainStartTimestampMonotonic"]) / 1e6
    if values["SubState"] == "auto-restart" or (int(values["NRestarts"]) > 1 and uptime < 5):  # it keeps crashing
        return True
    return values["SubState"] in ("failed", "dead") and not values["Job"]


def _last_message(unit: str) -> str:
    if not HAS_SYSTEMD:
        line = _query("tail", "-n", "1", ROOT / f"{unit}.log").strip().removeprefix("roamcast: ")
        return f"its log ends with {line!r}; without systemd, only `roamcast fleet start` starts it again"
    lines = _query("journalctl", "--quiet", "--output=cat", "--lines=1", "--identifier=roamcast", "--unit", unit)
    return lines.strip().removeprefix("roamcast: ") or f"see `journalctl -u {unit}` on the device"


def _free(path: Path) -> int:
    return shutil.disk_usage(next(folder for folder in (path, *path.parents) if folder.exists())).free


def describe_full_card(free: float, needed: float = MIN_FREE) -> str:
    """Return the error message for a lack of space, given in bytes."""
    return (
        f"the card is full ({free / 1e6:.0f} MB free, {needed / 1e6:.0f} MB needed); make room, for example by "
        f"deleting collected runs in {RUNS}"
    )


def _require_space(path: Path, needed: float) -> None:
    if _free(path) < needed:
        raise AgentError(describe_full_card(_free(path), needed))


def _write(path: Path, data: bytes, mode: int = 0o644) -> None:
    """Replace a file atomically and durably. A private file belongs to the node's user."""
    path.parent.mkdir(parents=True, exist_ok=True)
    temporary = path.with_name(f".{path.name}.part")
    try:
        with open(os.open(temporary, os.O_WRONLY | os.O_CREAT | os.O_TRUNC | os.O_NOFOLLOW, mode), "wb") as file:
            file.write(data)
        if mode == 0o600:
            os.chown(temporary, *node_user())
        _sync(temporary)
        temporary.replace(path)
    finally:
        temporary.unlink(missing_ok=True)
    _sync(path.parent)


def _create_node_folders(*folders: Path) -> None:
    """Create folders for the node's user. Their parents must belong to root."""
    for folder in folders:
        folder.mkdir(parents=True, exist_ok=True)
        os.chown(folder, *node_user())


def _link(path: Path, target: Path) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.unlink(missing_ok=True)
    path.symlink_to(target)
    _sync(path.parent)


def _sync(path: Path) -> None:
    descriptor = os.open(path, os.O_RDONLY)
    try:
        os.fsync(descriptor)
    finally:
        os.close(descriptor)


def _run(*command: str | Path) -> None:
    result = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=300)
    if result.returncode:
        reason = result.stderr.strip().rpartition("\n")[2]
        raise AgentError(f"{Path(command[0]).name} failed: {reason}")


def _query(*command: str | Path, **options: Any) -> str:
    """Return the output of a command that may fail or be missing. `options` are those of `subprocess.run`."""
    with suppress(FileNotFoundError):
        result = subprocess.run(
            command, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=60, **options
        )
        return str(result.stdout)
    return ""


def _serve() -> None:
    os.umask(0o022)
    os.environ.update(PATH=os.environ["PATH"] + ":/usr/sbin:/sbin", LC_ALL="C.UTF-8")
    for number in (signal.SIGALRM, signal.SIGHUP, signal.SIGTERM):
        signal.signal(number, lambda *_: sys.exit(1))
    for line in sys.stdin:
        signal.alarm(0)
        name, arguments, keywords = json.loads(line)
        try:
            reply = {"result": globals()[name](*arguments, **keywords)}
        except Exception as error:
            is_full = isinstance(error, OSError) and error.errno == errno.ENOSPC
            reply = {"error": describe_full_card(0) if is_full else str(error)}
        print(PREFIX + json.dumps(reply), flush=True)
        if _is_leased:
            signal.alarm(LEASE_TIMEOUT)


if __name__ == "__main__":
    try:
        _serve()
    finally:
        end_lease()
