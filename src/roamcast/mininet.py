"""`roamcast.mininet`: runs a scenario in the stations of a user's Mininet-WiFi script (docs/how-to/emulate/mininet.md).

The script's Python need not have Roamcast's dependencies. It only serves its network, with the driver of the world
`mininet`, to a `roamcast run` in another process.
"""

import importlib
import json
import os
import select
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import threading
import time
from pathlib import Path
from types import ModuleType
from typing import Any

import roamcast
from roamcast.errors import RoamcastError

__all__ = ["AttachError", "attach", "import_mininet_wifi"]

_PACKAGE = Path(__file__).resolve().parent
_REFUSED = 2  # exit code: nothing was started


class AttachError(RoamcastError):
    """The run could not start or was cut short; str() gives the reason."""


def import_mininet_wifi() -> None:
    """Make `mn_wifi` work with only the parts that the world `mininet` needs. Raises ImportError.

    Those are Debian's Mininet, and the Mininet-WiFi of `roamcast setup mininet` or in /opt. Unless there is a wmediumd
    on the PATH, `link=wmediumd` starts none, and `attach` brings Roamcast's medium.
    """
    sys.path.append(str(_load("installation").clone_folder()))
    _load("lazy_imports").import_mininet_wifi()
    patches = _load("patches")
    patches.replace_hwsim_mgmt()
    patches.replace_iwconfig()
    if shutil.which("wmediumd") is None:
        patches.replace_wmediumd()


def attach(
    net: Any, scenario: str | os.PathLike[str], out: str | os.PathLike[str] | None = None, allow_commands: bool = False
) -> Path:
    """Run a scenario with a node in each station of a built `Mininet_wifi`. Returns the run directory at the end.

    The stations replace the scenario's hosts, movement and radio. `out` and `allow_commands` are the options of
    `roamcast run`. Roamcast's medium carries the frames meanwhile, unless the script has started wmediumd.
    Ctrl-C ends the run early and keeps its records. The network stays up. Raises AttachError.
    """
    if not net.built or not net.stations:
        raise AttachError("found a network that is not built or has no stations; call attach after net.build()")
    if net.aps and (problems := _load("installation").missing_for_access_points()):
        raise AttachError(problems[0])
    driver = _load("driver")
    stations = list(net.stations)
    path = Path(out or f"runs/{Path(scenario).stem}-attached-{time.strftime('%Y%m%d-%H%M%S')}").absolute()
    names = [station.name for station in stations]
    positions = [_load("survey").position(station) or [0.0, 0.0, 0.0] for station in stations]
    options = [
        f"--out={path}",
        f"--set=hosts={{names={json.dumps(names)}}}",
        f'--set=mobility={{model="static", positions={json.dumps(positions)}}}',
        f"--set=mininet.attached={json.dumps(Path(sys.argv[0]).name or 'script', ensure_ascii=False)}",
        *(["--allow-commands"] if allow_commands else []),
    ]
    with tempfile.TemporaryDirectory() as folder, socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET) as listener:
        listener.bind(f"{folder}/socket")
        listener.listen(1)
        run = subprocess.Popen(
            [*_command(), "run", "--world=mininet", "--no-analysis", *options, "--", os.fspath(scenario)],
            env={**os.environ, driver.SOCKET: listener.getsockname()},
            stdin=subprocess.DEVNULL,
            start_new_session=True,  # Ctrl-C reaches it once, through us
        )
        serving = threading.Thread(target=_serve, args=(driver, listener, run, net, stations), daemon=True)
        serving.start()
        try:
            run.wait()
        except KeyboardInterrupt:
            run.send_signal(signal.SIGTERM)
            run.wait()
        serving.join()
    _check(path, run.returncode)
    return path


def _load(name: str) -> ModuleType:
    """Import a module of the world without running its packages, which import Roamcast's dependencies."""
    package = "roamcast.emulation.worlds.mininet"
    if package not in sys.modules:
        sys.modules[package] = ModuleType(package)
        sys.modules[package].__path__ = [str(Path(roamcast.__path__[0], "emulation/worlds/mininet"))]
    return importlib.import_module(f"{package}.{name}")


def _command() -> list[str]:
    """Return the command that starts Roamcast: a checkout's launcher, or the installed package."""
    launcher = _PACKAGE.parents[1] / "roamcast"
    return [str(launcher)] if launcher.is_file() else [sys.executable, "-P", "-m", "roamcast.cli"]


def _serve(
    driver: ModuleType, listener: socket.socket, run: subprocess.Popen[bytes], net: Any, stations: list[Any]
) -> None:
    while not select.select([listener], [], [], 0.2)[0]:
        if run.returncode is not None:
            return
    with listener.accept()[0] as channel:
        driver.serve(channel, net, stations, scripted=True)


def _check(path: Path, code: int) -> None:
    """Raise AttachError unless the run completed or was interrupted."""
    if code == _REFUSED or not (path / "manifest.json").exists():
        raise AttachError("the run did not start; see the message above")
    manifest = json.loads((path / "manifest.json").read_text())
    if manifest["outcome"] not in ("complete", "interrupted"):
        raise AttachError(f"{path}: the run was cut short: {manifest['reason'] or 'it was killed'}")
