"""Builds a guest once into the user's cache, and finds it there.

A guest's folder is named after its recipe and appears only when it is complete. An unfinished build stays in a folder
next to it, and the next build continues from there.
"""

import contextlib
import fcntl
import hashlib
import os
import platform
import re
import shutil
from collections.abc import Callable, Iterator
from pathlib import Path

from roamcast.emulation.guest import GuestError, packages, uml
from roamcast.emulation.guest.packages import Step
from roamcast.emulation.linux import programs
from roamcast.util import user_cache


def root() -> Path:
    """Return the folder that holds all guests."""
    return user_cache.folder() / "guest"


def folder() -> Path:
    """Return the folder of a built guest."""
    return root() / f"{uml.NAME}-{hashlib.sha256(uml.RECIPE.encode()).hexdigest()[:12]}"


def is_built() -> bool:
    return os.path.isdir(folder())


def require_built() -> None:
    """Raise GuestError, with a line per missing prerequisite, unless the guest is built."""
    if not is_built():
        advice = f"build the guest once with `roamcast guest build` (no root needed, {uml.EFFORT})"
        raise GuestError("\n".join([advice, *missing_for_build()]))


def missing_for_build(source: Path | None = None) -> list[str]:
    """Return a message, with its fix, for each missing prerequisite of `build`."""
    return obstacles() or [*programs.missing(uml.TOOLS, "the guest"), *uml.missing_source(source)]


def obstacles() -> list[str]:
    """Return those of `missing_for_build` that no package can remove."""
    if (machine := f"{platform.system()} {platform.machine()}") != "Linux x86_64":
        return [f'the guest needs Linux x86_64, and this is {machine}; use the Vagrantfile, or `run.world="sim"`']
    work = _work_folder()
    problems = []
    if re.search(r"[\s:]", real := os.path.realpath(root())):
        problems.append(f"{real}: Linux cannot be compiled in a path with spaces or colons; {user_cache.ADVICE}")
    free = shutil.disk_usage(next(filter(os.path.exists, work.parents))).free
    if free < uml.DISK_SPACE and free + sum(file.lstat().st_size for file in work.rglob("*")) < uml.DISK_SPACE:
        problems.append(
            f"the build needs {uml.DISK_SPACE / 1e9:.1f} GB, and {root()} has {free / 1e9:.1f} GB free; free some "
            f"space, or {user_cache.ADVICE}"
        )
    return problems


def build(notify: Callable[[str], None], step: Step, source: Path | None = None) -> None:
    """Build a guest unless it exists. Raises GuestError.

    `notify` receives an estimate of the cost. `source` is a kernel source archive that replaces the download.
    """
    if is_built():
        return
    if problems := missing_for_build(source):
        raise GuestError("\n".join(problems))
    work = _work_folder()
    downloads = [] if source else uml.downloads()
    try:
        with _locked(work):
            opening = "resuming; the whole build needs" if any(work.iterdir()) else "the build needs"
            download = f"a {sum(package.size for package in downloads) / 1e6:.0f} MB download, " if downloads else ""
            notify(
                f"{opening} {download}{uml.DISK_SPACE / 1e9:.1f} GB of temporary space in {root()}, and "
                f"{uml.EFFORT}; if you interrupt it, run the same command to continue"
            )
            sources = [source] if source else [packages.download(package, work, step) for package in downloads]
            (work / "out").mkdir(exist_ok=True)
            uml.build(sources, work, work / "out", step)
            (work / "out").rename(folder())
            step("removing the build files", 0.0)
            shutil.rmtree(work)
    except OSError as error:
        raise GuestError(
            f"cannot build the guest in {root()} ({error.strerror}); fix that, or {user_cache.ADVICE}"
        ) from None


def _work_folder() -> Path:
    return folder().with_suffix(".unfinished")


@contextlib.contextmanager
def _locked(work: Path) -> Iterator[None]:
    """Create the folder for this process alone, and remove it afterwards if it is empty."""
    work.mkdir(parents=True, exist_ok=True)
    descriptor = os.open(work, os.O_RDONLY)
    try:
        fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError:
        os.close(descriptor)
        raise GuestError(f"the guest is already being built in {work}; wait for it to finish") from None
    try:
        yield
    finally:
        with contextlib.suppress(OSError):
            work.rmdir()
        os.close(descriptor)
