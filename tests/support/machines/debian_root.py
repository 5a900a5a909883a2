"""Fresh root file systems of Debian, with a checkout.

The roots use this machine's Debian mirror, package index, proxies and CA certificates. All mounts are made in private
namespaces, so the process that deletes a root never sees one.
"""

import os
import shutil
import subprocess
import sys
import sysconfig
from collections.abc import Iterable
from pathlib import Path

import pytest

from roamcast.cli.bootstrap import pip
from tests.support.checkout import PACKAGES, relative, tracked_files
from tests.support.machines.mounts import own_mounts

CODENAMES = {12: "bookworm", 13: "trixie"}
CHECKOUT = "srv/roamcast"  # The checkout's path below a root.
CERTIFICATES = "etc/host-certificates.pem"  # This machine's CA certificates, below a root.
# Unlike chroot, pivot_root leaves user namespaces available, and lets the machine's own files be unmounted.
ENTER_ROOT = f"""
    mount --bind "$1" "$1"
    cd "$1"
    mount -t proc proc proc
    mount -t sysfs -o ro sysfs sys
    mount -t tmpfs tmpfs dev/shm
    mount -t devpts devpts dev/pts
    pivot_root . mnt
    cd /{CHECKOUT}
    umount --lazy /mnt
    chown -R "$2:" .
    runuser -u "$2" -- env PATH="$3" sh -c "$4"
"""
PATHS = {"root": "/usr/sbin:/usr/bin:/sbin:/bin", "user": "/usr/bin:/bin"}


def debian_mirror() -> str:
    """Return the address of this machine's Debian mirror, or skip the test."""
    command = ["apt-get", "indextargets", "--no-release-info", "--format", "$(REPO_URI) $(RELEASE)"]
    for line in subprocess.check_output(command, text=True).splitlines():
        address, _, release = line.partition(" ")
        if release in CODENAMES.values() and address.endswith("/debian/"):
            return address
    pytest.skip("apt has no Debian mirror")


def copy_network_settings(root: Path) -> None:
    """Let apt and pip reach the same servers in the root as on this machine."""
    command = pip.command(Path(sys.executable), root.parent)
    settings = pip.configuration(command, pip.environment(command, root.parent))
    shutil.copyfile(settings["cert"], root / CERTIFICATES)
    lines = [f"{key} = {settings[key]}" for key in ("index-url", "proxy", "trusted-host") if key in settings]
    (root / "etc/pip.conf").write_text("\n".join(["[global]", f"cert = /{CERTIFICATES}", *lines]))
    (root / "etc/apt/apt.conf.d/certificates").write_text(f'Acquire::https::CaInfo "/{CERTIFICATES}";\n')
    shutil.copyfile("/etc/hosts", root / "etc/hosts")


def copy_clone(target: Path) -> None:
    """Copy the files and links that a clone has."""
    for path in tracked_files():
        copy = target / relative(path)
        copy.parent.mkdir(parents=True, exist_ok=True)
        shutil.copy2(path, copy, follow_symlinks=False)
    for name in PACKAGES:
        (target / "src/roamcast" / name).symlink_to(f"../../{name}")


def create(root: Path, release: int, packages: Iterable[str]) -> None:
    """Make a root as `bootstrap` does, and add the project's Python and a checkout."""
    bootstrap(root, release, packages)
    copy_network_settings(root)
    copy_python(root)
    copy_clone(root / CHECKOUT)


def copy_python(root: Path) -> None:
    """Give the root this Python, as pythonX.Y on its PATH. Skips the test unless it has a folder of its own."""
    if sys.base_prefix in ("/usr", "/usr/local"):
        pytest.skip("needs a portable Python, such as uv's")
    name = f"python{sysconfig.get_python_version()}"
    shutil.copytree(sys.base_prefix, root / "opt" / name, symlinks=True)
    (root / "usr/bin" / name).symlink_to(f"/opt/{name}/bin/{name}")


def bootstrap(root: Path, release: int, packages: Iterable[str]) -> None:
    """Make a minimal root with these packages and the account `user`, and without package lists."""
    command = own_mounts(
        'exec mmdebstrap "$@"',
        "--variant=minbase",
        *(f"--include={package}" for package in packages),
        "--dpkgopt=force-unsafe-io",
        _proxy_option(root),
        '--customize-hook=chroot "$1" useradd --create-home --shell /bin/bash user',
        CODENAMES[release],
        root,
        debian_mirror(),
    )
    subprocess.run(command, stdin=subprocess.DEVNULL, check=True)


def extract(root: Path, release: int, architecture: str, packages: Iterable[str]) -> None:
    """Unpack these packages and their dependencies. This runs none of their programs, so any architecture works."""
    root.parent.mkdir(parents=True, exist_ok=True)
    options = ["--mode=chrootless", "--skip=check/chrootless", "--variant=extract", f"--architectures={architecture}"]
    options += [f"--include={','.join(packages)}", _proxy_option(root)]
    command = ["mmdebstrap", "--quiet", *options, CODENAMES[release], root, debian_mirror()]
    subprocess.run(command, stdin=subprocess.DEVNULL, check=True)
    if not (root / "lib").exists():  # since Debian 13, the link belongs to the package base-files
        (root / "lib").symlink_to("usr/lib")


def _proxy_option(root: Path) -> str:
    """Return the option that gives mmdebstrap this machine's proxies."""
    proxies = root.with_name("apt.conf")
    proxies.write_bytes(subprocess.check_output(["apt-config", "dump", "Acquire::http", "Acquire::https"]))
    return f"--aptopt={proxies}"


def run_in(root: Path, account: str, command: str) -> str:
    """Run a shell command in the root's checkout, assert its success, and return its output.

    The PID namespace ends the command's background processes.
    """
    proxies = {name: value for name, value in os.environ.items() if name.lower().endswith("_proxy")}
    namespaces = ["unshare", "--mount", "--propagation=private", "--pid", "--kill-child"]
    done = subprocess.run(
        [*namespaces, "sh", "-ec", ENTER_ROOT, "sh", root, account, PATHS[account], command],
        env={"PATH": PATHS["root"], **proxies},
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
    )
    print(done.stdout)
    assert done.returncode == 0
    return done.stdout
