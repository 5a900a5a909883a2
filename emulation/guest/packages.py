"""Downloading and unpacking Debian packages without root (deb(5))."""

import contextlib
import hashlib
import http.client
import os
import re
import shutil
import subprocess
import tarfile
import urllib.request
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import IO, NamedTuple

from roamcast.emulation.guest import GuestError
from roamcast.emulation.records import is_disk_full

TEMPLATE_PACKAGE = "python-apt-common"
# Ubuntu has this file too, in that package. It names Debian's own archive.
DEBIAN_TEMPLATE = Path("/usr/share/python-apt/templates/Debian.info")
TIMEOUT = 30.0  # s without data
AR_MAGIC = 8  # bytes
AR_HEADER = 60  # bytes

type Step = Callable[[str, float], None]  # progress callback: the activity, and the fraction completed (0 to 1)


class Package(NamedTuple):
    """A .deb file and its download locations."""

    name: str  # of the file
    size: int  # bytes
    sha256: str
    urls: tuple[str, ...]


def candidate(name: str) -> Package | None:
    """Return the version of a package that apt would install, with the checksum from apt's signed index, or None."""
    # apt takes an unknown name for a pattern, and would offer linux-source-6.12 for linux-source-6.1.
    line = rf"'(http\S+)' ({re.escape(name)}_\S+) (\d+) SHA256:(\w+)"
    match = re.match(line, _apt("download", "--print-uris", name))
    return Package(match[2], int(match[3]), match[4], (match[1],)) if match else None


def pinned(path: str, size: int, sha256: str) -> Package:
    """Return the file `path` of pool/main, with a URL for each Debian mirror in apt's settings or template."""
    repositories = _apt("indextargets", "--no-release-info", "--format", "$(REPO_URI)").split()
    with contextlib.suppress(OSError):
        repositories += re.findall(r"(?m)^BaseURI: (\S+)", DEBIAN_TEMPLATE.read_text("utf-8"))
    mirrors = [url for url in dict.fromkeys(repositories) if url.startswith("http") and url.endswith("/debian/")]
    return Package(path.rpartition("/")[2], size, sha256, tuple(f"{mirror}pool/main/{path}" for mirror in mirrors))


def _apt(*arguments: str) -> str:
    if not shutil.which("apt-get"):
        return ""
    # In a folder that already holds the package, apt would print no URL.
    command = ["apt-get", "-o", "Acquire::ForceHash=SHA256", *arguments]
    return subprocess.run(command, capture_output=True, text=True, cwd="/").stdout


def download(package: Package, folder: Path, step: Step) -> Path:
    """Download and verify a package, resuming a partial file, and return its path. Raises GuestError and OSError."""
    file = folder / package.name
    reason: object = "apt has no Debian mirror"
    for url in package.urls:
        try:
            _resume(url, file, package.size, step)
            break
        except (OSError, http.client.HTTPException) as error:
            if isinstance(error, OSError) and is_disk_full(error):
                raise
            reason = getattr(error, "reason", error)
    if not file.exists() or file.stat().st_size < package.size:
        raise GuestError(
            f"cannot download {package.name} ({reason}); check the network, run `sudo apt update` and try again, or "
            f"copy that file from Debian's snapshot archive into {folder}"
        )
    with file.open("rb") as content:
        digest = hashlib.file_digest(content, "sha256").hexdigest()
    if digest != package.sha256:
        file.unlink()
        raise GuestError(
            f"{package.name}: found SHA-256 {digest}, expected {package.sha256}; it was deleted, try again"
        )
    return file


def _resume(url: str, file: Path, size: int, step: Step) -> None:
    offset = file.stat().st_size if file.exists() else 0
    if offset >= size:
        return
    request = urllib.request.Request(url, headers={"Range": f"bytes={offset}-"} if offset else {})
    with (
        urllib.request.urlopen(request, timeout=TIMEOUT) as response,
        file.open("ab" if response.status == http.client.PARTIAL_CONTENT else "wb") as out,
    ):
        while out.tell() < size:
            if not (data := response.read(min(1 << 20, size - out.tell()))):
                raise ConnectionError("the connection closed early")
            out.write(data)
            step(f"downloading {file.name}", out.tell() / size)


def files(package: Path) -> Iterator[tuple[str, IO[bytes]]]:
    """Yield the name and content of each regular file in a verified package. Read each before asking for the next."""
    with package.open("rb") as archive:
        archive.seek(AR_MAGIC)
        while not (header := archive.read(AR_HEADER)).startswith(b"data.tar"):
            size = int(header[48:58])
            archive.seek(size + size % 2, os.SEEK_CUR)
        with tarfile.open(fileobj=archive, mode="r|xz") as data:
            for member in data:
                if member.isfile() and (content := data.extractfile(member)):
                    yield member.name.removeprefix("./"), content
