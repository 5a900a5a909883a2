"""The interface between a trace format and the rest of the package."""

import re
from collections import Counter
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from enum import Enum
from functools import cached_property
from pathlib import Path
from typing import Literal

from roamcast.diagnostics import Diagnostic
from roamcast.mobility.io.options import Options
from roamcast.mobility.io.textfile import TraceError, Truncated, encoding_of, open_bytes
from roamcast.mobility.io.values import is_number
from roamcast.mobility.movement import Movement

HEAD_BYTES = 1 << 16
HEAD_LINES = 40
type Files = Mapping[Path, str | bytes]


class Match(Enum):
    """Whether a file has a format. MAYBE is for tables that could mean something else: the name or the user decides."""

    NO = 0
    MAYBE = 1
    SURE = 2


class Head:
    """The first 64 KiB of a file, unpacked, for recognizing its format. Raises TraceError."""

    def __init__(self, path: Path) -> None:
        self.path = path
        with open_bytes(path) as stream:
            self.data = stream.read(HEAD_BYTES)
        self.cut = len(self.data) == HEAD_BYTES  # the last line may be incomplete
        self.text = re.sub(r"\r\n?", "\n", self.data.decode(encoding_of(self.data), errors="replace"))

    @cached_property
    def lines(self) -> list[str]:
        """The first 40 stripped lines that are neither blank nor `#` comments."""
        text = self.text.rstrip("+-.eE") if self.cut else self.text  # half a number is still a number
        return [line for line in map(str.strip, text.split("\n")) if line and line[0] != "#"][:HEAD_LINES]

    @cached_property
    def numbers(self) -> list[list[float]]:
        """`lines` as rows of numbers; empty unless all their words are numbers."""
        rows = []
        for line in self.lines:
            words = line.split()
            if not all(map(is_number, words)):
                return []
            rows.append([float(word) for word in words])
        return rows

    @cached_property
    def tags(self) -> list[str]:
        """The start tags of an XML file in order, without prefixes; empty for other files."""
        text = re.sub(r"(?s)<!--.*?(?:-->|\Z)", "", self.text).lstrip()
        return re.findall(r"<(?:[\w.-]+:)?(\w[\w.-]*)", text) if text.startswith("<") else []


@dataclass(frozen=True)
class Source:
    """A reader's input, and the collector of its summary and warnings.

    `files` is (path,), or the files of the format in the folder `path`.
    """

    path: Path
    files: tuple[Path, ...]
    options: Options
    unplaced: list[str] = field(default_factory=list)  # hosts without a starting position
    counts: Counter[str] = field(default_factory=Counter)
    warnings: list[Diagnostic] = field(default_factory=list)
    assumed_units: dict[str, str] = field(default_factory=dict)  # by the option that would state it, such as time_unit
    is_lenient: bool = False  # see `read_stored`

    def doubt(self, error: TraceError) -> None:
        """Refuse a table that has two meanings, unless this source is lenient."""
        if not self.is_lenient:
            raise error

    def read_stored[Content](self, read: Callable[[Source], Content]) -> Content:
        """Read a run's copy of a table. If today's rules refuse it, use only the columns that 0.5.0 knew."""
        try:
            return read(self)
        except TraceError:
            return read(Source(self.path, self.files, self.options, is_lenient=True))

    def assume(self, phrase: str) -> None:
        """Add a phrase to the summary of the trace, such as "heights ignored"."""
        self.counts.setdefault(phrase, 0)

    def count(self, phrase: str, records: int = 1) -> None:
        """Count cleaned or skipped records for the summary, which shows "duplicate times dropped (3)"."""
        if records:
            self.counts[phrase] += int(records)

    def phrases(self) -> list[str]:
        """Return what was assumed or skipped, for the summary."""
        return [f"{phrase} ({count:,})" if count else phrase for phrase, count in self.counts.items()]

    def warn(self, code: str, message: str, hint: str = "") -> None:
        """Add a warning with one of `diagnostics.TRACE_CODES`. Only the first of each code is kept."""
        if all(warning.code != code for warning in self.warnings):
            self.warnings.append(Diagnostic(code, self.path.name, message, hint))

    def guess(self, reading: str, hint: str) -> None:
        """Warn of a reading that moves a time, a position or a host. `hint` says how to settle it."""
        warning = Diagnostic("guessed-reading", self.path.name, reading, hint)
        if warning not in self.warnings:
            self.warnings.append(warning)

    def accept_truncation(self, error: Truncated) -> None:
        """Report a file that breaks off, as after a flat battery or an interrupted simulation."""
        self.count("truncated files read in part")
        if not self.options.truncated:
            message = f"{error.path.name} is truncated in line {error.line}, so only the records before it are used"
            self.warn("incomplete-trace", message, 'give the complete file, or use truncated = "keep"')


