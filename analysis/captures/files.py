"""Find capture files, and group those that are analysed together."""

import re
from collections.abc import Sequence
from typing import NamedTuple

from roamcast.analysis.captures.airtime import DefaultRates
from roamcast.analysis.io.filesystem import AnyPath
from roamcast.analysis.io.run import Run
from roamcast.analysis.io.wire import wire_beside, wire_of
from roamcast.node.schema.description import Wire

# The pieces of a rotated capture are numbered by tcpdump (3.pcap1), logrotate (3.pcap.1), or dumpcap and editcap
# (3_00001_20260101120000.pcap).
CAPTURE_FILE = re.compile(
    r"(?P<name>[^.].*?)(?P<air>\.air)?(?P<piece>_\d{5,}_\d{14})?\.(pcap|pcapng|cap)(?P<number>\.?\d+)?(\.gz)?",
    re.IGNORECASE,
)
HOST_NAME = "0|[1-9][0-9]{0,9}"  # a capture with any other name is a sniffer's
ETHERNET_WORLDS = ("sim", "netns")  # the medium writes their captures, which have no radio headers
# A capture is typically this many times as large as its gzipped file.
GZIP_RATIO = 4
_COMPRESSED = re.compile(r"[^.].*\.(pcap|pcapng|cap)(\.?\d+)?\.(xz|zst|lz4|bz2|zip)", re.IGNORECASE)


class Capture(NamedTuple):
    """A capture file, with its name in the tables. The files of a rotated capture share their name."""

    name: str
    path: AnyPath

    @property
    def host(self) -> int | None:
        """The capturing host, or None for a sniffer."""
        return int(self.name) if re.fullmatch(HOST_NAME, self.name) else None

    @property
    def piece(self) -> str:
        """The part of the file's name that numbers the files of a rotated capture, or ""."""
        match = CAPTURE_FILE.fullmatch(self.path.name)
        return (match["piece"] or "") + (match["number"] or "") if match else ""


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

    @classmethod
    def with_signals(cls, run: Run) -> CaptureSet:
        """Return the captures in a run directory, or none if its world writes no radio headers."""
        return cls("", [], run) if run.world in ETHERNET_WORLDS else cls.of_run(run)

    @property
    def hosts(self) -> set[int]:
        """The hosts that have a capture."""
        return {capture.host for capture in self.captures if capture.host is not None}

    @property
    def wired_hosts(self) -> set[int]:
        """The hosts on cables: in `mininet`, those without the air capture that others have."""
        on_air = {capture.host for capture in self.captures if ".air" in capture.path.name}
        return self.hosts - on_air if on_air and self.run and self.run.world == "mininet" else set()

    @property
    def size(self) -> int:
        """The bytes in all files, with an estimate for gzipped ones. Raises OSError."""
        return sum(path.stat().st_size * (GZIP_RATIO if path.suffix == ".gz" else 1) for _, path in self.captures)

    @property
    def is_truncated(self) -> bool:
        """Whether a capture reached the scenario's size limit."""
        return bool(self.run and self.run.manifest.get("captures_cut"))

    @property
    def wire(self) -> Wire | None:
        """The wire format of the run, or of the first file that lies in a run. Raises AnalysisError and OSError."""
        if self.run is not None:
            return wire_of(self.run)
        by_folder = {str(path.parent): path for _, path in self.captures}
        return next(filter(None, map(wire_beside, by_folder.values())), None)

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
    """Return a file name without its capture extensions: "3" for 3.air.pcap.gz, and for 3.pcap1."""
    match = CAPTURE_FILE.fullmatch(file_name)
    return match["name"] if match else file_name


def list_captures(folder: AnyPath) -> tuple[list[Capture], list[str]]:
    """Return the capture files in a folder, and the names of skipped ones: second copies and unsupported extensions.

    N.air.pcap silently replaces N.pcap, which holds the same data frames.
    """
    names = sorted(path.name for path in folder.iterdir()) if folder.is_dir() else []
    matches = [match for match in map(CAPTURE_FILE.fullmatch, names) if match]
    on_air = {match["name"] for match in matches if match["air"]}
    # editcap numbers all its pieces, and leaves the whole file beside them.
    split = {(match["name"], match["air"]) for match in matches if match["piece"]}
    captures: dict[tuple[str, str], Capture] = {}
    skipped = list(filter(_COMPRESSED.fullmatch, names))
    for match in matches:
        if match["air"] or match["name"] not in on_air:
            capture = Capture(match["name"], folder / match.string)
            is_original = not capture.piece and (match["name"], match["air"]) in split
            if is_original or captures.setdefault((capture.name, capture.piece), capture) is not capture:
                skipped.append(match.string)
    return list(captures.values()), sorted(skipped)
