"""Fetching Mininet-WiFi into the user's cache. It is plain Python, and needs no build.

Its folder is named after its commit, and appears only when it is complete.
"""

import contextlib
import fcntl
import os
import shutil
import subprocess
from collections.abc import Iterator
from pathlib import Path

from roamcast.emulation.linux import programs
from roamcast.emulation.worlds.mininet.installation import COMMIT, URL, cache_folder
from roamcast.errors import RoamcastError
from roamcast.util import user_cache

DEBIAN_PACKAGES = ("git", "ca-certificates")
STALL_TIMEOUT = 30  # s without data from a server


class SourceError(RoamcastError):
    """Mininet-WiFi cannot be fetched. The message gives the reason and a remedy."""


def check_copy(copy: Path) -> None:
    """Raise SourceError unless `copy` looks like a git repository."""
    if not ((copy / ".git").exists() or (copy / "objects").is_dir()):
        raise SourceError(f"{copy}: found no git repository; make one with `git clone {URL}`")


def install(copy: Path | None = None) -> None:
    """Fill `cache_folder` anew, from Mininet-WiFi's makers or from a local clone. Raises SourceError."""
    folder = cache_folder()
    if os.pathsep in str(folder):
        raise SourceError(f"{folder}: a search path cannot hold a folder with a colon; {user_cache.ADVICE}")
    work = folder.with_suffix(".unfinished")
    try:
        with _locked(folder.parent):
            shutil.rmtree(work, ignore_errors=True)
            work.mkdir()
            _fetch(copy, work)
            shutil.rmtree(folder, ignore_errors=True)
            work.rename(folder)
    except OSError as error:
        raise SourceError(
            f"cannot write to {folder.parent} ({error.strerror}); fix that, or {user_cache.ADVICE}"
        ) from None


def _fetch(copy: Path | None, work: Path) -> None:
    """Put the files of the pinned commit into `work`. Git verifies them against the commit's hash."""
    if copy is None:
        origin = [URL]
        advice = f"check the network, or clone {URL} on another machine and give that copy as --mininet-wifi DIR"
    else:
        # A copy on a USB stick often belongs to another user. It is only read.
        origin = ["--upload-pack=git -c 'safe.directory=*' upload-pack", str(copy.resolve())]
        advice = f"{copy} must be a clone of {URL} that has this commit"
    give_up = ["-c", "http.lowSpeedLimit=1", "-c", f"http.lowSpeedTime={STALL_TIMEOUT}"]
    for arguments in (
        ["init", "--quiet", "--template="],
        [*give_up, "fetch", "--quiet", "--depth=1", *origin, COMMIT],
        ["-c", "core.autocrlf=false", "checkout", "--quiet", COMMIT],
    ):
        if problem := _git(work, *arguments):
            raise SourceError(f"cannot fetch commit {COMMIT[:9]} of Mininet-WiFi ({problem}); {advice}")
    shutil.rmtree(work / ".git")


def _git(folder: Path, *arguments: str) -> str | None:
    """Run git in `folder`. Return the line that explains its failure, or None."""
    if (path := programs.which("git")) is None:
        return "git is not installed"
    environment = {**os.environ, "LC_ALL": "C", "GIT_TERMINAL_PROMPT": "0"}
    result = subprocess.run(
        [path, *arguments], cwd=folder, env=environment, input="", capture_output=True, text=True, errors="replace"
    )
    if result.returncode == 0:
        return None
    lines = result.stderr.strip().splitlines() or [f"exit code {result.returncode}"]
    errors = [line for line in lines if "error:" in line or "fatal:" in line]
    return (errors[0] if errors else lines[-1]).removeprefix("fatal: ")


@contextlib.contextmanager
def _locked(folder: Path) -> Iterator[None]:
    """Create a folder, and wait until no other process works in it."""
    folder.mkdir(parents=True, exist_ok=True)
    descriptor = os.open(folder, os.O_RDONLY)
    try:
        fcntl.flock(descriptor, fcntl.LOCK_EX)
        yield
    finally:
        os.close(descriptor)
