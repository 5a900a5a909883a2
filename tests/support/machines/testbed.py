"""Fresh devices for `roamcast fleet`: containers with systemd, sshd and sudo, but without pip or internet access.

Each has a cable to the laptop (eth0), a TAP device for a radio (wlan0), and its own monotonic clock. To try a fleet by
hand, run this as root, and follow the instructions:

    PYTHONPATH=src .venv/bin/python -m tests.support.machines.testbed FOLDER [DEVICES]
"""

from __future__ import annotations

import math
import os
import random
import re
import select
import shutil
import signal
import subprocess
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, suppress
from pathlib import Path

import numpy as np

from roamcast.emulation.linux import kernel
from tests.support import gpsd, pages
from tests.support.command import MACOS_ENVIRONMENT
from tests.support.machines import device_system

PROGRAMS = ("ip", "ssh", "mmdebstrap")
TUTORIAL = "tutorials/field-test.md"
RANGE = 100.0  # m
SERVICES = {
    "ssh": "/usr/sbin/sshd -D",
    "gps": "/usr/bin/gpsfake -1 -q -c 1 -P 2947 /etc/track.nmea",
    "mosquitto": "/usr/sbin/mosquitto",
}
FILES = {
    "passwd": "root:x:0:0::/:/bin/sh\npi:x:1000:1000::/home/pi:/bin/sh\n"
    + "".join(f"{name}:x:{100 + k}:65534::/:/bin/false\n" for k, name in enumerate(("sshd", "gpsd", "mosquitto"))),
    "shadow": "root:*:1::::::\npi:*:1::::::\n",
    "group": "root:x:0:\ndialout:x:20:\npi:x:1000:\nnetdev:x:108:pi\nnogroup:x:65534:\n",
    "sudoers": "Defaults secure_path=/usr/local/bin:/usr/sbin:/usr/bin\npi ALL=(ALL) NOPASSWD: ALL\n",
    "pam.d/other": "".join(f"{kind} required pam_unix.so nodelay\n" for kind in ("auth", "account", "password"))
    + "session required pam_permit.so\n",
    "ssh/sshd_config": "HostKey /etc/ssh/host_key\nAuthorizedKeysFile /etc/ssh/authorized_keys\n",
    "systemd/journald.conf": "[Journal]\nReadKMsg=no\nAudit=\n",
    "systemd/system/sysinit.target": "[Unit]\nWants=systemd-journald.service\n",
    "systemd/system/multi-user.target": "[Unit]\nWants=sysinit.target ssh.service\nAllowIsolate=yes\n",
    **{
        f"systemd/system/{name}.service": f"[Service]\nExecStart={command}\n[Install]\nWantedBy=multi-user.target\n"
        for name, command in SERVICES.items()
    },
}


def run(*command: object) -> str:
    result = subprocess.run(list(map(str, command)), capture_output=True, text=True, stdin=subprocess.DEVNULL)
    assert result.returncode == 0, (command, result.stdout, result.stderr)
    return result.stdout


def wait_for(condition, timeout: float = 60.0) -> None:
    deadline = time.monotonic() + timeout
    while not condition():
        assert time.monotonic() < deadline, "timed out"
        time.sleep(0.2)


def own_cgroup() -> Path | None:
    """Return this process's folder in the unified cgroup hierarchy, if containers can be created below it."""
    mount = re.search(r"(?m)^\S+ (\S+) cgroup2 rw", Path("/proc/mounts").read_text())
    if os.geteuid() or not mount or subprocess.run(["unshare", "-mnpfC", "true"], capture_output=True).returncode:
        return None
    return Path(mount[1] + Path("/proc/self/cgroup").read_text().rpartition("0::")[2].strip())


def walk_position(device: int, t: float) -> tuple[float, float]:
    """Return a position (m) on a walk of 80 s: the group spreads into a line, splits in two, and gathers again."""
    spacing = np.interp(t, [5, 20, 70, 80], [5, 45, 45, 5])
    gap = np.interp(t, [32, 37, 67, 72], [0, 110, 110, 0]) if device >= 5 else 0
    return float(device * spacing + gap), 15.0 * (device % 2)


