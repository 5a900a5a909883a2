"""Finding the user's Mininet-WiFi installation, and listing its missing parts.

`roamcast.mininet` loads this file into a user's script, so it needs only the standard library of Python 3.11.
"""

import os
import shutil
import site
import subprocess
import sys
from pathlib import Path

from roamcast.emulation.linux import programs
from roamcast.util import user_cache

# Mininet-WiFi is in no package registry. This is 2.7 as of 2025-11-19; its last tag, 2.4.3, needs an older Python.
URL = "https://github.com/intrig-unicamp/mininet-wifi"
COMMIT = "eaa5accbddee4f43d5743fabf6748ef5d4d75608"
# A user's own clone is found here without any variable, because sudo drops those.
OWN_CLONE = Path("/opt/mininet-wifi")
SETUP_ADVICE = "run `roamcast setup mininet`"
DEBIAN_PACKAGES = {
    "iw": "iw",
    "rfkill": "rfkill",
    "ethtool": "ethtool",
    "ip": "iproute2",
    "ifconfig": "net-tools",
    "pgrep": "procps",
    "mnexec": "mininet",
}
ACCESS_POINT_PACKAGES = {"hostapd": "hostapd", "brctl": "bridge-utils"}
OPTIONAL_PACKAGES = {"ping": "iputils-ping", "wpa_supplicant": "wpasupplicant"}  # for the prompt, and for WPA
IMPORTS = Path(__file__).with_name("lazy_imports.py")
_MODULE_NAMES = {"mn_wifi": "Mininet-WiFi", "mininet": "Mininet"}
# Any folder of a package's name passes for that package, such as a run's `mininet`. So look for a module in each.
_PRINT_ABSENT = """
from importlib.util import find_spec
for package, module in ("mn_wifi", "net"), ("mininet", "util"):
    if not (find_spec(package) and find_spec(f"{package}.{module}")):
        print(package)
"""


def cache_folder() -> Path:
    """Return the place of Mininet-WiFi's files in the user's cache."""
    return user_cache.folder() / "mininet" / f"mininet-wifi-{COMMIT[:9]}"


def clone_folder() -> Path:
    """Return the folder that is added to Python's search path: the one in the user's cache, or else OWN_CLONE."""
    return cache_folder() if os.path.isdir(cache_folder()) else OWN_CLONE


def environment(cwd: Path) -> dict[str, str]:
    """Return the environment for Mininet-WiFi, with the search paths of a caller in `cwd`, followed by the clone."""
    search_folders = programs.search_folders(cwd)
    search_folders.setdefault("PYTHONPATH", []).append(str(clone_folder()))
    return {
        **{name: os.pathsep.join(folders) for name, folders in search_folders.items()},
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
    modules = list(_MODULE_NAMES)
    absent = {}
    for python in dict.fromkeys([sys.executable, *filter(None, on_path)]):
        result = _run([python, "-c", _PRINT_ABSENT], cwd)
        absent[python] = modules if result.returncode else result.stdout.split()
        if not absent[python]:
            break
    return min(absent.items(), key=lambda item: ("mn_wifi" in item[1], len(item[1])))


def _inspect() -> tuple[list[str], list[str]]:
    """Return the names of the absent parts, and a message with its fix if Mininet-WiFi does not start."""
    cwd = Path.cwd()
    python, modules = find_python(cwd)
    if modules:
        return [name for module, name in _MODULE_NAMES.items() if module in modules], []
    result = _run([python, "-c", IMPORTS.read_text()], cwd)
    if not result.returncode:
        return [], []
    fault = result.stderr.strip().rpartition("\n")[2] or f"exit code {result.returncode}"
    return [], [f"{python} cannot import Mininet-WiFi ({fault}); {_advice(cwd)}"]


def missing() -> list[str]:
    """Return one message for all absent parts, and one if Mininet-WiFi does not start, each with its fix."""
    absent, faults = _inspect()
    absent += [program for program in DEBIAN_PACKAGES if programs.which(program) is None]
    problems = [f"world mininet needs {', '.join(absent)}; {SETUP_ADVICE}"] if absent else []
    return [*problems, *faults]


def missing_for_access_points() -> list[str]:
    """Return a message, with its fix, if access points lack a program. Mininet-WiFi would ignore that."""
    absent = [program for program in ACCESS_POINT_PACKAGES if programs.which(program) is None]
    return [f"a network with access points needs {', '.join(absent)}; {SETUP_ADVICE}"] if absent else []


def needs_source() -> bool:
    """Return whether Mininet-WiFi is absent or does not start."""
    absent, faults = _inspect()
    return "Mininet-WiFi" in absent or bool(faults)


def _advice(cwd: Path) -> str:
    """Return the fix for a broken Mininet-WiFi. One on the caller's search path would hide a new installation."""
    for folder in programs.search_folders(cwd).get("PYTHONPATH", ()):
        if os.path.exists(path := os.path.join(folder, "mn_wifi")):
            return f"remove {path}, and {SETUP_ADVICE}"
    return SETUP_ADVICE


def _run(command: list[str], cwd: Path) -> subprocess.CompletedProcess[str]:
    return subprocess.run(command, cwd="/", env=environment(cwd), input="", capture_output=True, text=True)
