"""Digests of Roamcast's source code, which tell versions apart. A compiled build does not change them."""

import hashlib
from functools import cache

from roamcast import compiled

# The code of these packages determines a run's results.
RESULT_PACKAGES = ("node", "mobility", "topologies", "emulation", "experiments", "analysis", "extensions")
DEVICE_PACKAGES = (*RESULT_PACKAGES, "field")  # those of a run with real devices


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
