"""The part of Roamcast that runs on a device, as a wheel.

The rest of Roamcast needs a newer Python than Raspberry Pi OS has. The wheel is made from the running Roamcast, so it
needs neither a checkout nor a network. It also has the parts that this machine loads from files, as installed plug-ins.
"""

import base64
import hashlib
import io
import zipfile
from functools import cache
from importlib import metadata
from pathlib import Path

from roamcast import compiled
from roamcast.node import __version__
from roamcast.node.schema import plugins

PYTHON = "3.13"  # of Raspberry Pi OS 13
NAME = f"roamcast-{__version__}-py3-none-any.whl"
REQUIREMENTS = ("trio", "anyio", "cbor2")
# These have no lower bounds, because a 32-bit device uses Debian's cryptography.
EXTRAS = {"sign": "cryptography", "encryption": "cryptography", "mqtt": "paho-mqtt"}
# By folder, the patterns of its files. pyproject.toml holds the same files to PYTHON.
FILES = {
    ".": "__init__.py compiled.py errors.py installed.py toml_file.py py.typed",
    "node": "**/*.py **/*.toml",
    "cli": "__init__.py __main__.py arguments.py attributes.py console.py durable_output.py errors.py hosts.py "
    "keys.py location.py main.py signals.py bootstrap/__init__.py bootstrap/extras.py",
    "cli/commands": "__init__.py doctor.py journal.py key.py node.py pub.py status.py sub.py",
    "emulation": "__init__.py linux/__init__.py linux/kernel.py",
    "extensions": "__init__.py catalog.json rivals/*.* rivals/protocols/*.py",
    "extensions/papers": "*.* colored_tree/*.py exchange/*.py fixed_tree/*.py gossip/*.py optimize/*.py routing/*.py "
    "stabilizing/*.py",
    "extensions/deployment": "__init__.py systemd.py unit.py roamcast.service commands/__init__.py commands/mqtt.py "
    "commands/radio.py mqtt/**/*.py radio/*.py fleet/__init__.py fleet/device/**/*.py fleet/management/*.py",
    "migrations": "__init__.py checkpoint.py formats.py keys.py node_log.py node_state.py renames.py runs.py",
    "util": "__init__.py garbage_collection.py operating_system.py sudo.py",
}


@cache
def sources() -> dict[str, Path]:
    """Return the package's files, by their path in site-packages."""
    found = {}
    for folder, patterns in FILES.items():
        # In a checkout, some folders lie at the top, and their links in the package may be lost.
        is_at_top = folder != "." and (compiled.SOURCES / folder).is_dir()
        base = compiled.SOURCES if is_at_top else compiled.PACKAGE
        for pattern in patterns.split():
            for path in (base / folder).glob(pattern):
                found[f"roamcast/{path.relative_to(base)}"] = path
    return dict(sorted(found.items()))


@cache
def _own_code() -> dict[str, bytes]:
    return {name: path.read_bytes() for name, path in sources().items()}


def _file_plugins() -> dict[str, plugins.Plugin]:
    """Return the parts that no package has installed, by the names of their modules on a device."""
    found = [plugin for plugin in plugins.discover(plugins.PARTS) if not plugin.is_installed()]
    return {f"roamcast_part_{plugin.sha256[:8]}": plugin for plugin in found}


def _code() -> dict[str, bytes]:
    """Return the content of each file, by its path in site-packages. Raises PluginError."""
    files = dict(_own_code())
    for module, plugin in sorted(_file_plugins().items()):
        files |= plugin.module_texts() | {f"{module}.py": plugin.text()}
    return files


def build_id() -> str:
    """Return a hash of the code that devices run. It tells checkouts apart that have the same version number."""
    return hashlib.sha256(b"".join(_code().values())).hexdigest()[:8]


def wheel() -> bytes:
    """Return the content of the file NAME, in the binary distribution format of the Python Packaging Authority."""
    info = f"roamcast-{__version__}.dist-info"
    files = _code()
    files[f"{info}/METADATA"] = _metadata().encode()
    files[f"{info}/WHEEL"] = b"Wheel-Version: 1.0\nGenerator: roamcast\nRoot-Is-Purelib: true\nTag: py3-none-any\n"
    files[f"{info}/entry_points.txt"] = _entry_points().encode()
    record = [f"{name},sha256={_digest(data)},{len(data)}\n" for name, data in files.items()]
    files[f"{info}/RECORD"] = "".join([*record, f"{info}/RECORD,,\n"]).encode()
    buffer = io.BytesIO()
    with zipfile.ZipFile(buffer, "w") as archive:
        for name, data in files.items():
            archive.writestr(_entry(name), data, zipfile.ZIP_DEFLATED, 1)
    return buffer.getvalue()


def write(folder: Path) -> Path:
    """Write the wheel into an existing folder, in place of any other version, and return its path. Raises OSError."""
    for old in folder.glob("roamcast-*-py3-none-any.whl"):
        old.unlink()
    path = folder / NAME
    path.write_bytes(wheel())
    return path


def _entry(name: str) -> zipfile.ZipInfo:
    """Return a readable file's entry without a date, so that equal code gives equal wheels."""
    entry = zipfile.ZipInfo(name)
    entry.external_attr = 0o644 << 16
    return entry


def _entry_points() -> str:
    lines = ["[console_scripts]", "roamcast = roamcast.cli.__main__:main"]
    group, _, attribute = plugins.PARTS
    if parts := [f"{plugin.name} = {module}:{attribute}" for module, plugin in _file_plugins().items()]:
        lines += [f"[{group}]", *parts]
    return "\n".join(lines) + "\n"


def _metadata() -> str:
    lines = ["Metadata-Version: 2.1", "Name: roamcast", f"Version: {__version__}", f"Requires-Python: >={PYTHON}"]
    for name in REQUIREMENTS:
        lines.append(f"Requires-Dist: {name}>={metadata.version(name)}")
    for extra, name in EXTRAS.items():
        lines += [f"Provides-Extra: {extra}", f"Requires-Dist: {name}; extra == '{extra}'"]
    return "\n".join(lines) + "\n"


def _digest(data: bytes) -> str:
    return base64.urlsafe_b64encode(hashlib.sha256(data).digest()).rstrip(b"=").decode()