@dataclass(frozen=True)
class Target:
    """A writer's destination. `step` (s) is the sampling interval, for formats that need one."""

    path: Path
    step: float


@dataclass(frozen=True, kw_only=True)
class Capabilities:
    """The features that a format can store. `conversion.fit` removes the others, and reports each loss."""

    # samples: at a fixed step, joined by lines; steps: likewise, but each position holds until the next
    motion: Literal["waypoints", "samples", "steps", "static", "contacts"] = "waypoints"
    names: str | None = None  # a pattern; unless all names match, hosts are numbered from `first_id`
    first_id: int = 0
    file_per_host: bool = False  # names and their order come from the names of the files
    idle: bool = True  # the time before the first host comes and after the last one leaves
    heights: bool = False
    absences: Literal["none", "ends", "any"] = "none"  # ends: a host may come late and leave early, but not return
    commented_3d: bool = False  # absences in 3D are written as comments
    heights_caveat: str = ""  # a sentence, if other programs that read the format do not understand ours
    absences_caveat: str = ""  # likewise
    negative_caveat: str = ""  # likewise, for x or y below 0
    after_end: bool = False  # waypoints after the duration
    before_zero: bool = True  # negative times
    jumps: bool = False  # two positions at one time
    duration: bool = True
    host_list: bool = True  # otherwise hosts appear only in their contacts
    degrees: Literal["never", "if known", "always"] = "never"  # written as latitude and longitude
    rounding: float = 0.0  # m: the largest error that the written digits cause, if above a micrometer


@dataclass(frozen=True, kw_only=True)
class Format:
    """A trace format with its reader and its optional writer, which both raise TraceError.

    `read` raises `FormatMismatch` if the file may have another format. `write` returns the content of each file:
    `target.path` and its side files, or files in the folder `target.path`.
    """

    name: str  # in scenarios, and in docs/reference/formats/index.md
    title: str  # completes "looks like ..."
    endings: tuple[str, ...]  # lower case, without .gz or .xz
    recognize: Callable[[Head], Match]
    read: Callable[[Source], Movement]
    is_header: Callable[[Sequence[str]], bool] | None = None  # of a table: whether the option `columns` fits it
    write: Callable[[Movement, Target], Files] | None = None
    capabilities: Capabilities = field(default_factory=Capabilities)
    options: tuple[str, ...] = ()  # besides those of `takes`; gaps are looked for only if "gaps" is among them
    lists_present: bool = False  # each timestep lists all hosts that exist
    folder: bool = False  # a trace may be a folder with a file per host, or with the parts of a table
    is_general: bool = False  # it yields to the format of a particular tool that also fits a file
    side_files: Callable[[Path], Iterable[Path | None]] | None = None  # files that `read` looks for next to a trace

    def takes(self, option: str) -> bool:
        """Return whether a reader option applies to this format."""
        spatial = () if self.capabilities.motion == "contacts" else ("dimensions", "origin", "teleports", "max_speed")
        return option in ("time_zero", *spatial, *self.options)
