"""Draw how the tables join, from their schemas. Each table is a row, and each kind of key is a vertical line."""

import html
import re
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from roamcast.analysis.io.schema import RUN_TABLES, TABLES


class Key(NamedTuple):
    """A kind of value by which tables join."""

    title: str
    x: int  # px
    color: str
    columns: Sequence[str]  # the names under which tables have it


class Row(NamedTuple):
    name: str
    content: str
    columns: Sequence[str]


_HOST_COLUMNS = (
    "node source near far i j tail head departed old_parent device broker old_broker new_broker receiver sender"
)
KEYS = (
    Key("run", 365, "#1f2937", ["run_id"]),
    Key("host", 528, "#0072b2", _HOST_COLUMNS.split()),
    Key("event", 706, "#b45309", ["event", "after"]),
    Key("tree link", 822, "#047857", ["link", "new_link"]),
)
# These are lengths in px.
WIDTH = 896
TOP = 46
ROW_HEIGHT = 38
CHARACTER_WIDTH = 7.3
# A longer description of a table would reach the first line.
MAX_CONTENT = 53


def draw() -> str:
    """Return the diagram as SVG."""
    rows = list(_rows())
    height = TOP + len(rows) * ROW_HEIGHT + 8
    parts = [
        f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {WIDTH} {height}" width="{WIDTH}" height="{height}" '
        'font-family="sans-serif" font-size="12">',
        "<title>How the tables join</title>",
        f'<rect width="{WIDTH}" height="{height}" fill="white"/>',
    ]
    for index, row in enumerate(rows):
        parts += _band(row, TOP + index * ROW_HEIGHT)
    for key in KEYS:
        parts += _line(key, rows)
    return "\n".join([*parts, "</svg>", ""])


def _rows() -> Iterator[Row]:
    for name, table in TABLES.items():
        content = re.split(r"[.,:;] ", table.description)[0].replace("`", "")
        if len(content) > MAX_CONTENT:
            content = content[:MAX_CONTENT].rpartition(" ")[0] + " …"
        yield Row(name, content, ["run_id", *(column.name for column in table.columns)])
    yield Row("frames", "one row per captured packet", ["run_id", "sender"])
    yield Row("records/KIND", "one row per record; some kinds have event or link", ["run_id", "node", "event", "link"])


def _band(row: Row, top: int) -> Iterator[str]:
    fill = "#fef3c7" if row.name in RUN_TABLES else "#f3f4f6"
    yield f'<rect x="6" y="{top}" width="{WIDTH - 12}" height="{ROW_HEIGHT - 3}" rx="4" fill="{fill}"/>'
    yield f'<text x="14" y="{top + 15}" font-family="monospace" font-size="13" font-weight="bold">{row.name}</text>'
    yield f'<text x="14" y="{top + 29}" font-size="11" fill="#4b5563">{html.escape(row.content)}</text>'


def _line(key: Key, rows: Sequence[Row]) -> Iterator[str]:
    """Yield a key's line, with a box in each table that has the key."""
    labels = {}  # by y
    for index, row in enumerate(rows):
        if names := [name for name in row.columns if name in key.columns]:
            labels[TOP + index * ROW_HEIGHT + ROW_HEIGHT // 2 - 1] = ", ".join(names)
    yield (
        f'<text x="{key.x}" y="26" text-anchor="middle" font-size="14" font-weight="bold" fill="{key.color}">'
        f"{key.title}</text>"
    )
    yield f'<path d="M{key.x} 34V{max(labels)}" stroke="{key.color}" stroke-width="2"/>'
    for y, label in labels.items():
        width = round(len(label) * CHARACTER_WIDTH) + 14
        yield (
            f'<rect x="{key.x - width / 2:g}" y="{y - 10}" width="{width}" height="20" rx="10" fill="white" '
            f'stroke="{key.color}" stroke-width="1.5"/>'
        )
        yield (
            f'<text x="{key.x}" y="{y + 4}" text-anchor="middle" font-family="monospace" fill="{key.color}">'
            f"{label}</text>"
        )
