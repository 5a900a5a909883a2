"""Debian 13's Python for a Raspberry Pi under qemu-user, with the wheels that `fleet wheels` downloads for it.

To run any of the node's tests there:

    PYTHONPATH=src .venv/bin/python -m tests.support.machines.arm_python armhf FOLDER
    cd FOLDER/tree && ../python-test -m pytest tests/node/layers/durable
"""

import os
import shlex
import shutil
import subprocess
import sys
import zipfile
from importlib import metadata
from pathlib import Path

from roamcast.cli.bootstrap import pip
from roamcast.extensions.deployment.commands.fleet import DEBIAN_ARCHITECTURES
from roamcast.extensions.deployment.fleet import device_package, wheelhouse
from tests.support import device_python
from tests.support.machines import debian_root
from tests.support.machines.mounts import ROOT

PROGRAMS = ("qemu-aarch64", "qemu-arm", "mmdebstrap")
EMULATORS = {"arm64": ["qemu-aarch64", "-cpu", "cortex-a72"], "armhf": ["qemu-arm", "-cpu", "cortex-a7"]}
EXTRA_WHEELS = ("cryptography", "cffi", "pycparser", "paho_mqtt")
TEST_PACKAGES = ("pytest", "pytest-timeout", "hypothesis", "pydantic")


def create(folder: Path, architecture: str) -> None:
    """Write three commands into `folder`, which start Python with different packages.

    `python-base` has the base install, `python-extras` all that a fleet's device has, and `python-test` pytest too.
    That one uses `tree`, a copy of the checkout in which the simulator also runs on a device's Python.
    """
    root = folder / "root"
    platform = wheelhouse.Platform(DEBIAN_ARCHITECTURES[architecture], device_package.PYTHON)
    debs = ["python3", *(["python3-cryptography"] if architecture == "armhf" else [])]
    debian_root.extract(root, 13, architecture, debs)
    _install_wheels(folder, platform)
    program, *options = EMULATORS[architecture]
    emulator = shlex.join([shutil.which(program), *options, "-L", str(root)])  # some tests change PATH
    device_python.make_tree(folder / "tree")
    packages = []
    additions = {
        "base": [folder / "base"],
        "extras": [folder / "extras", root / "usr/lib/python3/dist-packages"],
        "test": [folder / "test"],
    }
    for name, folders in additions.items():
        packages += folders
        checkout = folder / "tree" if name == "test" else ROOT
        path = [checkout / "src", checkout, *packages]
        command = folder / f"python-{name}"
        # With -0, this script is `sys.executable`, so that Python's child processes are emulated too.
        command.write_text(
            f"#!/bin/sh\nexport PYTHONHOME='{root}/usr' PYTHONPATH='{os.pathsep.join(map(str, path))}'\n"
            f"exec {emulator} -0 '{command}' '{root}/usr/bin/python3' -S \"$@\"\n"
        )
        command.chmod(0o755)


def _install_wheels(folder: Path, platform: wheelhouse.Platform) -> None:
    command = pip.command(Path(sys.executable), folder)
    variables = pip.environment(command, folder)
    wheelhouse.download(folder / "wheels", platform, command, variables)
    for wheel in wheelhouse.wheels(folder / "wheels", platform):
        with zipfile.ZipFile(wheel) as archive:
            archive.extractall(folder / ("extras" if wheel.name.partition("-")[0] in EXTRA_WHEELS else "base"))
    options = [f"--platform=manylinux_2_{minor}_{platform.machine}" for minor in wheelhouse.GLIBC_MINORS]
    options += [f"--python-version={platform.python}", "--only-binary=:all:", f"--target={folder / 'test'}"]
    pins = [f"{name}=={metadata.version(name)}" for name in TEST_PACKAGES]
    subprocess.run([*command, "install", "-q", "--no-compile", *options, *pins], env=variables, check=True)


if __name__ == "__main__":
    create(Path(sys.argv[2]).absolute(), sys.argv[1])
