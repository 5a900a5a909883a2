"""Installs Debian packages, or downloads and unpacks them into a folder as an ordinary user.

Where releases name a package differently, give alternatives as in a Depends field: "first | second".
"""

import os
import re
import shutil
import subprocess
import tempfile
from collections.abc import Sequence
from pathlib import Path

from roamcast.cli.bootstrap import SetupError

NO_NETWORK = (
    "Could not resolve",
    "Temporary failure",
    "Unable to connect",
    "Network is unreachable",
    "Connection timed out",
    "Could not connect",
    "Connection refused",
)
ENVIRONMENT = {"DEBIAN_FRONTEND": "noninteractive", "LC_ALL": "C.UTF-8", "LANGUAGE": "C"}
APT = [
    "apt-get",
    "-q",
    "-o",
    "Acquire::Retries=1",
    "-o",
    "Acquire::http::Timeout=30",
    "-o",
    "Acquire::https::Timeout=30",
]
AWAIT_LOCK = ["-o", "DPkg::Lock::Timeout=600"]  # s; a fresh machine often updates itself
JOURNAL = Path("/var/lib/dpkg/updates")  # has entries if an installation was interrupted, which apt then refuses


def has_apt() -> bool:
    """Return whether this machine has Debian's package tools."""
    return all(shutil.which(tool) for tool in ("apt-get", "dpkg-deb"))


def find_offered(package: str) -> str | None:
    """Return the first alternative of `package` that has a candidate in apt's package lists, or None.

    The lists are not updated, and a fresh image has none.
    """
    return _first_offered(package, _offered_names([package], []))


def not_installed(packages: list[str]) -> list[str]:
    """Return those of the packages that are not completely installed."""
    query = ["dpkg-query", "--show", "--showformat=${db:Status-Status} ${Package}\\n", *packages]
    lines = subprocess.run(query, capture_output=True, text=True).stdout.splitlines()
    return [package for package in packages if f"installed {package}" not in lines]


def install(packages: list[str]) -> None:
    """Install packages on the machine, through sudo unless this is root. Raises SetupError."""
    # sudo drops the environment.
    root = [] if os.geteuid() == 0 else ["sudo", "env", *(f"{name}={value}" for name, value in ENVIRONMENT.items())]
    _run([*root, "mkdir", "-p", "/usr/share/man/man1"], packages)  # slim images lack it, and Java's set-up fails
    if any(JOURNAL.glob("[0-9]*")):
        _run([*root, "dpkg", "--configure", "--pending"], packages)
    names = _resolve(packages, [], root)
    _run([*root, *APT, *AWAIT_LOCK, "install", "-y", "--no-install-recommends", *names], names)
    _run([*root, *APT, "clean"], names)


def fetch(packages: list[str], into: Path, architecture: str | None = None) -> None:
    """Download the packages without their dependencies and unpack them below `into`; needs no root.

    Absolute symbolic links are redirected to their targets below `into`. Raises SetupError.
    """
    into.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(prefix="apt-", dir=into) as scratch:
        lists = Path(scratch, "lists")
        cache = Path(scratch, "cache")
        (lists / "partial").mkdir(parents=True)
        (cache / "archives/partial").mkdir(parents=True)
        private = ["-o", f"Dir::State::Lists={lists}", "-o", f"Dir::Cache={cache}", "-o", "Acquire::Languages=none"]
        if architecture is not None:
            private += ["-o", f"APT::Architecture={architecture}", "-o", f"APT::Architectures={architecture}"]
        if os.geteuid() == 0:  # root's apt would drop its privileges and lose access to `into`
            private += ["-o", "APT::Sandbox::User=root"]
        names = _resolve(packages, private)
        _run([*APT, *private, "download", *names], names, cwd=scratch)
        for archive in sorted(Path(scratch).glob("*.deb")):
            unpacked = subprocess.run(["dpkg-deb", "-x", archive, into], capture_output=True, text=True)
            if unpacked.returncode:
                raise SetupError(f"cannot unpack {archive.name}: {_error_line(unpacked.stderr)}")
    _relocate_links(into)


def _resolve(packages: list[str], options: Sequence[str], root: Sequence[str] = ()) -> list[str]:
    """Update apt's package lists, and return each package's name in this release. Raises SetupError."""
    _run([*root, *APT, *options, "update", "-o", "APT::Update::Error-Mode=any"], packages)
    offered = _offered_names(packages, options)
    names = []
    for package in packages:
        name = _first_offered(package, offered)
        if name is None:
            raise SetupError(f"apt has no package {package}")
        names.append(name)
    return names


def _offered_names(packages: list[str], options: Sequence[str]) -> set[str]:
    """Return the alternatives that have a candidate. apt also knows names that other packages merely mention."""
    names = [name for package in packages for name in package.split(" | ")]
    policy = subprocess.run(
        ["apt-cache", *options, "policy", *names], capture_output=True, text=True, env={**os.environ, **ENVIRONMENT}
    )
    return set(re.findall(r"(?m)^(\S+):\n +Installed: .*\n +Candidate: \d", policy.stdout))


def _first_offered(package: str, offered: set[str]) -> str | None:
    return next((name for name in package.split(" | ") if name in offered), None)


def _run(command: list[str], packages: list[str], cwd: str | None = None) -> None:
    """Run a step of getting `packages`; raises SetupError with the reason."""
    try:
        result = subprocess.run(
            command,
            cwd=cwd,
            text=True,
            errors="replace",
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            env={**os.environ, **ENVIRONMENT},
        )
    except OSError as error:
        raise SetupError(f"cannot start {command[0]}: {error}") from None
    if result.returncode == 0:
        return
    names = " ".join(packages)
    if any(sign in result.stdout for sign in NO_NETWORK):
        raise SetupError(
            f"cannot download Debian's {names}, because apt cannot reach its server; "
            f"check the network (apt-get update shows the fault)"
        )
    if "No space left" in result.stdout or "enough free space" in result.stdout:
        raise SetupError(f"cannot download Debian's {names}, because the disk is full; free some space")
    raise SetupError(f"apt-get failed for {names}: {_error_line(result.stdout)}")


def _error_line(output: str) -> str:
    """Return the line of a program's output that most likely names the fault."""
    lines = [line.strip() for line in output.splitlines() if line.strip()] or ["no output"]
    return next((line for line in lines if line.startswith("E:")), lines[-1])


def _relocate_links(root: Path) -> None:
    """Redirect absolute symlinks, such as those to /etc/java-17-openjdk, to their targets below `root`."""
    for folder, folders, files in os.walk(root):
        for name in folders + files:
            link = Path(folder, name)
            if link.is_symlink() and (target := os.readlink(link)).startswith("/"):
                inside = root / target.lstrip("/")
                if os.path.lexists(inside):
                    link.unlink()
                    link.symlink_to(os.path.relpath(inside, folder))
