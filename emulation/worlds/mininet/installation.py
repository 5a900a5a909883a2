"""Finding the user's Mininet-WiFi installation, and listing its missing parts."""

from __future__ import annotations

import os
import shutil
import site
import subprocess
import sys
from pathlib import Path

from roamcast.emulation.linux import programs

UPSTREAM = "https://github.com/intrig-unicamp/mininet-wifi"
INSTALLER_OPTIONS = {"hwsim_mgmt": "W", "wmediumd": "l"}  # of upstream's util/install.sh
DEBIAN_PACKAGES = {
    "iw": "iw",
    "rfkill": "rfkill",
    "ethtool": "ethtool",
    "ip": "iproute2",
    "ifconfig": "net-tools",
    "pgrep": "procps",
    "mnexec": "mininet",
}
IMPORTS = Path(__file__).with_name("lazy_imports.py")
_PRINT_ABSENT = "import importlib.util as u, sys; print(*(name for name in sys.argv[1:] if not u.find_spec(name)))"


def environment(cwd: Path) -> dict[str, str]:
    """Return the environment for Mininet-WiFi, with the search paths of a caller in `cwd`."""
    return {
        **{name: os.pathsep.join(folders) for name, folders in programs.search_folders(cwd).items()},
        "PYTHONUSERBASE": site.getuserbase(),
        "PYTHONDONTWRITEBYTECODE": "1",  # root must not write into the user's folders
        "LC_ALL": "C.UTF-8",
        "MPLBACKEND": "Agg",
    }


def find_python(cwd: Path) -> tuple[str, list[str]]:
    """Return the interpreter with the most complete installation, and the modules that it lacks.

    The candidates are this interpreter, the system's, and every python3 on the PATH of a caller in `cwd`.
    """
    folders = [*programs.SYSTEM_PATH, *programs.search_folders(cwd)["PATH"]]
    on_path = (shutil.which("python3", path=folder) for folder in folders)
    modules = ["mn_wifi", "mininet"]
    absent = {}
    for python in dict.fromkeys([sys.executable, *filter(None, on_path)]):
        result = _run(python, cwd, _PRINT_ABSENT, *modules)
        absent[python] = modules if result.returncode else result.stdout.split()
        if not absent[python]:
            break
    return min(absent.items(), key=lambda item: ("mn_wifi" in item[1], len(item[1])))


def missing() -> list[str]:
    """Return a message, with its fix, for each missing part."""
    problems = _missing_modules(Path.cwd())
    if absent := {name: option for name, option in INSTALLER_OPTIONS.items() if programs.which(name) is None}:
        problems.append(
            f"Mininet-WiFi needs {', '.join(absent)} on the PATH; in a clone of {UPSTREAM}: "
            f"sudo util/install.sh -{''.join(absent.values())}"
        )
    return problems + programs.missing(DEBIAN_PACKAGES, "Mininet-WiFi")


def _missing_modules(cwd: Path) -> list[str]:
    python, absent = find_python(cwd)
    problems = []
    if "mn_wifi" in absent:
        problems.append(
            f"Mininet-WiFi is not installed; follow {UPSTREAM}, add an existing copy to PYTHONPATH, or get a complete "
            "machine from Roamcast's Vagrantfile: vagrant up"
        )
    if "mininet" in absent:
        problems.append("Mininet-WiFi needs Mininet in the same Python; on Debian or Ubuntu: sudo apt install mininet")
    if not absent and (result := _run(python, cwd, IMPORTS.read_text())).returncode:
        error = result.stderr.strip().rpartition("\n")[2]
        problems.append(f"{python} cannot import Mininet-WiFi ({error}); reinstall it from {UPSTREAM}")
    return problems


def _run(python: str, cwd: Path, code: str, *arguments: str) -> subprocess.CompletedProcess[str]:
    command = [python, "-c", code, *arguments]
    return subprocess.run(command, cwd="/", env=environment(cwd), input="", capture_output=True, text=True)
