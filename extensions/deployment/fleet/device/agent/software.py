"""Installs a release and its configuration."""

import base64
import importlib.util
import io
import os
import shutil
import sys
import sysconfig
from contextlib import suppress
from pathlib import Path

from roamcast.extensions.deployment.fleet.device.agent.layout import (
    COMMAND,
    CONTROL,
    HAS_SYSTEMD,
    JOURNAL_CONFIG,
    RELEASES,
    SOFTWARE,
    STATE,
)
from roamcast.extensions.deployment.fleet.device.agent.manager import stop_manager
from roamcast.extensions.deployment.fleet.device.agent.services import stop
from roamcast.extensions.deployment.fleet.device.agent.system import (
    GROUP,
    MIN_FREE,
    USER,
    AgentError,
    make_link,
    query_program,
    require_space,
    run_program,
    write_file,
)

# These imports prove that the wheels fit, and cache the bytecode, which the services may not write.
_IMPORTS = (
    "import roamcast.cli.main, roamcast.cli.commands.node, roamcast.node.host.daemon, roamcast.node.host.startup, "
    "roamcast.extensions.deployment.fleet.device.management_daemon, roamcast.extensions.deployment.mqtt.bridge, "
    "roamcast.extensions.deployment.fleet.device.radio, cryptography.hazmat.primitives.ciphers.aead, paho.mqtt.client"
)


def platform() -> list[str]:
    """Return Python's architecture, which may differ from the kernel's, and its version."""
    version = ".".join(map(str, sys.version_info[:2]))
    if sys.hexversion < 0x030D0000:
        raise AgentError(
            f"found Python {version}, but 3.13 is needed; save the device's records with `roamcast fleet collect`, "
            "and then write Raspberry Pi OS 13 (Trixie) to its card"
        )
    machine = (sysconfig.get_config_var("MULTIARCH") or os.uname().machine).partition("-")[0]
    if machine == "arm":
        machine = "armv6l" if os.uname().machine == "armv6l" else "armv7l"
    if machine == "armv7l" and importlib.util.find_spec("cryptography") is None:
        raise AgentError(
            "a 32-bit system needs its own cryptography; on the device: sudo apt install python3-cryptography"
        )
    return ["i686" if machine == "i386" else machine, version]


def install(release: str, wheels: list[str]) -> None:
    """Unpack wheels into a new virtual environment, and switch to it once it works. This needs no pip."""
    import venv
    import zipfile

    archives = [zipfile.ZipFile(io.BytesIO(base64.b64decode(wheel))) for wheel in wheels]
    require_space(RELEASES, 2 * sum(item.file_size for archive in archives for item in archive.infolist()))
    folder = RELEASES / release
    try:
        has_cryptography = any("cryptography/__init__.py" in archive.namelist() for archive in archives)
        venv.create(folder, system_site_packages=not has_cryptography, clear=True, symlinks=True)
        for archive in archives:
            archive.extractall(next(folder.glob("lib/*/site-packages")))
        run_program(folder / "bin/python", "-I", "-c", _IMPORTS)
        script = (
            f'#!/bin/sh\nexport ROAMCAST_CONTROL_SOCKET="${{ROAMCAST_CONTROL_SOCKET:-{CONTROL}}}"\n'
            f'exec {SOFTWARE}/bin/python -P -m roamcast.cli "$@"\n'
        )
        write_file(folder / "bin/roamcast", script.encode(), 0o755)
        run_program("sync", "--file-system", folder)  # testers pull the plug right after a command
    except BaseException:
        shutil.rmtree(folder, ignore_errors=True)
        raise
    stop_manager()
    stop()
    make_link(SOFTWARE, folder)
    make_link(COMMAND, SOFTWARE / "bin/roamcast")
    if HAS_SYSTEMD:  # lets the system's Python import Client
        with suppress(OSError):  # pip has installed Roamcast there
            package = next(SOFTWARE.glob("lib/*/site-packages/roamcast"))
            make_link(Path(sysconfig.get_path("purelib"), "roamcast"), package)
    for old in set(RELEASES.iterdir()) - {folder}:
        shutil.rmtree(old)


def configure(files: dict[str, str]) -> bool:
    """Write the files that differ, and return whether any did. In that case, the node is stopped first."""
    require_space(STATE, MIN_FREE)
    contents = {Path(path): base64.b64decode(data) for path, data in files.items()}
    changed = {path: data for path, data in contents.items() if not path.is_file() or path.read_bytes() != data}
    if not changed:
        return False
    if HAS_SYSTEMD and not query_program("getent", "passwd", USER):
        run_program("groupadd", "--system", "--force", GROUP)
        run_program("useradd", "--system", "--no-create-home", "--gid", GROUP, "--shell", "/usr/sbin/nologin", USER)
    stop()
    for path, data in changed.items():
        write_file(path, data, 0o600 if path.suffix in (".keys", ".key") else 0o644)
    if HAS_SYSTEMD:
        run_program("systemctl", "daemon-reload")
    if JOURNAL_CONFIG in changed:  # if this fails, the file still applies from the next boot
        query_program("systemctl", "restart", "systemd-journald")
        query_program("journalctl", "--flush")
    return True
