"""The programs of a Pi for the containers of testbed.py: a Debian 13, which is made once and kept in the cache."""

import fcntl
import hashlib
import shutil
import subprocess
from pathlib import Path

from roamcast.extensions.deployment.fleet import device_package
from roamcast.node.host import xdg_directory
from tests.support.machines import debian_root

PACKAGES = (
    *"python3 systemd openssh-server sudo iproute2 procps iw rfkill gpsd gpsd-clients".split(),
    *"mosquitto mosquitto-clients network-manager wpasupplicant dbus wireless-regdb nftables".split(),
)


def find() -> Path:
    """Return a root with a device's Python. In the virtual machine, which is a Debian 13, that is its own."""
    if Path("/usr/bin/python3").resolve().name == f"python{device_package.PYTHON}":
        return Path("/")
    return make()


def make() -> Path:
    """Return a root with all of PACKAGES. The first call needs the network, and takes a minute or two."""
    name = hashlib.sha256(repr(PACKAGES).encode()).hexdigest()[:12]
    root = xdg_directory("XDG_CACHE_HOME", ".cache") / "roamcast/test-device" / name
    root.parent.mkdir(parents=True, exist_ok=True)
    with open(root.with_name("lock"), "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not root.exists():
            unfinished = root.with_suffix(".unfinished")
            subprocess.run(["rm", "-rf", "--one-file-system", unfinished], check=True)
            debian_root.bootstrap(unfinished, 13, PACKAGES)
            shutil.move(unfinished, root)
    return root
