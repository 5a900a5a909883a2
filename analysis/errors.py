"""The error that the analysis reports to its user."""

import errno
from collections.abc import Iterator
from contextlib import contextmanager

from roamcast.errors import RoamcastError


class AnalysisError(RoamcastError):
    """A one-line message that says what is wrong, where, and how to fix it."""


@contextmanager
def file_errors(location: object) -> Iterator[None]:
    """Raise an OSError as an AnalysisError that names its file, or else `location`."""
    try:
        yield
    except OSError as error:
        if error.errno == errno.ENOSPC:
            raise AnalysisError(f"{location}: the disk is full; make room and analyse the run again") from None
        raise AnalysisError(f"{error.filename or location}: {error.strerror or error}") from None
