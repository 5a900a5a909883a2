"""Debian 13 under QEMU: its own kernel, systemd, NetworkManager, and an ordinary user with sudo and a checkout.

QEMU's clock counts instructions, so real-time runs are valid without KVM. To log in to a machine, run this as root:

    PYTHONPATH=src .venv/bin/python -m tests.support.machines.virtual_machine FOLDER

The disk in FOLDER is made on first use, and every boot starts from it afresh, with the current checkout.
"""

import contextlib
import io
import shutil
import socket
import subprocess
import sys
import tarfile
import time
from collections.abc import Iterable, Iterator
from pathlib import Path

from roamcast.emulation.worlds.mininet import installation
from tests.support.checkout import relative, tracked_files
from tests.support.machines import debian_root
from tests.support.machines.debian_root import CHECKOUT

PROGRAMS = ("qemu-system-x86_64", "mmdebstrap", "mke2fs", "ssh", "unshare", "pivot_root")
PACKAGES = "linux-image-amd64 systemd-sysv dbus network-manager wpasupplicant openssh-server sudo python3".split()
FILES = {
    "etc/sudoers.d/user": "user ALL=(ALL) NOPASSWD: ALL\n",
    "etc/hostname": "localhost\n",
    "etc/resolv.conf": "nameserver 10.0.2.3\n",  # QEMU's own
}
# These would only take many times longer under emulation: the launcher's set-up, and Python's bytecode.
WARM_UP = """
    ./roamcast run chain-5 --out /tmp/warm-up
    while grep -qs 'class_archiv[e]' /proc/[0-9]*/cmdline; do sleep 1; done
"""
READ_BOOT_ID = "cat /proc/sys/kernel/random/boot_id"
BOOT_TIMEOUT = 900.0  # seconds of the wall clock
COMMAND_TIMEOUT = 3600.0  # seconds of the wall clock


def create(folder: Path) -> None:
    """Write a root, a disk with its content, its kernel and an SSH key into `folder`.

    The root gets this machine's Mininet-WiFi, if any.
    """
    root = create_root(folder)
    debian_root.run_in(root, "user", WARM_UP)
    _copy_mininet_wifi(root)
    write_disk(folder)


def create_root(folder: Path, more_packages: Iterable[str] = ()) -> Path:
    """Make the root in `folder`, and return it. Slow steps can run in it as in a container, before `write_disk`."""
    root = folder / "root"
    debian_root.create(root, 13, [*PACKAGES, *more_packages])
    debian_root.run_in(root, "root", "apt-get -q update")
    return root


def write_disk(folder: Path) -> None:
    """Write the disk with the root of `folder`, its kernel and an SSH key."""
    root = folder / "root"
    subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", folder / "key"], check=True)
    for name, text in {**FILES, "home/user/.ssh/authorized_keys": (folder / "key.pub").read_text()}.items():
        (root / name).parent.mkdir(exist_ok=True)
        (root / name).write_text(text)
    for name in ("vmlinuz", "initrd.img"):
        shutil.copyfile(next(root.glob(f"boot/{name}-*")), folder / name)
    subprocess.run(["mke2fs", "-q", "-t", "ext4", "-d", root, folder / "disk", "12G"], check=True)


def _copy_mininet_wifi(root: Path) -> None:
    """Copy the installed Mininet-WiFi into the root's fixed folder."""
    python, absent = installation.find_python(Path.cwd())
    if "mn_wifi" in absent:
        return
    command = [python, "-c", "import mn_wifi; print(mn_wifi.__path__[0], end='')"]
    package = subprocess.check_output(command, env=installation.environment(Path.cwd()), text=True)
    shutil.copytree(package, root / "opt/mininet-wifi/mn_wifi")


