"""The files of group keys, signing keys and rosters.

A comment names the version, so that `cat` still merges rosters, and a file that is written by hand needs none. Version
0 differs only by the lack of that comment.
"""

import re
from pathlib import Path

from roamcast.migrations.formats import Format

FORMAT = Format("key files", 1)
_LABEL = re.compile(rb"# Roamcast keys, format ([0-9]{1,9})")


def labelled(text: str) -> str:
    """Return the text of a file with the comment that names its version."""
    return text if _LABEL.search(text.encode()) else f"# Roamcast keys, format {FORMAT.version}\n{text}"


def refuse_newer(data: bytes, path: Path) -> None:
    """Raise NewerFormatError if any part of a file has a later version."""
    FORMAT.refuse_newer(max(map(int, _LABEL.findall(data)), default=0), path)
