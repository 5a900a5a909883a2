"""Pinned Debian packages, downloaded and unpacked without apt or root, so that any distribution will do (deb(5))."""

from __future__ import annotations

import hashlib
import http.client
import os
import tarfile
import urllib.request
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import IO, NamedTuple

from emulation.guest import GuestError
from emulation.records import is_full

MIRROR = "https://deb.debian.org/debian/pool/main"
ARCHIVE = "https://snapshot.debian.org/file"  # keeps every package that the mirrors have dropped, by SHA-1
TIMEOUT = 30.0  # s without data
AR_MAGIC, AR_HEADER = 8, 60  # bytes

Step = Callable[[str, float], None]  # receives what is being done, and the share of it that is complete (0 to 1)


class Package(NamedTuple):
    """One file, and the places to try for it in order."""

    urls: tuple[str, ...]
    size: int  # bytes
    sha256: str

    @property
    def name(self) -> str:
        return self.urls[0].rpartition("/")[2]


def debian(path: str, size: int, sha1: str, sha256: str) -> Package:
    """The package at `path` in Debian's pool."""
    return Package((f"{MIRROR}/{path}", f"{ARCHIVE}/{sha1}"), size, sha256)


def download(package: Package, folder: Path, step: Step) -> None:
    """Put the verified package into `folder`, continuing a partial download. Raises GuestError and OSError."""
    file = folder / package.name
    problems = []
    for url in package.urls:
        try:
            _append_rest(url, file, package.size, step)
            break
        except (OSError, http.client.HTTPException) as error:
            if isinstance(error, OSError) and is_full(error):
                raise
            problems.append(getattr(error, "reason", error))
    else:
        raise GuestError(
            f"cannot download {package.urls[0]} ({problems[0]}); check the network and try again, or copy that file "
            f"into {folder}"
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
