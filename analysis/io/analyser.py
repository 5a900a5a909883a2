"""Which code analysed a run. Results of other code are stale, and those of another release are kept when replaced."""

import sys

from roamcast.compiled import PACKAGE
from roamcast.migrations.tables import Marker
from roamcast.util.source_digest import source_digest

# The analysis, and what it uses to read a run.
SOURCES = (
    *("analysis", "mobility", "topologies", "node/schema"),
    *(str(PACKAGE / name) for name in ("migrations", "util", "diagnostics.py", "validity.py")),
)


def this_release() -> str:
    """Return Roamcast's version."""
    return str(sys.modules["roamcast"].__version__)  # an import of the package would count as one of its whole API


def signature() -> str:
    """Return the end of the `inputs` in the commit markers that this code writes."""
    return f"@{source_digest(SOURCES)}@{this_release()}"


def is_other_code(marker: Marker) -> bool:
    """Return whether a commit marker says that other code analysed its run."""
    return "inputs" in marker and not marker["inputs"].endswith(signature())


def release(marker: Marker) -> str:
    """Return the release that analysed a run. It is empty for 0.4.0 and earlier, which did not note it."""
    _, *signed = marker.get("inputs", "").split("@")
    return str(signed[-1]) if signed else ""


def is_this_release(marker: Marker) -> bool:
    """Return whether this release analysed a run, though perhaps with other code."""
    return release(marker) == this_release()


def is_edited(marker: Marker) -> bool:
    """Return whether this release analysed a run, and its code has changed since."""
    return is_this_release(marker) and is_other_code(marker)
