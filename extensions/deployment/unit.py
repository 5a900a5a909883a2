"""`roamcast node --unit`: print the systemd unit of a node."""

import sys
from pathlib import Path

from roamcast import compiled
from roamcast.cli.console import warn
from roamcast.extensions.deployment import systemd
from roamcast.node.host import settings


def print_unit(node_file: Path) -> None:
    """Print the unit, and warn if its user cannot reach the program or the node's files. Raises SettingsError."""
    installed = Path(sys.executable).parent / "roamcast"
    command = installed if installed.is_file() else compiled.SOURCES.resolve() / "roamcast"
    config = node_file.resolve()
    file = settings.read(node_file)
    print(systemd.unit(command, config, systemd.writable_folders(file)), end="", flush=True)
    program = [command, Path(sys.executable), Path(__file__)]
    _warn_if_closed(program, "install Roamcast in /opt (docs/how-to/deploy/real-radios.md), and print the unit again")
    _warn_if_closed([config, *systemd.node_files(file)], "keep the node's files in /etc/roamcast or /var/lib/roamcast")


def _warn_if_closed(paths: list[Path], remedy: str) -> None:
    """Name the first path that the unit's user cannot reach."""
    for path in paths:
        if folder := systemd.closed_folder(path):
            warn(f"the service will fail, because the user {systemd.USER} may not enter {folder} for {path}; {remedy}")
            return
