"""The choice and order of the test files that run against a mutant. Paths are relative to the checkout."""

import re
from collections.abc import Iterable
from pathlib import Path


def select_tests(module: Path, extra: Iterable[Path] = ()) -> list[Path]:
    """Return the test files for a source file, with the most specific first and the `extra` files and folders last."""
    folder = "tests" / module.parent
    name = re.escape(".".join(module.with_suffix("").parts))
    importers = [
        file
        for file in Path("tests", module.parts[0]).rglob("test_*.py")
        if re.search(rf"\broamcast\.{name}\b", file.read_text())
    ]
    groups = [
        folder.glob(f"test_{module.stem}*.py"),
        folder.glob("test_*_rules.py"),  # quick tests of single rules, which end most mutants early
        [file for file in importers if file.parent == folder],
        folder.glob("test_*.py"),
        importers,
        *(path.rglob("test_*.py") if path.is_dir() else [path] for path in extra),
    ]
    return list(dict.fromkeys(file for group in groups for file in sorted(group, key=_order)))


def _order(file: Path) -> tuple[bool, Path]:
    """Sort the tests of single rules first, because they take milliseconds."""
    return not file.stem.endswith("_rules"), file
