"""The launcher's first-time set-up. It runs before any dependency is installed, on the standard library alone."""

import sys

from roamcast.errors import RoamcastError


class SetupError(RoamcastError):
    """A step of the set-up failed. The message gives the reason and a hint, in one sentence."""


def log(message: str) -> None:
    """Print a line about the set-up to standard error."""
    print(f"roamcast: {message}", file=sys.stderr, flush=True)