class Device:
    """One container. `root` is its SD card, which survives a power cut."""

    def __init__(self, bed: Bed, number: int) -> None:
        self._bed = bed
        self.number = number
        self.host = f"roam-{number}.local"
        self.root = bed.folder / "devices" / str(number)
        self.namespace = f"{bed.namespace}-{number}"
        self.pid: int | None = None
        self._cgroup = own_cgroup() / self.namespace
        for name in "usr local/bin run dev proc sys mnt tmp opt home/pi var/lib var/log var/tmp".split():
            (self.root / name).mkdir(parents=True)
        (self.root / "tmp").chmod(0o1777)
        for name in ("bin", "sbin", "lib", "lib64"):
            (self.root / name).symlink_to(f"usr/{name}")
        own = {
            "hostname": f"roam-{number}\n",
            "hosts": f"127.0.0.1 localhost roam-{number}\n",
            "machine-id": f"{number + 1:032x}\n",
            "ssh/authorized_keys": (bed.folder / "ssh/id.pub").read_text(),
        }
        for name, text in (FILES | own).items():
            (self.root / "etc" / name).parent.mkdir(parents=True, exist_ok=True)
            (self.root / "etc" / name).write_text(text)
        for unit in ("systemd-journald.service", "systemd-journald.socket", "systemd-journald-dev-log.socket"):
            shutil.copy(bed.system / "usr/lib/systemd/system" / unit, self.root / "etc/systemd/system")
        shutil.copy(bed.system / "etc/ld.so.cache", self.root / "etc")
        self.new_host_key()

    def new_host_key(self) -> None:
        (self.root / "etc/ssh/host_key").unlink(missing_ok=True)
        run("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", self.root / "etc/ssh/host_key")
        if self.pid:  # sshd reads its key only once
            self.shell("systemctl restart ssh")
            self._wait_for_sshd()

    def power_on(self) -> None:
        self._cgroup.mkdir()
        has_time_namespaces = Path("/proc/self/ns/time").exists()  # the guest has none
        clock = f"--time --monotonic {random.randrange(10**5)}" if has_time_namespaces else ""
        script = (
            f'echo $$ > "$0/cgroup.procs" && exec nsenter --net=/run/netns/{self.namespace} '
            f'unshare -mpuiC --kill-child {clock} sh "$@"'
        )
        boot = Path(__file__).with_name("device_boot.sh")
        self._process = subprocess.Popen(
            ["sh", "-c", script, self._cgroup, boot, self.root, self._bed.system],
            stdin=subprocess.DEVNULL,
            start_new_session=True,
        )
        self.pid = self._process.pid
        self._wait_for_sshd()

    def _wait_for_sshd(self) -> None:
        wait_for(lambda: ":0016 00000000:0000 0A" in self._sockets())

    def _sockets(self) -> str:
        assert self._process.poll() is None, "the container did not boot"
        return run("nsenter", f"--net=/run/netns/{self.namespace}", "cat", "/proc/net/tcp")

    def power_off(self) -> None:
        """Kill every process at once."""
        if self.pid is None:
            return
        self._process.kill()
        self._process.wait()
        self.pid = None
        wait_for(lambda: "populated 0" in (self._cgroup / "cgroup.events").read_text())
        for folder, _, _ in os.walk(self._cgroup, topdown=False):
            os.rmdir(folder)

    def shell(self, script: str) -> str:
        """Run a script as root at the device's console, and return its output."""
        members = (self._cgroup / "init.scope/cgroup.procs").read_text().split()
        init = next(pid for pid in members if f"PPid:\t{self.pid}\n" in Path(f"/proc/{pid}/status").read_text())
        return run(
            "nsenter", "-a", "-t", init, "env", "-i", "PATH=/usr/local/bin:/usr/sbin:/usr/bin", "sh", "-ec", script
        )

    def start_gps(self, elapsed: float) -> None:
        """Feed gpsd with the rest of the walk."""
        places = (self._bed.position(self.number, elapsed + second) for second in range(1800))
        gpsd.write_nmea(
            self.root / "etc/track.nmea", [(48 + y / 111_190, 11 + x / 74_625) for x, y in places], time.time()
        )
        self.shell("systemctl restart gps")


