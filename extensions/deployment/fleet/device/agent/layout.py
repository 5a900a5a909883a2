"""The paths of a device's files, and the names of its services."""

import os
from pathlib import Path

ROOT = Path(os.environ.get("ROAMCAST_DEVICE_ROOT", "/"))  # The folder for all files; see loader.py.
HAS_SYSTEMD = not ROOT.name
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


def root() -> str:
    """Return the folder below which this device keeps its files."""
    return str(ROOT)


def stored_format() -> int:
    """Return the version of the format of this device's files."""
    return int(FORMAT_FILE.read_text()) if FORMAT_FILE.exists() else 0
