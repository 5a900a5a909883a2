"""Archives of what each format version stored, as `tests/data/stored/KIND/VERSION[-COMMIT].tar.xz`."""

import tarfile
from pathlib import Path

import pytest

STORED = Path(__file__).parents[1] / "data" / "stored"
SUFFIX = ".tar.xz"
DEFAULT_RELEASES = ("4e880993", "d4a10aaa")  # the first with numbered tables, and 0.3.0


def archives(kind):
    """Return the archives of a kind of stored data, oldest format first."""
    return sorted((STORED / kind).glob(f"*{SUFFIX}"), key=lambda archive: (version_of(archive), archive.name))


def tiered(archives):
    """Return archives as the parameters of a slow test. Only DEFAULT_RELEASES are in the default tier."""
    return [
        pytest.param(archive, marks=() if name_of(archive).endswith(DEFAULT_RELEASES) else pytest.mark.extended)
        for archive in archives
    ]


def name_of(archive):
    return archive.name.removesuffix(SUFFIX)


def version_of(archive):
    return int(name_of(archive).partition("-")[0])


def unpack(archive, folder):
    """Unpack an archive into `folder`, and return that."""
    with tarfile.open(archive) as packed:
        packed.extractall(folder)
    return folder


def pack(folder, archive):
    """Pack the content of `folder` without owners and dates, so that equal files give an equal archive."""

    def anonymous(member):
        return member.replace(uid=0, gid=0, uname="", gname="", mtime=0, deep=False)

    archive.parent.mkdir(parents=True, exist_ok=True)
    with tarfile.open(archive, "w:xz") as packed:
        for path in sorted(folder.iterdir()):
            packed.add(path, path.name, filter=anonymous)
