"""The writers of the stored formats, and the fixture of each one's current version.

A module of `writers` has the `FORMAT`, a function `write(folder)` for a small sample, and `layout(folder)`, which
describes a sample without its values. A released fixture has its commit or its release in its name, after the version.
"""

import importlib
from pathlib import Path

from tests.support import stored

KINDS = sorted(path.stem for path in Path(__file__).with_name("writers").glob("*.py"))


def writer(kind):
    return importlib.import_module(f"tests.migrations.writers.{kind}")


def unreleased_archive(kind):
    """Return the path that the fixture of the current version has until its release."""
    return stored.STORED / kind / f"{writer(kind).FORMAT.version}{stored.SUFFIX}"


def released_archive(kind):
    """Return the fixture of the current version if that has been released, or else None."""
    version = writer(kind).FORMAT.version
    return next((stored.STORED / kind).glob(f"{version}-*{stored.SUFFIX}"), None)
