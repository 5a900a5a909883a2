"""The wheels of the devices' dependencies, which are downloaded once."""

import hashlib
import subprocess
import tempfile
from collections.abc import Mapping, Sequence
from importlib import metadata
from pathlib import Path
from typing import NamedTuple

from roamcast.extensions.deployment.fleet import FleetError, device_package

FOLDER = "wheelhouse"  # The default name of the folder with the wheels.
REQUIREMENTS = (*device_package.REQUIREMENTS, *dict.fromkeys(device_package.EXTRAS.values()))
GLIBC_MINORS = range(41, 16, -1)  # Debian 13 has glibc 2.41


class Platform(NamedTuple):
    """The kind of device that a set of wheels fits."""

    machine: str  # such as "aarch64"
    python: str  # such as "3.13"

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
        del pins["cryptography"]  # its dependency cffi has no wheel, so the device uses Debian's package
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


def release_name(dependencies: Sequence[Path]) -> str:
    """Return the name of an installation: the build id, and a hash of the wheels."""
    digest = hashlib.sha256(b"".join(map(Path.read_bytes, dependencies))).hexdigest()
    return f"{device_package.build_id()}-{digest[:8]}"
