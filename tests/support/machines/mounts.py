"""Runs a program in a private mount namespace: python -m tests.support.machines.mounts PROGRAM ...

The mounts are invisible to other processes and vanish on exit. For root, this also works in a chroot whose root is not
a mount point. Other users need user namespaces, and appear as root inside.
"""

import os
import sys
from pathlib import Path

import pytest

from roamcast.emulation.linux import kernel

ROOT = Path(__file__).resolve().parents[3]


def own_mounts(script: str, *arguments: object) -> list[str]:
    """Return the command that runs a shell script in a private mount namespace, or skip the test if unsupported.

    The command needs ROOT on its PYTHONPATH.
    """
    if (pid := os.fork()) == 0:
        failed = 0
        try:
            _enter()
        except OSError as error:
            failed = error.errno or 1
        os._exit(failed)
    if failed := os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1]):
        pytest.skip(f"needs mounts of its own, which this system does not give ({os.strerror(failed)})")
    return [sys.executable, "-P", "-m", "tests.support.machines.mounts", "sh", "-c", script, "sh", *map(str, arguments)]


def _enter() -> None:
    user = os.geteuid()
    group = os.getegid()
    if user != 0:
        os.unshare(os.CLONE_NEWUSER)
        for name, text in (("setgroups", "deny"), ("uid_map", f"0 {user} 1"), ("gid_map", f"0 {group} 1")):
            Path("/proc/self", name).write_text(text)
    kernel.make_mounts()


if __name__ == "__main__":
    _enter()
    os.execvp(sys.argv[1], sys.argv[1:])
