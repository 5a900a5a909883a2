"""Find capture files, and group those that are analysed together."""

from __future__ import annotations

import re
from collections.abc import Sequence
from typing import TYPE_CHECKING, NamedTuple

from roamcast.analysis.captures.airtime import DefaultRates
from roamcast.analysis.io.filesystem import AnyPath

if TYPE_CHECKING:
    from roamcast.analysis.io.run import Run

CAPTURE_FILE = re.compile(r"([^.].*?)(\.air)?\.(pcap|pcapng|cap)(\.gz)?", re.IGNORECASE)
HOST_NAME = "0|[1-9][0-9]{0,9}"  # a capture with any other name is a sniffer's
ETHERNET_WORLDS = ("sim", "netns")  # the medium writes their captures, which have no radio headers
_ROTATED_OR_COMPRESSED = re.compile(
    r"[^.].*\.(pcap|pcapng|cap)(\.?\d+(\.gz)?|\d*\.(xz|zst|lz4|bz2|zip))", re.IGNORECASE
)


class Capture(NamedTuple):
    """A capture file, with its name in the tables."""

    name: str
    path: AnyPath

    @property
    def host(self) -> int | None:
        """The capturing host, or None for a sniffer."""
        return int(self.name) if re.fullmatch(HOST_NAME, self.name) else None


class CaptureSet(NamedTuple):
    """Captures of one network at one time: those of a run, or files given together."""

    run_id: str
    captures: Sequence[Capture]
    run: Run | None = None
    skipped: Sequence[str] = ()  # as from `list_captures`
    secrets: tuple[bytes, ...] = ()  # group keys, for encrypted datagrams

    @classmethod
    def of_run(cls, run: Run, run_id: str = "") -> CaptureSet:
        """Return the captures in a run directory."""
        captures, skipped = list_captures(run.path / "captures")
        return cls(run_id, captures, run, skipped)

    @property
    def hosts(self) -> set[int]:
        """The hosts that have a capture."""
        return {capture.host for capture in self.captures if capture.host is not None}

    @property
    def is_truncated(self) -> bool:
        """Whether a capture reached the scenario's size limit."""
        return bool(self.run and self.run.manifest.get("captures_cut"))

    @property
    def rates(self) -> DefaultRates:
        """The scenario's rates. A field run has them only as node settings."""
        default = DefaultRates()
        if self.run is None:
            return default
        settings = self.run.scenario.get("node", {}) | self.run.scenario.get("radio", {})
        rates = settings.get("base_rate", default.broadcast), settings.get("data_rate", default.unicast)
        uses_medium = self.run.world in (*ETHERNET_WORLDS, "hwsim")
        return DefaultRates(*rates, settings.get("standard", "802.11a") if uses_medium else None)


def capture_name(file_name: str) -> str:
    """Return a file name without its capture extensions: "3" for 3.air.pcap.gz."""
    match = CAPTURE_FILE.fullmatch(file_name)
    return match[1] if match else file_name


def list_captures(folder: AnyPath) -> tuple[list[Capture], list[str]]:
    """Return the captures in a folder, and the names of skipped ones: second copies and unsupported extensions.

    N.air.pcap silently replaces N.pcap, which holds the same data frames.
    """
    captures: dict[str, Capture] = {}
    skipped = []
    for file_name in sorted(path.name for path in folder.iterdir()) if folder.is_dir() else ():
        name = capture_name(file_name)
        if not CAPTURE_FILE.fullmatch(file_name):
            if _ROTATED_OR_COMPRESSED.fullmatch(file_name):
                skipped.append(file_name)
        elif name not in captures:
            captures[name] = Capture(name, folder / file_name)
        elif ".air." not in captures[name].path.name:
            skipped.append(file_name)
    return list(captures.values()), skipped
