"""The guest's first process: mounts the file systems, starts the job, and serves connections from outside.

It publishes the guest's clock in the file `clock` of the shared folder, and the job's exit code in the mailbox `exit`.
"""

import contextlib
import fcntl
import json
import os
import pickle
import resource
import socket
import struct
import threading
import time
import traceback
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import NamedTuple

from roamcast.emulation.guest import relay, session
from roamcast.emulation.guest.relay import Mailbox
from roamcast.emulation.linux import kernel
from roamcast.emulation.realtime import virtual

TICK = 0.05  # s
CLOCK = struct.Struct("d")
MOUNTS = (
    ("proc", "/proc"),
    ("sysfs", "/sys"),
    ("debugfs", "/sys/kernel/debug"),
    ("tmpfs", "/run"),
    ("tmpfs", "/dev/shm"),
    ("devpts", "/dev/pts"),
)
LINKS = {"fd": "fd", "stdin": "fd/0", "stdout": "fd/1", "stderr": "fd/2"}  # in /dev, to /proc/self
STUBS = "/dev/.bin"  # first on the PATH; not in /run, which the worlds mount anew
SIOCSIFFLAGS = 0x8914
IFF_UP = 1
FILES = 1 << 16  # that a process may have open


class Setup(NamedTuple):
    """The guest's configuration, pickled in the file `setup`."""

    shares: list[Path]  # writable folders, at the same paths as outside
    read_only: list[Path]  # folders on the search paths that MOUNTS would hide
    job: list[str] | None
    environment: dict[str, str]
    folder: str
    is_virtual: bool = True  # its clock


def main(scratch: Path) -> None:
    setup: Setup = pickle.loads((scratch / "setup").read_bytes())
    _mount([scratch, *setup.shares], setup.read_only, scratch.stat().st_uid)
    log = os.open(scratch / "log", os.O_WRONLY | os.O_CREAT | os.O_APPEND, 0o600)
    for number in (1, 2):
        os.dup2(log, number)
    resource.setrlimit(resource.RLIMIT_NOFILE, (1024, FILES))
    socket.sethostname("guest")
    with socket.socket() as any_socket:
        fcntl.ioctl(any_socket, SIOCSIFFLAGS, struct.pack("16sH22x", b"lo", IFF_UP))
    os.mkdir(STUBS)
    for program in ("modprobe", "lsmod"):  # the drivers are already there, but Mininet-WiFi insists on these
        os.symlink("/bin/true", f"{STUBS}/{program}")
    path = f"{STUBS}:{setup.environment['PATH']}"
    overrides = {"TMPDIR": "/tmp", "PATH": path, "PYTHONDONTWRITEBYTECODE": "1"}
    if setup.is_virtual:
        overrides[virtual.VARIABLE] = "1"
    overrides[virtual.SHARES] = json.dumps(list(map(str, setup.shares)))
    (scratch / "setup").unlink()  # it holds the user's environment
    os.makedirs(setup.folder, exist_ok=True)  # it may be in /run or /dev/shm
    os.chdir(setup.folder)
    job = setup.job and _fork(partial(os.execve, setup.job[0], setup.job, setup.environment | overrides))
    clock = os.open(scratch / "clock", os.O_WRONLY)
    connections = Mailbox(scratch, "connect")
    while True:  # until the guest is ended from outside
        os.pwrite(clock, CLOCK.pack(time.monotonic()), 0)
        for number, target in connections.received():
            _fork(partial(_serve_connection, scratch, number, target, overrides))
        with contextlib.suppress(ChildProcessError):
            while (ended := os.waitpid(-1, os.WNOHANG))[0]:
                if ended[0] == job:
                    Mailbox(scratch, "exit").send(os.waitstatus_to_exitcode(ended[1]))
        time.sleep(TICK)


def _mount(shares: list[Path], read_only: list[Path], user: int) -> None:
    for system, at in MOUNTS:
        os.makedirs(at, exist_ok=True)
        kernel.mount(system, at, system)
    for name, target in LINKS.items():
        os.symlink(f"/proc/self/{target}", f"/dev/{name}")
    for folder in ("/run/lock", "/run/tmp/upper", "/run/tmp/work"):
        os.makedirs(folder)
    # As outside, nobody follows the links that other users have planted in /tmp.
    os.chown("/run/tmp/upper", user, -1)
    os.chmod("/run/tmp/upper", 0o1777)
    Path("/proc/sys/fs/protected_symlinks").write_text("1")
    # Programs expect to write to /tmp, but the user's scenario may be there too.
    kernel.mount("tmp", "/tmp", "overlay", options="lowerdir=/tmp,upperdir=/run/tmp/upper,workdir=/run/tmp/work")
    for share in sorted([*shares, *read_only]):
        share.mkdir(parents=True, exist_ok=True)
        kernel.mount("share", str(share), "hostfs", options=str(share))
        if share in read_only:
            kernel.mount("none", str(share), "none", kernel.MS_REMOUNT | kernel.MS_BIND | kernel.MS_RDONLY)


def _serve_connection(scratch: Path, number: int, target: Path | None, overrides: dict[str, str]) -> None:
    """Carry a connection from outside to the socket `target`, or to a new session."""
    if target is None:
        end, other = socket.socketpair()
        _fork(partial(session.serve, other, overrides))
        other.close()
    else:
        end = socket.socket(socket.AF_UNIX)
        with contextlib.suppress(OSError), relay.address(target) as name:  # if it fails, `forward` hangs up
            end.connect(name)
    relay.forward(end, Mailbox(scratch, f"out{number}"), Mailbox(scratch, f"in{number}"), threading.Event())


def _fork(work: Callable[[], object]) -> int:
    if pid := os.fork():
        return pid
    try:
        with contextlib.suppress(EOFError, ConnectionError):  # a client hung up
            work()
    except BaseException:
        traceback.print_exc()
    finally:
        os._exit(1)
