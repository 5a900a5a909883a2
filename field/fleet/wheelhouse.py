"""The software for the devices: downloaded wheels of the dependencies, and an archive of the running Roamcast."""

import hashlib
import io
import os
import subprocess
import tempfile
import zipfile
from collections.abc import Mapping, Sequence
from functools import cache
from importlib import metadata
from pathlib import Path
from typing import NamedTuple

import roamcast.node
from roamcast.field.fleet import FleetError

FOLDER = "wheelhouse"  # The default name of the folder with the wheels.
REQUIREMENTS = ("trio", "anyio", "cbor2", "cryptography", "paho-mqtt")
PACKAGES = ("analysis", "cli", "emulation", "experiments", "field", "mobility", "node", "topologies")
GLIBC_MINORS = range(36, 16, -1)  # Debian 12 has glibc 2.36


class Platform(NamedTuple):
    """The kind of device that a set of wheels fits."""

    machine: str  # such as "aarch64"
    python: str  # such as "3.11"

    def __str__(self) -> str:
        return f"{self.machine}-python{self.python}"


def wheels(wheelhouse: Path, platform: Platform) -> list[Path]:
    """Return the wheels for a platform, including any that the user has added."""
    return sorted((wheelhouse / str(platform)).glob("*.whl"))


def requirements(platform: Platform) -> list[str]:
    """Return pip's requirements, in the versions installed here. Raises FleetError for an unsupported platform."""
    if platform.machine == "armv6l":
        raise FleetError("cbor2 has no wheel for ARMv6 (Pi 1, Zero and Zero W); use a Zero 2 W, or a Pi 2 or later")
    pins = {name: _pin(name) for name in REQUIREMENTS}
    if platform.machine == "armv7l":
        pins["cbor2"] = "cbor2==6.4.0"  # earlier releases have no wheel
        del pins["cryptography"]  # nor has its dependency cffi, so the device uses Debian's package
    return list(pins.values())


def download(wheelhouse: Path, platform: Platform, pip: Sequence[str], environment: Mapping[str, str]) -> None:
    """Download the dependencies with the command `pip`. Raises FleetError."""
    tags = [*(f"manylinux_2_{minor}" for minor in GLIBC_MINORS), "manylinux2014"]
    folder = wheelhouse / str(platform)
    wheelhouse.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(dir=wheelhouse) as scratch:
        command = [*pip, "download", "--only-binary=:all:", "--retries=1", "--timeout=30", f"--dest={scratch}"]
        command += [f"--python-version={platform.python}", *(f"--platform={tag}_{platform.machine}" for tag in tags)]
        wanted = requirements(platform)
        while True:
            result = subprocess.run([*command, *wanted], env=environment, capture_output=True, text=True)
            if result.returncode:
                reason = result.stderr.strip().rpartition("\n")[2].removeprefix("ERROR: ")
                raise FleetError(
                    f"cannot download the wheels for {folder} ({reason}); with internet access, run `roamcast fleet "
                    f"wheels FLEET.toml --arch {platform.machine} --python {platform.python}`"
                )
            downloaded = list(Path(scratch).glob("*.whl"))
            # Despite --python-version, pip evaluates a dependency's markers for the Python that runs it.
            overlooked = _unmet(downloaded, platform) - set(wanted)
            if not overlooked:
                break
            wanted += sorted(overlooked)
            for wheel in downloaded:  # the next round may choose another version
                wheel.unlink()
        folder.mkdir(exist_ok=True)
        for wheel in downloaded:
            for old in folder.glob(f"{wheel.name.partition('-')[0]}-*.whl"):
                old.unlink()
            wheel.replace(folder / wheel.name)


def _unmet(downloaded: Sequence[Path], platform: Platform) -> set[str]:
    """Return the requirements that these wheels have on a device, and that none of them meets."""
    from packaging.requirements import Requirement  # devices lack this package
    from packaging.utils import canonicalize_name, parse_wheel_filename

    device = {
        "python_version": platform.python,
        "python_full_version": f"{platform.python}.0",
        "platform_machine": platform.machine,
        "platform_system": "Linux",
        "sys_platform": "linux",
    }
    versions = dict(parse_wheel_filename(wheel.name)[:2] for wheel in downloaded)
    unmet = set()
    for wheel in downloaded:
        (distribution,) = metadata.distributions(path=[str(wheel)])
        for needed in map(Requirement, distribution.requires or ()):
            version = versions.get(canonicalize_name(needed.name))
            is_met = version is not None and version in needed.specifier
            if not is_met and needed.marker is not None and needed.marker.evaluate(device):
                unmet.add(f"{needed.name}{needed.specifier}")
    return unmet


def _pin(name: str) -> str:
    try:
        return f"{name}=={metadata.version(name)}"
    except metadata.PackageNotFoundError:
        return name


@cache
def _sources() -> dict[str, bytes]:
    """Return the files of the running Roamcast, by their path in site-packages."""
    top = Path(roamcast.__file__).parent
    packages = Path(roamcast.node.__file__).parent.parent
    files = {}
    for base, folder in [(top, top), *((packages, packages / name) for name in PACKAGES)]:
        for parent, folders, names in os.walk(folder):
            folders[:] = set(folders) - {"__pycache__", "runs", *(PACKAGES if Path(parent) == top else ())}
            for path in (Path(parent, name) for name in names):
                if path.suffix == ".py" or (folder.name == "node" and path.suffix in (".toml", ".service")):
                    files[f"roamcast/{path.relative_to(base)}"] = path.read_bytes()
    return dict(sorted(files.items()))


@cache
def build_id() -> str:
    """Return a hash of the code that devices run. It tells checkouts apart that have the same version number."""
    parts = ("node/", "cli/", "field/fleet/", "migrations/", "util/", "toml_file.py")
    used = tuple(f"roamcast/{part}" for part in parts)
    return hashlib.sha256(b"".join(data for name, data in _sources().items() if name.startswith(used))).hexdigest()[:8]


def release_name(dependencies: Sequence[Path]) -> str:
    """Return the name of an installation: the build id, and a hash of the wheels."""
    return f"{build_id()}-{hashlib.sha256(b''.join(map(Path.read_bytes, dependencies))).hexdigest()[:8]}"


@cache
def source_archive() -> bytes:
    """Return the running Roamcast as a zip file. Unlike building a wheel, this needs no checkout and no network."""
    buffer = io.BytesIO()
    with zipfile.ZipFile(buffer, "w", zipfile.ZIP_DEFLATED, compresslevel=1) as archive:
        for name, data in _sources().items():
            archive.writestr(name, data)
    return buffer.getvalue()
