"""BonnMotion's .movements files: docs/reference/formats/simulators.md."""

import re

from roamcast.mobility.io.base import Capabilities, Format, Head, Match
from roamcast.mobility.io.bonnmotion import reader, writer
from roamcast.mobility.io.textfile import side_file_path

_MAX_TABLE_WIDTH = 12  # columns; a longer line of numbers is a path


def _recognize(head: Head) -> Match:
    rows = head.numbers
    widths = set(map(len, rows))
    if widths == {1}:  # DisasterArea's `t x y status`
        return Match.SURE if len(rows) >= 8 and all(row[0] in (0, 1, 2) for row in rows[3::4]) else Match.MAYBE
    complete = rows[:-1] if head.cut else rows
    if not rows or not any(
        all(len(row) % width == 0 for row in complete) and all(row[::width] == sorted(row[::width]) for row in complete)
        for width in (3, 4)
    ):
        return Match.NO
    paths = max(widths) > _MAX_TABLE_WIDTH and (len(widths) > 1 or len({row[0] for row in rows}) == 1)
    return Match.SURE if paths or re.match(r"#[23]D\n", head.text) else Match.MAYBE


FORMAT = Format(
    name="bonnmotion",
    title="a BonnMotion file",
    endings=(".movements",),
    recognize=_recognize,
    read=reader.read,
    write=writer.write,
    capabilities=Capabilities(
        heights=True,
        absences="any",
        commented_3d=True,
        jumps=True,
        after_end=True,
        absences_caveat="absences are written in DisasterArea's dialect, which is not for programs that expect a line "
        "per host",
    ),
    options=("absent",),
    side_files=lambda path: [side_file_path(path, ".params", ".movements")],
)
