"""Finding the programs and Python modules that the user has installed."""

import os
import shutil
from collections.abc import Mapping
from pathlib import Path

SYSTEM_PATH = ("/usr/local/sbin", "/usr/local/bin", "/usr/sbin", "/usr/bin", "/sbin", "/bin")
SEARCH_VARIABLES = ("PATH", "PYTHONPATH", "LD_LIBRARY_PATH")
APT_ADVICE = "; on Debian or Ubuntu: sudo apt install "  # ends a message, followed by the packages


def search_path() -> str:
    """Return PATH followed by the system's folders, because an ordinary user's PATH often lacks sbin."""
    return os.pathsep.join(dict.fromkeys([*os.get_exec_path(), *SYSTEM_PATH]))


def search_folders(cwd: Path) -> dict[str, list[str]]:
    """Return the folders in each of SEARCH_VARIABLES that is set, with relative ones resolved against `cwd`."""
    environment = {**os.environ, "PATH": search_path()}
    return {
        name: [os.path.abspath(cwd / entry) for entry in environment[name].split(os.pathsep)]
        for name in SEARCH_VARIABLES
        if environment.get(name)
    }


def search_folders_under(cwd: Path, *mount_points: str) -> list[Path]:
    """Return the existing search folders that new file systems at these mount points would hide."""
    folders = {Path(entry) for entries in search_folders(cwd).values() for entry in entries if os.path.isdir(entry)}
    return sorted(folder for folder in folders if any(Path(point) in folder.parents for point in mount_points))


def which(program: str) -> str | None:
    """Return the program's location on the `search_path`, or None."""
    return shutil.which(program, path=search_path())


def missing(packages: Mapping[str, str], purpose: str) -> list[str]:
    """Return one message for all absent programs, or none. `packages` maps programs to their Debian packages."""
    absent = [program for program in packages if which(program) is None]
    names = " ".join(dict.fromkeys(packages[program] for program in absent))
    return [f"{purpose} needs {', '.join(absent)}{APT_ADVICE}{names}"] if absent else []