class Bed(ExitStack):
    """The devices and their networks. `folder` has the tutorial's files, and is the laptop's working directory."""

    has_radios = False  # a TAP device has no ad hoc mode

    def __init__(self, folder: Path, count: int, system: Path | None = None) -> None:
        super().__init__()
        self.system = system or device_system.find()
        self.folder = folder.resolve()
        self.namespace = f"roamcast-{os.getpid()}-{os.urandom(2).hex()}"
        self.environment = MACOS_ENVIRONMENT | {"PATH": f"{self.folder}/ssh:{os.environ['PATH']}"}
        self.air = bytearray()  # the first 50 MB of frames
        self.position = walk_position
        self.on_frame = lambda sender, frame: None
        self._walk_began: float | None = None
        self._taps: list[int] = []
        try:
            self._create_laptop(count)
            self.devices = [Device(self, number) for number in range(count)]
            for device in self.devices:
                self._wire(device)
                self.callback(device.power_off)
                device.power_on()
            closed = threading.Event()
            medium = threading.Thread(target=self._forward_frames, args=(closed,))
            medium.start()
            self.callback(lambda: (closed.set(), medium.join()))
        except BaseException:
            self.close()
            raise

    def roamcast(self, *arguments: object) -> subprocess.CompletedProcess:
        """Run a command on the laptop."""
        command = [sys.executable, "-P", "-m", "roamcast.cli", *map(str, arguments)]
        return subprocess.run(
            command, cwd=self.folder, env=self.environment, input="", capture_output=True, text=True, timeout=600
        )

    def cable(self, number: int, plugged: bool) -> None:
        self._ip(self.namespace, f"link set port{number} {'up' if plugged else 'down'}", "neigh flush all")

    def inject(self, number: int, frame: bytes) -> None:
        """Make a device's radio receive an Ethernet frame."""
        os.write(self._taps[number], frame)

    def begin_walk(self) -> None:
        self._walk_began = time.monotonic()
        for device in self.devices:
            if device.pid:
                device.start_gps(self.elapsed())

    def elapsed(self) -> float:
        """Return the time since the walk began, in s."""
        return 0.0 if self._walk_began is None else time.monotonic() - self._walk_began

    def _create_laptop(self, count: int) -> None:
        ssh = self.folder / "ssh"
        ssh.mkdir(parents=True)
        run("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", ssh / "id")
        (ssh / "config").write_text(
            f"IdentityFile {ssh}/id\nIdentitiesOnly yes\nUserKnownHostsFile {ssh}/known_hosts\n"
            "KexAlgorithms curve25519-sha256\n"
            + "".join(f"Host roam-{n}.local\nHostName 10.56.0.{n + 10}\nUser pi\n" for n in range(count))
        )
        (ssh / "ssh").write_text(
            f'#!/bin/sh\necho "$@" >> {ssh}/commands\n'
            f'exec nsenter --net=/run/netns/{self.namespace} {shutil.which("ssh")} -F {ssh}/config "$@"\n'
        )
        (ssh / "ssh").chmod(0o755)
        for name, text in pages.files(TUTORIAL):
            text = re.sub(r".*id = (\d).*\n", lambda line: line[0] * (int(line[1]) < count), text)
            (self.folder / name).write_text(text if self.has_radios else text.partition("[radio]\nibss")[0])
        self._add_namespace(self.namespace)
        self._ip(self.namespace, "link add switch up type bridge", "address add 10.56.0.1/24 dev switch")

    def _add_namespace(self, name: str) -> None:
        run("ip", "netns", "add", name)
        self.callback(run, "ip", "netns", "delete", name)
        self._ip(name, "link set lo up")

    def _ip(self, namespace: str, *commands: str) -> None:
        subprocess.run(["ip", "-n", namespace, "-batch", "-"], input="\n".join(commands) + "\n", text=True, check=True)

    def _wire(self, device: Device) -> None:
        def open_tap() -> int:
            with open(f"/run/netns/{device.namespace}") as namespace:
                os.setns(namespace.fileno(), os.CLONE_NEWNET)
            return kernel.open_tap("wlan0", 50)

        n = device.number
        self._add_namespace(device.namespace)
        with ThreadPoolExecutor(1) as thread:
            self._taps.append(thread.submit(open_tap).result())
        self.callback(os.close, self._taps[-1])
        self._ip(device.namespace, f"address add 10.77.0.{n + 10}/24 brd + dev wlan0", "link set wlan0 up")
        self._add_cable(device)

    def _add_cable(self, device: Device) -> None:
        n = device.number
        self._ip(self.namespace, f"link add port{n} up master switch type veth peer eth0 netns {device.namespace}")
        self._ip(device.namespace, f"address add 10.56.0.{n + 10}/24 brd + dev eth0", "link set eth0 up")

    def _forward_frames(self, closed: threading.Event) -> None:
        while not closed.is_set():
            ready = select.select(self._taps, [], [], 0.2)[0]
            places = {tap: self.position(n, self.elapsed()) for n, tap in enumerate(self._taps)}
            for sender in ready:
                frame = os.read(sender, 65536)
                self.on_frame(self._taps.index(sender), frame)
                if len(self.air) < 50e6:
                    self.air += frame
                for tap, device in zip(self._taps, self.devices, strict=True):
                    if tap != sender and device.pid and math.dist(places[sender], places[tap]) <= RANGE:
                        with suppress(OSError):  # the interface is down
                            os.write(tap, frame)


def main(folder: str, count: str = "8") -> None:
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    with suppress(KeyboardInterrupt), Bed(Path(folder), int(count)) as bed:
        actions = {
            "walk": bed.begin_walk,
            "off": lambda n: bed.devices[n].power_off(),
            "on": lambda n: bed.devices[n].power_on(),
            "unplug": lambda n: bed.cable(n, False),
            "plug": lambda n: bed.cable(n, True),
            "rekey": lambda n: bed.devices[n].new_host_key(),
            "quit": sys.exit,
        }
        os.mkfifo(bed.folder / "control")
        print(
            f"Ready. In another shell:\n  cd {bed.folder}; PATH=$PWD/ssh:$PATH\n  roamcast fleet deploy fleet.toml\n"
            "  ssh roam-0.local sudo systemctl enable --now mosquitto\n"
            "  echo walk > control    # or: off N, on N, unplug N, plug N, rekey N, quit\n"
            "The cards are in devices/. Until a walk, all devices are in range of each other.",
            flush=True,
        )
        with open(os.open(bed.folder / "control", os.O_RDWR)) as control:
            for line in control:
                try:
                    name, *numbers = line.split()
                    actions[name](*map(int, numbers))
                except Exception as error:
                    print(f"{line.strip()}: {error!r}", flush=True)


if __name__ == "__main__":
    main(*sys.argv[1:])
