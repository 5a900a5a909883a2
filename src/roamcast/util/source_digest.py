"""Digests of Roamcast's source code, which tell versions apart. A compiled build does not change them."""

import hashlib
from functools import cache

from roamcast import compiled, installed

_CORE = ("node", "mobility", "topologies", "emulation", "experiments", "analysis")
# The code of these packages determines a run's results. An extension counts if it adds settings to the node.
RESULT_PACKAGES = (*_CORE, *(f"extensions/{path.parent.name}" for path in installed.files("config.toml")))
DEVICE_PACKAGES = (*_CORE, "extensions")  # those of a run with real devices


@cache
def source_digest(packages: tuple[str, ...] = RESULT_PACKAGES) -> str:
    """Return a digest of the Python and TOML files in these folders or files, except for the example scenarios."""
    digest = hashlib.sha256()
    for package in packages:
        root = compiled.SOURCES / package
        for path in [root, *sorted(root.rglob("*"))]:
            if path.suffix == ".py" or (path.suffix == ".toml" and package != "topologies"):
                digest.update(path.read_bytes())
    return digest.hexdigest()[:12]
