"""The systemd unit of a node, from the template roamcast.service."""

import stat
from collections.abc import Iterable
from contextlib import suppress
from importlib import resources
from pathlib import Path
from string import Template

from roamcast.node.host.settings import OUTPUT_PATHS, PATHS, NodeFile, SettingsError

USER = "roamcast"
GROUP = "netdev"
# systemd creates these folders.
STATE = Path("/var/lib/roamcast")
RUNTIME = Path("/run/roamcast")
RADIO_STEPS = """\
# Only these steps run as root, and outside the restrictions below.
ExecStartPre=+$roamcast radio up --config $config --take
ExecStartPost=-+systemd-run --collect --unit=%N-watchdog --property=BindsTo=%n --property=SuccessExitStatus=130 \\
    $roamcast radio watch --config $config --take"""
# The settings of a service that runs as the node's user, and keeps its files in STATE.
UNPRIVILEGED = f"""\
User={USER}
# Programs of this group's users reach the node by its control socket; on a Pi the first user is in it.
Group={GROUP}
UMask=0027
StateDirectory=roamcast
WorkingDirectory=/var/lib/roamcast
Environment=XDG_STATE_HOME=/var/lib
CapabilityBoundingSet=
PrivateDevices=yes
ProtectKernelTunables=yes
ProtectProc=invisible
RemoveIPC=yes
"""
# The restrictions under which even a service that configures the radio can work.
SANDBOX = """\
ProtectSystem=strict
NoNewPrivileges=yes
ProtectClock=yes
ProtectControlGroups=yes
ProtectHostname=yes
ProtectKernelLogs=yes
ProtectKernelModules=yes
LockPersonality=yes
MemoryDenyWriteExecute=yes
RestrictAddressFamilies=AF_UNIX AF_INET AF_INET6 AF_NETLINK
RestrictNamespaces=yes
RestrictRealtime=yes
RestrictSUIDSGID=yes
SystemCallArchitectures=native
SystemCallErrorNumber=EPERM
SystemCallFilter=@system-service
SystemCallFilter=~@privileged @resources
"""


def unit(command: Path, config: Path, writable: Iterable[Path], radio: str = RADIO_STEPS) -> str:
    """Return a unit that runs `command` with a node.toml. `radio` has the lines that prepare the radio.

    Raises SettingsError for a path that a unit cannot hold.
    """
    template = resources.files(__package__).joinpath("roamcast.service").read_text(encoding="utf-8")
    return Template(template.replace("$radio", radio)).substitute(
        roamcast=_quote(command),
        config=_quote(config).replace("$", "$$"),  # systemd expands variables only in arguments
        writable=" ".join(map(_quote, sorted(writable))),
        sandbox=UNPRIVILEGED + SANDBOX,
    )


def writable_folders(file: NodeFile) -> set[Path]:
    """Return the folders that the unit must let this node write to."""
    written = [STATE / str(file.keys[key]) for key in OUTPUT_PATHS if key in file.keys]
    # systemd resolves these paths as root, and the node could put a link in place of a folder within its own.
    return {STATE, *(path.parent for path in written if {STATE, RUNTIME}.isdisjoint(path.parents))}


def node_files(file: NodeFile) -> list[Path]:
    """Return the files that this node opens, apart from those in the folders that systemd creates for it."""
    paths = [STATE / str(file.keys[key]) for key in PATHS if key in file.keys]
    return [path for path in paths if {STATE, RUNTIME}.isdisjoint(path.parents)]


def closed_folder(path: Path) -> Path | None:
    """Return the outermost folder on the way to `path` that USER may not enter, such as a private home folder."""
    for folder in [*reversed(path.absolute().parents), *reversed(path.resolve().parents)]:
        with suppress(OSError, KeyError):  # the folder is missing, or its owner has no name
            mode = folder.stat().st_mode
            if mode & stat.S_IXOTH:
                continue
            if folder.owner() != USER and not (mode & stat.S_IXGRP and folder.group() == GROUP):
                return folder
    return None


def _quote(path: Path) -> str:
    """Quote a path for a unit file, in which `%` begins a specifier."""
    text = str(path)
    if not text.isprintable() or any(character in text for character in "\\\"'"):
        raise SettingsError(
            f"systemd unit: found the path {text!r}; give one without quotes, backslashes or control characters"
        )
    return f'"{text}"'.replace("%", "%%") if " " in text else text.replace("%", "%%")
