"""Finding the user's Mininet-WiFi installation, and listing its missing parts.

`roamcast.mininet` loads this file into a user's script, so it needs only the standard library of Python 3.11.
"""

import contextlib
import os
import shutil
import signal
import site
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import Any

from roamcast.emulation.linux import programs

UPSTREAM = "https://github.com/intrig-unicamp/mininet-wifi"
# The clones of Mininet-WiFi and wmediumd are found here without any variable, because sudo drops those.
FOLDER = Path("/opt")
DEBIAN_PACKAGES = {
    "iw": "iw",
    "rfkill": "rfkill",
    "ethtool": "ethtool",
    "ip": "iproute2",
    "ifconfig": "net-tools",
    "pgrep": "procps",
    "mnexec": "mininet",
}
ACCESS_POINT_PACKAGES = {"hostapd": "hostapd", "brctl": "bridge-utils", "iwconfig": "wireless-tools"}
WMEDIUMD_TRIAL = 0.5  # seconds for which wmediumd must stay up
IMPORTS = Path(__file__).with_name("lazy_imports.py")
_PRINT_ABSENT = "import importlib.util as u, sys; print(*(name for name in sys.argv[1:] if not u.find_spec(name)))"


def clone_folders() -> dict[str, str]:
    """Return the folder below FOLDER that is added to each search path."""
    return {"PYTHONPATH": str(FOLDER / "mininet-wifi"), "PATH": str(FOLDER / "wmediumd/wmediumd")}


def environment(cwd: Path) -> dict[str, str]:
    """Return the environment for Mininet-WiFi, with the search paths of a caller in `cwd`, followed by the clones."""
    search_folders = programs.search_folders(cwd)
    for name, folder in clone_folders().items():
        search_folders.setdefault(name, []).append(folder)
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
    modules = ["mn_wifi", "mininet"]
    absent = {}
    for python in dict.fromkeys([sys.executable, *filter(None, on_path)]):
        result = _run([python, "-c", _PRINT_ABSENT, *modules], cwd)
        absent[python] = modules if result.returncode else result.stdout.split()
        if not absent[python]:
            break
    return min(absent.items(), key=lambda item: ("mn_wifi" in item[1], len(item[1])))


def find_wmediumd(cwd: Path) -> str | None:
    """Return the path of the wmediumd that a caller in `cwd` would get, or None."""
    return shutil.which("wmediumd", path=environment(cwd)["PATH"])


def missing() -> list[str]:
    """Return a message, with its fix, for each part that is missing or does not start."""
    cwd = Path.cwd()
    return [*_check_modules(cwd), *_check_wmediumd(cwd), *programs.missing(DEBIAN_PACKAGES, "Mininet-WiFi")]


def missing_for_access_points() -> list[str]:
    """Return a message, with its fix, if access points lack a program. Mininet-WiFi would ignore that."""
    return programs.missing(ACCESS_POINT_PACKAGES, "a network with access points")


def _check_modules(cwd: Path) -> list[str]:
    python, absent = find_python(cwd)
    problems = []
    if "mn_wifi" in absent:
        problems.append(
            f"Mininet-WiFi is not installed; clone {UPSTREAM} into {FOLDER}, or get a complete machine from "
            "Roamcast's Vagrantfile: vagrant up"
        )
    if "mininet" in absent:
        problems.append(f"Mininet-WiFi needs Mininet in the same Python{programs.APT_ADVICE}mininet")
    if not absent and (result := _run([python, "-c", IMPORTS.read_text()], cwd)).returncode:
        problems.append(f"{python} cannot import Mininet-WiFi ({_last_line(result)}); reinstall it from {UPSTREAM}")
    return problems


def _check_wmediumd(cwd: Path) -> list[str]:
    advice = "install it with the option -l of Mininet-WiFi's util/install.sh"
    if (program := find_wmediumd(cwd)) is None:
        return [f"Mininet-WiFi needs wmediumd on the PATH, or built in {FOLDER / 'wmediumd'}; {advice}"]
    try:
        result = _start_wmediumd(program, cwd)
    except subprocess.TimeoutExpired:
        return []
    except OSError as error:
        return [f"{program} does not start ({error.strerror}); {advice}"]
    if result.returncode == -signal.SIGABRT:
        return [
            f"{program} aborts at its start ({_last_line(result)}), as it does with Ubuntu's compiler settings; "
            "in its source folder: sudo make clean install CC='gcc -U_FORTIFY_SOURCE'"
        ]
    # It exits with 1 if mac80211_hwsim is not loaded.
    return [] if result.returncode in (0, 1) else [f"{program} does not start ({_last_line(result)}); {advice}"]


def _start_wmediumd(program: str, cwd: Path) -> subprocess.CompletedProcess[str]:
    """Start wmediumd with an error table, as a run does. Raises TimeoutExpired if it stays up, and OSError."""

    def leave_radios_alone() -> None:
        with contextlib.suppress(OSError):  # whoever may not do this may not become their medium either
            os.unshare(os.CLONE_NEWNET)

    with tempfile.TemporaryDirectory() as folder:
        Path(folder, "config").write_text('ifaces: { ids = ["02:00:00:00:00:00"]; };')
        Path(folder, "errors.ax").write_text("-90" + " 0" * 12)
        command = [program, "-c", f"{folder}/config", "-x", f"{folder}/errors."]
        return _run(command, cwd, timeout=WMEDIUMD_TRIAL, preexec_fn=leave_radios_alone)


def _run(command: list[str], cwd: Path, **options: Any) -> subprocess.CompletedProcess[str]:
    return subprocess.run(command, cwd="/", env=environment(cwd), input="", capture_output=True, text=True, **options)


def _last_line(result: subprocess.CompletedProcess[str]) -> str:
    return result.stderr.strip().rpartition("\n")[2] or f"exit code {result.returncode}"
