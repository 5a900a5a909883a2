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
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path
from typing import Protocol

from roamcast.emulation.guest import GuestError, packages, qemu, uml
from roamcast.emulation.guest.packages import Package, Step
from roamcast.emulation.linux import programs
from roamcast.node.host import xdg_directory

KIND_VARIABLE = "ROAMCAST_GUEST"  # environment variable: the kind to use if both are built
CACHE_HINT = "set XDG_CACHE_HOME to another folder"


class Kind(Protocol):
    """A kind of guest: the module `uml` or `qemu`."""

    NAME: str
    TOOLS: dict[str, str]  # programs that it needs, and their Debian packages
    ALTERNATIVE: str  # a hint that names the other kind
    DISK_SPACE: int  # bytes on disk during the build
    EFFORT: str
    RECIPE: str  # changes whenever the guest must be rebuilt

    def downloads(self) -> list[Package]:
        """Return the packages that the build needs."""

    def build(self, sources: Sequence[Path], work: Path, out: Path, step: Step) -> None:
        """Build the guest in `out` from the downloaded `sources`, keeping intermediate files in `work`."""

    def command(self, built: Path, scratch: Path, memory: int, date: int) -> list[str]:
        """Return the command that, run in `scratch`, boots into the script `init` there.

        `memory` is in MiB, and `date` is the guest's wall clock at boot in Unix seconds.
        """


KINDS: dict[str, Kind] = {"uml": uml, "qemu": qemu}  # the better one first


def root() -> Path:
    """Return the folder that holds all guests."""
    return xdg_directory("XDG_CACHE_HOME", ".cache") / "roamcast" / "guest"


def folder(kind: Kind) -> Path:
    """Return the folder of a built guest."""
    return root() / f"{kind.NAME}-{hashlib.sha256(kind.RECIPE.encode()).hexdigest()[:12]}"


def selected() -> Kind:
    """Return the kind named by $ROAMCAST_GUEST, else the first that is built, else `uml`. Raises GuestError."""
    if not (name := os.environ.get(KIND_VARIABLE)):
        return next(filter(is_built, KINDS.values()), uml)
    if name not in KINDS:
        raise GuestError(f"{KIND_VARIABLE}: found {name!r}, expected {' or '.join(KINDS)}")
    return KINDS[name]


def is_built(kind: Kind) -> bool:
    return os.path.isdir(folder(kind))


def find() -> Kind:
    """Return the guest to use. Raises GuestError, with a line per missing prerequisite, if it is not built."""
    kind = selected()
    if not is_built(kind):
        option = " --qemu" if kind.NAME == qemu.NAME else ""
        advice = f"build the guest once with `roamcast guest build{option}` (no root needed, {kind.EFFORT})"
        raise GuestError("\n".join([advice, *missing_for_build(kind)]))
    return kind


def missing_for_build(kind: Kind, source: Path | None = None) -> list[str]:
    """Return a message, with its fix, for each missing prerequisite of `build`."""
    if (machine := f"{platform.system()} {platform.machine()}") != "Linux x86_64":
        return [f"the guest needs Linux x86_64, and this is {machine}; use the Vagrantfile, or --world sim"]
    work = _work_folder(kind)
    problems = [f"{problem}, or {kind.ALTERNATIVE}" for problem in programs.missing(kind.TOOLS, "the guest")]
    if kind.NAME == uml.NAME:
        problems += uml.missing_source(source)
        if re.search(r"[\s:]", real := os.path.realpath(root())):
            problems.append(f"{real}: Linux cannot be compiled in a path with spaces or colons; {CACHE_HINT}")
    else:
        problems += [
            f"apt has no Debian mirror for {package.name}; copy that file from Debian's snapshot archive into {work}"
            for package in kind.downloads()
            if not package.urls and not os.path.exists(work / package.name)
        ]
    free = shutil.disk_usage(next(filter(os.path.exists, work.parents))).free
    if free < kind.DISK_SPACE and free + sum(file.lstat().st_size for file in work.rglob("*")) < kind.DISK_SPACE:
        problems.append(
            f"the build needs {kind.DISK_SPACE / 1e9:.1f} GB, and {root()} has {free / 1e9:.1f} GB free; free some "
            f"space, or {CACHE_HINT}"
        )
    return problems


def build(kind: Kind, notify: Callable[[str], None], step: Step, source: Path | None = None) -> None:
    """Build a guest unless it exists. Raises GuestError.

    `notify` receives an estimate of the cost. `source` is a kernel source archive that replaces the download.
    """
    if is_built(kind):
        return
    if problems := missing_for_build(kind, source):
        raise GuestError("\n".join(problems))
    work, downloads = _work_folder(kind), [] if source else kind.downloads()
    try:
        with _locked(work):
            opening = "resuming; the whole build needs" if any(work.iterdir()) else "the build needs"
            download = f"a {sum(package.size for package in downloads) / 1e6:.0f} MB download, " if downloads else ""
            notify(
                f"{opening} {download}{kind.DISK_SPACE / 1e9:.1f} GB of temporary space in {root()}, and "
                f"{kind.EFFORT}; if you interrupt it, run the same command to continue"
            )
            sources = [source] if source else [packages.download(package, work, step) for package in downloads]
            (work / "out").mkdir(exist_ok=True)
            kind.build(sources, work, work / "out", step)
            (work / "out").rename(folder(kind))
            step("removing the build files", 0.0)
            shutil.rmtree(work)
    except OSError as error:
        raise GuestError(f"cannot build the guest in {root()} ({error.strerror}); fix that, or {CACHE_HINT}") from None


def _work_folder(kind: Kind) -> Path:
    return folder(kind).with_suffix(".unfinished")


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
