"""The formats in which users store data, each with the version that this code writes."""

from typing import NamedTuple

from roamcast.errors import RoamcastError


class NewerFormatError(RoamcastError):
    """The data was written by a later Roamcast. It has been left untouched."""


class Format(NamedTuple):
    """A stored format. Data that names no version has version 0."""

    name: str  # as a message calls it, such as "a node's log"
    version: int

    def refuse_newer(self, found: int, path: object) -> None:
        """Raise NewerFormatError if the version `found` in `path` is later than this code's."""
        if found > self.version:
            raise NewerFormatError(
                f"{path}: found version {found} of the format of {self.name}, but this Roamcast reads up to version "
                f"{self.version}; upgrade Roamcast to open it"
            )
