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
from typing import Any, NamedTuple

from roamcast.emulation.linux import programs
from roamcast.util import user_cache


class Source(NamedTuple):
    """A program that is in no package registry, at the commit that we test."""

    name: str
    url: str
    commit: str

    def folder(self) -> Path:
        """Return the place of its files in the user's cache."""
        return user_cache.folder() / "mininet" / f"{self.name}-{self.commit[:9]}"


# Mininet-WiFi 2.7 as of 2025-11-19. Its last tag (2.4.3) dates from 2020 and needs an older Python.
MININET_WIFI = Source(
    "mininet-wifi", "https://github.com/intrig-unicamp/mininet-wifi", "eaa5accbddee4f43d5743fabf6748ef5d4d75608"
)
WMEDIUMD = Source("wmediumd", "https://github.com/ramonfontes/wmediumd", "1ea88d531556bf8e85466a8a0820b29a1d303857")
# A user's own clones are found here without any variable, because sudo drops those.
FOLDER = Path("/opt")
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
ACCESS_POINT_PACKAGES = {"hostapd": "hostapd", "brctl": "bridge-utils", "iwconfig": "wireless-tools"}
WMEDIUMD_TRIAL = 0.5  # seconds for which wmediumd must stay up
IMPORTS = Path(__file__).with_name("lazy_imports.py")
_MODULE_NAMES = {"mn_wifi": "Mininet-WiFi", "mininet": "Mininet"}
_PRINT_ABSENT = "import importlib.util as u, sys; print(*(name for name in sys.argv[1:] if not u.find_spec(name)))"


def clone_folders() -> dict[str, str]:
    """Return the folder that is added to each search path: the one in the user's cache, or else that in FOLDER."""

    def clone(source: Source) -> Path:
        return source.folder() if os.path.isdir(source.folder()) else FOLDER / source.name

    return {"PYTHONPATH": str(clone(MININET_WIFI)), "PATH": str(clone(WMEDIUMD) / "wmediumd")}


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
    modules = list(_MODULE_NAMES)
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


def _inspect() -> tuple[list[str], dict[Source, str]]:
    """Return the names of the absent parts, and a message with its fix for each source that does not start."""
    cwd = Path.cwd()
    python, modules = find_python(cwd)
    absent = [name for module, name in _MODULE_NAMES.items() if module in modules]
    faults = {}
    if not modules and (fault := _import_fault(python, cwd)):
        advice = _advice("PYTHONPATH", "mn_wifi", cwd)
        faults[MININET_WIFI] = f"{python} cannot import Mininet-WiFi ({fault}); {advice}"
    if (wmediumd := find_wmediumd(cwd)) is None:
        absent.append("wmediumd")
    elif fault := _wmediumd_fault(wmediumd, cwd):
        faults[WMEDIUMD] = f"{wmediumd} does not start ({fault}); {_advice('PATH', 'wmediumd', cwd)}"
    return absent, faults


def missing() -> list[str]:
    """Return one message for all absent parts, and one for each that does not start, each with its fix."""
    absent, faults = _inspect()
    absent += [program for program in DEBIAN_PACKAGES if programs.which(program) is None]
    problems = [f"world mininet needs {', '.join(absent)}; {SETUP_ADVICE}"] if absent else []
    return [*problems, *faults.values()]


def missing_for_access_points() -> list[str]:
    """Return a message, with its fix, if access points lack a program. Mininet-WiFi would ignore that."""
    absent = [program for program in ACCESS_POINT_PACKAGES if programs.which(program) is None]
    return [f"a network with access points needs {', '.join(absent)}; {SETUP_ADVICE}"] if absent else []


def unusable_sources() -> list[Source]:
    """Return those of Mininet-WiFi and wmediumd that are absent or do not start."""
    absent, faults = _inspect()
    sources = {"Mininet-WiFi": MININET_WIFI, "wmediumd": WMEDIUMD}
    return [source for name, source in sources.items() if name in absent or source in faults]


def _advice(variable: str, name: str, cwd: Path) -> str:
    """Return the fix for a broken part. One on the caller's search path `variable` would hide a new installation."""
    for folder in programs.search_folders(cwd).get(variable, ()):
        if os.path.exists(path := os.path.join(folder, name)):
            return f"remove {path}, and {SETUP_ADVICE}"
    return SETUP_ADVICE


def _import_fault(python: str, cwd: Path) -> str | None:
    result = _run([python, "-c", IMPORTS.read_text()], cwd)
    return _last_line(result) if result.returncode else None


def _wmediumd_fault(program: str, cwd: Path) -> str | None:
    try:
        result = _start_wmediumd(program, cwd)
    except subprocess.TimeoutExpired:
        return None
    except OSError as error:
        return error.strerror
    if result.returncode == -signal.SIGABRT:
        return "it aborts, as it does if Ubuntu's compiler has built it without -U_FORTIFY_SOURCE"
    # It exits with 1 if mac80211_hwsim is not loaded.
    return None if result.returncode in (0, 1) else _last_line(result)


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
