"""Pinned Debian packages, downloaded and unpacked on any distribution and without root (deb(5))."""

from __future__ import annotations

import hashlib
import http.client
import os
import shutil
import subprocess
import tarfile
import urllib.request
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import IO, NamedTuple

from roamcast.emulation.guest import GuestError
from roamcast.emulation.records import is_disk_full

TIMEOUT = 30.0  # s without data
AR_MAGIC, AR_HEADER = 8, 60  # bytes

Step = Callable[[str, float], None]  # receives what is being done, and the share of it that is complete (0 to 1)


class Package(NamedTuple):
    """One file of Debian's."""

    path: str  # in a mirror's pool/main
    size: int  # bytes
    sha256: str

    @property
    def name(self) -> str:
        return self.path.rpartition("/")[2]


def sources(package: Package) -> list[str]:
    """Where to look for a package: the Debian mirrors in this machine's apt settings, if any."""
    listed = []
    if shutil.which("apt-get"):
        ask = ["apt-get", "indextargets", "--no-release-info", "--format", "$(REPO_URI)"]
        listed = subprocess.run(ask, capture_output=True, text=True).stdout.split()
    mirrors = [url for url in dict.fromkeys(listed) if url.startswith("http") and url.endswith("/debian/")]
    return [f"{mirror}pool/main/{package.path}" for mirror in mirrors]


def download(package: Package, urls: list[str], folder: Path, step: Step) -> None:
    """Put the verified package into `folder`, continuing a partial download. Raises GuestError and OSError."""
    file = folder / package.name
    problems = []
    for url in urls:
        try:
            _append_rest(url, file, package.size, step)
            break
        except (OSError, http.client.HTTPException) as error:
            if isinstance(error, OSError) and is_disk_full(error):
                raise
            problems.append(getattr(error, "reason", error))
    if not file.exists() or file.stat().st_size < package.size:
        why = f"({problems[0]}); check the network and try again, or" if problems else "(apt has no Debian mirror);"
        raise GuestError(
            f"cannot download {package.name} {why} get that file from Debian's snapshot archive, create the folder "
            f"{folder} and copy the file there"
        )
    with file.open("rb") as content:
        found = hashlib.file_digest(content, "sha256").hexdigest()
    if found != package.sha256:
        file.unlink()
        raise GuestError(f"{package.name}: found SHA-256 {found}, expected {package.sha256}; it was deleted, try again")


def _append_rest(url: str, file: Path, size: int, step: Step) -> None:
    have = file.stat().st_size if file.exists() else 0
    if have >= size:
        return
    request = urllib.request.Request(url, headers={"Range": f"bytes={have}-"} if have else {})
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
    """The name and content of each regular file in a verified package. Read each one before asking for the next."""
    with package.open("rb") as archive:
        archive.seek(AR_MAGIC)
        while not (header := archive.read(AR_HEADER)).startswith(b"data.tar"):
            size = int(header[48:58])
            archive.seek(size + size % 2, os.SEEK_CUR)
        with tarfile.open(fileobj=archive, mode="r|xz") as data:
            for member in data:
                if member.isfile() and (content := data.extractfile(member)):
                    yield member.name.removeprefix("./"), content
