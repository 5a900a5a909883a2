"""Starts, stops and inspects services, with systemd or without."""

import fcntl
import os
import signal
import subprocess
import time

from roamcast.extensions.deployment.fleet.device.agent.layout import (
    ENABLED,
    ENABLED_UNTIL_REBOOT,
    EXECUTOR_UNIT,
    HAS_SYSTEMD,
    MANAGER_UNIT,
    RADIO_UNIT,
    ROOT,
    UNITS,
)
from roamcast.extensions.deployment.fleet.device.agent.system import (
    LOGIN_GID,
    LOGIN_UID,
    query_program,
    run_program,
    sync_path,
)

START_TIMEOUT = 60.0  # Seconds in which a started service must answer.
STOP_TIMEOUT = 10.0  # Seconds in which a service must exit after a signal.


def is_enabled() -> bool:
    """Return whether the node has been started, and not stopped since."""
    return "roamcast.service" in enabled_units()


def stop() -> bool:
    """Stop the services, also for later boots. Return whether any was enabled."""
    units = enabled_units()
    if not HAS_SYSTEMD:
        for unit in units:
            terminate(unit)
    elif units:
        run_program("systemctl", "stop", *units)
        run_program("systemctl", "disable", "--no-reload", *units)
        for unit in units:
            (ENABLED_UNTIL_REBOOT / unit).unlink(missing_ok=True)
        sync_path(ENABLED if ENABLED.exists() else UNITS)
    return bool(units)


def spawn(unit: str, command: list[str], as_root: bool = False) -> None:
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


def running_pid(unit: str) -> int | None:
    with (ROOT / f"{unit}.pid").open() as pid_file:
        try:
            fcntl.flock(pid_file, fcntl.LOCK_SH | fcntl.LOCK_NB)
        except BlockingIOError:
            return int(pid_file.read())
    return None


def terminate(unit: str) -> None:
    for number in (signal.SIGTERM, signal.SIGKILL):
        if pid := running_pid(unit):
            os.kill(pid, number)
        deadline = time.monotonic() + STOP_TIMEOUT
        while running_pid(unit) and time.monotonic() < deadline:
            time.sleep(0.05)
    (ROOT / f"{unit}.pid").unlink()


def enabled_units() -> list[str]:
    if HAS_SYSTEMD:
        paths = [*ENABLED.glob("roamcast*.service"), *ENABLED_UNTIL_REBOOT.glob("roamcast*.service")]
    else:
        paths = list(ROOT.glob("*.pid"))
    names = {path.name.removesuffix(".pid") for path in paths} - {RADIO_UNIT, MANAGER_UNIT, EXECUTOR_UNIT}
    return sorted(names, key=len)  # the node comes first


def has_failed(unit: str) -> bool:
    if not HAS_SYSTEMD:
        return not running_pid(unit)
    text = query_program("systemctl", "show", "--property=SubState,Job,NRestarts,ExecMainStartTimestampMonotonic", unit)
    values = dict(line.split("=", 1) for line in text.splitlines())
    uptime = time.monotonic() - int(values["ExecMainStartTimestampMonotonic"]) / 1e6
    if values["SubState"] == "auto-restart" or (int(values["NRestarts"]) > 1 and uptime < 5):  # it keeps crashing
        return True
    return values["SubState"] in ("failed", "dead") and not values["Job"]


def last_message(unit: str) -> str:
    if not HAS_SYSTEMD:
        line = query_program("tail", "-n", "1", ROOT / f"{unit}.log").strip().removeprefix("roamcast: ")
        return f"its log ends with {line!r}; without systemd, only `roamcast fleet start` starts it again"
    lines = query_program("journalctl", "--quiet", "--output=cat", "--lines=1", "--identifier=roamcast", "--unit", unit)
    return lines.strip().removeprefix("roamcast: ") or f"see `journalctl -u {unit}` on the device"
