"""The measured durations of the tests outside the default tier: the mean seconds per case of each test function."""

from __future__ import annotations

import csv
from pathlib import Path

FILE = Path(__file__).with_name("durations.csv")
# Seconds assumed for all cases of a function together, until the function has been measured.
UNMEASURED = {"extended": 10.0, "slow": 400.0, "wifi": 300.0}

Durations = dict[tuple[str, str], float]  # by function and tier


def function_of(nodeid: str) -> str:
    """Return a test's id without its parameters."""
    return nodeid.partition("[")[0]


def read() -> Durations:
    """Return the stored durations."""
    with FILE.open(newline="") as file:
        return {(row["function"], row["tier"]): float(row["seconds"]) for row in csv.DictReader(file)}


def update(measured: Durations) -> None:
    """Store new durations, and drop those of the functions that no longer exist."""
    durations = read() | measured
    with FILE.open("w", newline="") as file:
        writer = csv.writer(file, lineterminator="\n")
        writer.writerow(["function", "tier", "seconds"])
        for (function, tier), seconds in sorted(durations.items()):
            path, *_, name = function.split("::")
            if Path(path).exists() and f"def {name}(" in Path(path).read_text():
                writer.writerow([function, tier, f"{seconds:.2f}"])
