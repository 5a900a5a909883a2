"""The device's files and programs, and the node's user."""

import grp
import json
import os
import pwd
import shutil
import socket
import subprocess
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any

from roamcast.extensions.deployment.fleet.device.agent.layout import BOOT_ID, HAS_SYSTEMD, RUNS

USER = "roamcast"
GROUP = "netdev"
# The user and the group that run the services on a device without systemd.
LOGIN_UID = int(os.environ.get("SUDO_UID", 0))
LOGIN_GID = int(os.environ.get("SUDO_GID", 0))
MIN_FREE = 20e6  # Free bytes that a run needs at least.


class AgentError(Exception):
    """A request failed. The message gives the reason and the fix."""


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


def clock() -> float:
    """Return the monotonic clock, in s."""
    return time.monotonic()


def boot_id() -> str:
    """Return an id that changes whenever the monotonic clock starts again."""
    return BOOT_ID.read_text().strip()


def free_bytes(path: Path) -> int:
    return shutil.disk_usage(next(folder for folder in (path, *path.parents) if folder.exists())).free


def describe_full_card(free: float, needed: float = MIN_FREE) -> str:
    """Return the error message for a lack of space, given in bytes."""
    return (
        f"the card is full ({free / 1e6:.0f} MB free, {needed / 1e6:.0f} MB needed); make room, for example by "
        f"deleting collected runs in {RUNS}"
    )


def require_space(path: Path, needed: float) -> None:
    if free_bytes(path) < needed:
        raise AgentError(describe_full_card(free_bytes(path), needed))


def write_file(path: Path, data: bytes, mode: int = 0o644) -> None:
    """Replace a file atomically and durably. A private file belongs to the node's user."""
    path.parent.mkdir(parents=True, exist_ok=True)
    temporary = path.with_name(f".{path.name}.part")
    try:
        with open(os.open(temporary, os.O_WRONLY | os.O_CREAT | os.O_TRUNC | os.O_NOFOLLOW, mode), "wb") as file:
            file.write(data)
        if mode == 0o600:
            os.chown(temporary, *node_user())
        sync_path(temporary)
        temporary.replace(path)
    finally:
        temporary.unlink(missing_ok=True)
    sync_path(path.parent)


def create_node_folders(*folders: Path) -> None:
    """Create folders for the node's user. Their parents must belong to root."""
    for folder in folders:
        folder.mkdir(parents=True, exist_ok=True)
        os.chown(folder, *node_user())


def make_link(path: Path, target: Path) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.unlink(missing_ok=True)
    path.symlink_to(target)
    sync_path(path.parent)


def sync_path(path: Path) -> None:
    descriptor = os.open(path, os.O_RDONLY)
    try:
        os.fsync(descriptor)
    finally:
        os.close(descriptor)


def run_program(*command: str | Path) -> None:
    result = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=300)
    if result.returncode:
        reason = result.stderr.strip().rpartition("\n")[2]
        raise AgentError(f"{Path(command[0]).name} failed: {reason}")


def query_program(*command: str | Path, **options: Any) -> str:
    """Return the output of a command that may fail or be missing. `options` are those of `subprocess.run`."""
    with suppress(FileNotFoundError):
        result = subprocess.run(
            command, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=60, **options
        )
        return str(result.stdout)
    return ""


def ask_service(path: Path, request: dict[str, Any]) -> Any:
    """Return the reply of the service at a socket. Raises OSError, or ValueError if the reply is cut off."""
    with socket.socket(socket.AF_UNIX) as service:
        service.settimeout(30)
        service.connect(str(path))
        service.sendall(json.dumps(request).encode())
        service.shutdown(socket.SHUT_WR)
        with service.makefile("rb") as reply:
            return json.load(reply)
