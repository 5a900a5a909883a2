"""ns-2's `setdest` files, and the subset that CORE plays: docs/reference/formats/simulators.md."""

import re
from dataclasses import replace
from functools import partial

from roamcast.mobility.io.base import Capabilities, Format, Head, Match
from roamcast.mobility.io.ns2 import reader, writer
from roamcast.mobility.io.textfile import side_file_path

_COMMAND = re.compile(r'(?m)^[ \t]*\$\w+(?:(?:\(\S{1,64}\))?\s+set\s+[XYZ]_\s|\s+at\s+\S+\s+["{])')
_CORE = re.compile(r"(?m)^# *nodes: *\d+, *max time:")


def _recognize(head: Head, core: bool) -> Match:
    if head.tags or not _COMMAND.search(head.text) or re.search(r"(?m)^node n\d+ \{", head.text):
        return Match.NO  # CORE's .xml and .imn files may embed a script
    return Match.SURE if bool(_CORE.search(head.text)) == core else Match.MAYBE


FORMAT = Format(
    name="ns2",
    title="an ns-2 file",
    endings=(".ns_movements", ".ns2", ".tcl", ".setdest"),
    recognize=partial(_recognize, core=False),
    read=reader.read,
    write=writer.write,
    capabilities=Capabilities(
        names=r"0|[1-9][0-9]{0,63}",
        heights=True,
        absences="any",
        jumps=True,
        after_end=True,
        heights_caveat="heights are a fourth number of setdest, and ns-3 skips such lines; for it, use dimensions = 2",
        negative_caveat="some x or y are below 0, and ns-2 refuses such a destination; ns-3 does not",
        absences_caveat="absences are in an activity file next to the script; without it, hosts exist throughout",
    ),
    options=("zero_speed", "unplaced"),
    side_files=lambda path: [side_file_path(path, ".ns_params", ".ns_movements"), reader.activity_file(path)],
)
SCEN = replace(
    FORMAT,
    name="scen",
    title="CORE's mobility script",
    endings=(".scen",),
    recognize=partial(_recognize, core=True),
    write=writer.write_scen,
    capabilities=Capabilities(
        names=r"[1-9][0-9]{0,63}",
        first_id=1,
        before_zero=False,
        negative_caveat="some x or y are below 0, but CORE stops a host at 0",
    ),
)
