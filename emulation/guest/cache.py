"""Builds a guest once into the user's cache, and finds it there.

A guest's folder is named after its recipe and appears only when it is complete. An unfinished build stays in a folder
next to it, and the next build continues from there.
"""

from __future__ import annotations

import contextlib
import fcntl
import hashlib
import os
import platform
import re
import shutil
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Protocol

from roamcast.emulation.guest import GuestError, packages, qemu, uml
from roamcast.emulation.guest.packages import Package, Step
from roamcast.node.shell import users_folder

CHOICE = "ROAMCAST_GUEST"  # environment variable: the kind to use if both are built
ELSEWHERE = "set XDG_CACHE_HOME to another folder"


class Kind(Protocol):
    """A kind of guest: the module `uml` or `qemu`."""

    NAME: str
    PACKAGES: tuple[Package, ...]
    TOOLS: dict[str, str]  # programs that it needs, and their Debian packages
    ALTERNATIVE: str  # advice for when it cannot be had
    ROOM: int  # bytes on disk during the build
    EFFORT: str
    RECIPE: str  # changes whenever the guest must be rebuilt

    def build(self, work: Path, out: Path, step: Step) -> None:
        """Fill `out` from PACKAGES, which are in `work`."""

    def command(self, built: Path, scratch: Path, memory: int, date: int) -> list[str]:
        """The command that, run in `scratch`, boots into the script `init` there. `memory` is in MiB, and `date` is
        the guest's wall clock at boot in Unix seconds."""


KINDS: dict[str, Kind] = {"uml": uml, "qemu": qemu}  # the better one first


def root() -> Path:
    """The folder that holds all guests."""
    return users_folder("XDG_CACHE_HOME", ".cache") / "roamcast" / "guest"


def folder(kind: Kind) -> Path:
    """Where that guest is once it has been built."""
    return root() / f"{kind.NAME}-{hashlib.sha256(kind.RECIPE.encode()).hexdigest()[:12]}"


def find() -> Kind:
    """The guest to use. Raises GuestError if none is built."""
    wanted = os.environ.get(CHOICE)
    if wanted and wanted not in KINDS:
        raise GuestError(f"{CHOICE}: found {wanted!r}, expected {' or '.join(KINDS)}")
    for kind in [KINDS[wanted]] if wanted else KINDS.values():
        if os.path.isdir(folder(kind)):
            return kind
    option = " --qemu" if wanted == qemu.NAME else ""
    raise GuestError(f"build the guest once with `roamcast guest build{option}` (no root needed)")


def build(kind: Kind, say: Callable[[str], None], step: Step) -> None:
    """Build that guest unless it exists. `say` first receives what this will take. Raises GuestError."""
    built = folder(kind)
    if os.path.isdir(built):
        return
    _check_tools(kind)
    work = built.with_suffix(".unfinished")
    if kind.NAME == uml.NAME and re.search(r"[\s:]", real := os.path.realpath(root())):
        raise GuestError(f"{real}: Linux cannot be compiled in a path with spaces or colons; {ELSEWHERE}")
    try:
        with _locked(work):
            _check_room(kind, work)
            opening = "resuming; the whole build needs" if any(work.iterdir()) else "the build needs"
            say(
                f"{opening} a {sum(package.size for package in kind.PACKAGES) / 1e6:.0f} MB download, "
                f"{kind.ROOM / 1e9:.1f} GB of temporary space in {root()}, and {kind.EFFORT}; if you interrupt it, "
                "run the same command to continue"
            )
            for package in kind.PACKAGES:
                packages.download(package, packages.sources(package), work, step)
            (work / "out").mkdir(exist_ok=True)
            kind.build(work, work / "out", step)
            (work / "out").rename(built)
            step("removing the build files", 0.0)
            shutil.rmtree(work)
    except OSError as error:
        raise GuestError(f"cannot build the guest in {root()} ({error.strerror}); fix that, or {ELSEWHERE}") from None


def _check_tools(kind: Kind) -> None:
    if (machine := f"{platform.system()} {platform.machine()}") != "Linux x86_64":
        raise GuestError(f"the guest needs Linux x86_64, and this is {machine}; use the Vagrantfile, or --world sim")
    if missing := {tool: package for tool, package in kind.TOOLS.items() if shutil.which(tool) is None}:
        raise GuestError(
            f"the guest needs {', '.join(missing)}; install what is missing (on Debian: apt install "
            f"{' '.join(missing.values())}), or {kind.ALTERNATIVE}"
        )


def _check_room(kind: Kind, work: Path) -> None:
    free = shutil.disk_usage(work).free
    if free < kind.ROOM and free + sum(file.lstat().st_size for file in work.rglob("*")) < kind.ROOM:
        raise GuestError(
            f"the build needs {kind.ROOM / 1e9:.1f} GB, and {root()} has {free / 1e9:.1f} GB free; free some space, "
            f"or {ELSEWHERE}"
        )


@contextlib.contextmanager
def _locked(work: Path) -> Iterator[None]:
    """Create the folder for this process alone, and remove it afterwards if it is empty."""
    work.mkdir(parents=True, exist_ok=True)
    descriptor = os.open(work, os.O_RDONLY)
    try:
        fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError:
        os.close(descriptor)
        raise GuestError(f"another `roamcast guest build` is running in {work}; wait for it to finish") from None
    try:
        yield
    finally:
        with contextlib.suppress(OSError):
            work.rmdir()
        os.close(descriptor)