class VirtualMachine:
    """A running machine, made by `boot`."""

    def __init__(self, folder: Path, port: int, qemu: subprocess.Popen[bytes]) -> None:
        self._console = folder / "console"
        self._qemu = qemu
        key = folder / "key"
        options = ["StrictHostKeyChecking=no", "UserKnownHostsFile=/dev/null", "LogLevel=error", "BatchMode=yes"]
        self.ssh = ["ssh", "-F", "none", "-i", str(key), "-p", str(port), *(f"-o{option}" for option in options)]
        self.ssh.append("user@127.0.0.1")

    def attempt(self, command: str, typed: str = "") -> subprocess.CompletedProcess[str]:
        """Run a shell command as the user, in the checkout. `stdout` includes its errors."""
        started = time.monotonic()
        done = subprocess.run(
            [*self.ssh, f"set -e; cd /{CHECKOUT}; {command}"],
            input=typed,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            timeout=COMMAND_TIMEOUT,
        )
        print(f"$ {command}  # exit code {done.returncode} after {time.monotonic() - started:.0f} s\n{done.stdout}")
        return done

    def run(self, command: str, typed: str = "") -> str:
        """Like `attempt`, but assert the command's success and return its output."""
        done = self.attempt(command, typed)
        assert done.returncode == 0, done.stdout
        return done.stdout

    def wait_for_boot(self, previous: str = "") -> None:
        """Wait until a login succeeds in a boot whose id is not `previous`."""
        deadline = time.monotonic() + BOOT_TIMEOUT
        probe = [self.ssh[0], "-oConnectTimeout=10", "-oServerAliveInterval=10", *self.ssh[1:], READ_BOOT_ID]
        while subprocess.run(probe, input="", capture_output=True, text=True).stdout in ("", previous):
            assert self._qemu.poll() is None, "QEMU has ended"
            assert time.monotonic() < deadline, self._console.read_text(errors="replace")
            time.sleep(1)

    def reboot(self) -> None:
        """Shut the machine down, and boot it again with its changes."""
        previous = self.run(READ_BOOT_ID)
        self.attempt("sudo systemctl reboot")  # which may end the login first
        self.wait_for_boot(previous)

    def update_checkout(self) -> None:
        """Copy this checkout's files over those of an older disk."""
        archive = io.BytesIO()
        with tarfile.open(fileobj=archive, mode="w") as tar:
            for path in tracked_files():
                tar.add(path, relative(path))
        subprocess.run([*self.ssh, f"tar -C /{CHECKOUT} -x"], input=archive.getvalue(), check=True)

    def fetch(self, path: str, folder: Path) -> Path:
        """Copy a path below the checkout into `folder`, with its owners, and return the copy."""
        archive = subprocess.check_output([*self.ssh, f"tar -C /{CHECKOUT} -c {path}"], stdin=subprocess.DEVNULL)
        subprocess.run(["tar", "--numeric-owner", "-C", folder, "-x"], input=archive, check=True)
        return folder / path


@contextlib.contextmanager
def boot(folder: Path) -> Iterator[VirtualMachine]:
    """Yield a machine that has booted from the disk in `folder`. Its changes are discarded."""
    with socket.create_server(("127.0.0.1", 0)) as unused:
        port = unused.getsockname()[1]
    command = [
        *("qemu-system-x86_64", "-nodefaults", "-display", "none", "-serial", f"file:{folder}/console"),
        *("-accel", "tcg", "-icount", "shift=0,sleep=on", "-cpu", "Nehalem", "-m", "4G"),
        *("-kernel", folder / "vmlinuz", "-initrd", folder / "initrd.img"),
        *("-append", "root=/dev/vda rw console=ttyS0 quiet mitigations=off"),
        *("-drive", f"file={folder}/disk,format=raw,if=virtio,snapshot=on", "-device", "virtio-rng-pci"),
        *("-nic", f"user,model=virtio-net-pci,ipv6=off,hostfwd=tcp:127.0.0.1:{port}-:22"),
    ]
    with subprocess.Popen(command, stdin=subprocess.DEVNULL) as qemu:
        try:
            machine = VirtualMachine(folder, port, qemu)
            machine.wait_for_boot()
            yield machine
        finally:
            qemu.kill()


def main(folder: Path) -> None:
    if not (folder / "disk").exists():
        folder.mkdir(parents=True, exist_ok=True)
        create(folder)
    with boot(folder) as machine:
        machine.update_checkout()
        print("For a second terminal:", *machine.ssh, flush=True)
        subprocess.run([machine.ssh[0], "-t", *machine.ssh[1:], f"cd /{CHECKOUT}; exec bash -l"])


if __name__ == "__main__":
    main(Path(sys.argv[1]).absolute())
