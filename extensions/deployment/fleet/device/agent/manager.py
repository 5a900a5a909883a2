"""The services for commands over the mesh, and the sequence number of those commands."""

import fcntl
import json
import os
import time
from contextlib import suppress
from typing import Any, TypedDict

from roamcast.extensions.deployment.fleet.device.agent.layout import (
    CONFIG,
    ENABLED,
    EXECUTOR_UNIT,
    HAS_SYSTEMD,
    MANAGER_FILE,
    MANAGER_SOCKET,
    MANAGER_UNIT,
    ROOT,
    SEQUENCE,
    SEQUENCE_LOCK,
    STATE,
    UNITS,
)
from roamcast.extensions.deployment.fleet.device.agent.services import START_TIMEOUT, running_pid, spawn, terminate
from roamcast.extensions.deployment.fleet.device.agent.system import (
    AgentError,
    as_node_user,
    ask_service,
    create_node_folders,
    run_program,
    sync_path,
    write_file,
)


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
                write_file(UNITS / unit, content.encode())
            run_program("systemctl", "enable", *config["units"])
            sync_path(ENABLED)
        write_file(MANAGER_FILE, text)
    if HAS_SYSTEMD:
        run_program("systemctl", "start", "--no-block", *config["units"])
    else:
        create_node_folders(STATE, MANAGER_SOCKET.parent)
        MANAGER_SOCKET.parent.chmod(0o700)
        for unit, command in config["commands"].items():
            if not (ROOT / f"{unit}.pid").exists() or not running_pid(unit):
                spawn(unit, command, as_root=unit == EXECUTOR_UNIT)
    return is_new


def stop_manager() -> bool:
    """Stop the manager and the executor, also for later boots. Return whether they were configured."""
    if not MANAGER_FILE.exists():
        return False
    for unit in (MANAGER_UNIT, EXECUTOR_UNIT):
        if (UNITS / unit).exists():
            run_program("systemctl", "disable", "--now", "--no-reload", unit)
        elif (ROOT / f"{unit}.pid").exists():
            terminate(unit)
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
            return ask_service(MANAGER_SOCKET, request)
        if not MANAGER_FILE.exists() or time.monotonic() > deadline:
            raise AgentError(f"{MANAGER_UNIT} does not answer; `roamcast fleet start` starts it")
        time.sleep(0.5)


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
            write_file(SEQUENCE, b"%d" % sequence)
