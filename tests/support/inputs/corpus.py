"""Access to the optional corpus of other projects' files (see tests/data/README.md)."""

import os
from pathlib import Path

import pytest


def path(name: str) -> Path:
    """Return the path of a corpus file, such as "maps/village.osm.gz". Call it inside a test or fixture.

    Skips the test if ROAMCAST_TEST_CORPUS_DIR is not set, and fails it if the corpus lacks the file.
    """
    folder = os.environ.get("ROAMCAST_TEST_CORPUS_DIR")
    if not folder:
        pytest.skip("needs other projects' files: set ROAMCAST_TEST_CORPUS_DIR (see tests/data/README.md)")
    file = Path(folder, name)
    if not file.exists():
        pytest.fail(f"ROAMCAST_TEST_CORPUS_DIR is set, but {file} does not exist")
    return file
