"""Keeps users' labels as they are in figures, where Matplotlib would hide them, typeset them or lack their glyphs."""

import re
import warnings
from collections.abc import Container, Iterable, Iterator
from contextlib import contextmanager
from typing import Any

from matplotlib.axes import Axes
from matplotlib.collections import Collection
from matplotlib.figure import Figure
from matplotlib.lines import Line2D
from matplotlib.patches import Patch

from roamcast.diagnostics import Diagnostic

MAX_LISTED = 12  # characters in the warning
_MISSING_GLYPH = re.compile(r"Glyph (\d+) .* missing from")


def legend_entries(panels: Iterable[Axes], names: Container[str] = ()) -> dict[str, Any]:
    """Return the artist for each label. A leading underscore hides a label, unless it is one of the user's `names`."""
    entries = {}
    for axes in panels:
        shapes = [child for child in axes.get_children() if isinstance(child, Line2D | Patch | Collection)]
        for artist in (*shapes, *axes.containers):
            label = str(artist.get_label() or "")
            if label and (label in names or not label.startswith("_")):
                entries[label] = artist
    return entries


def add_legend(parent: Axes | Figure, entries: dict[str, Any], **layout: Any) -> None:
    """Add a legend in which dollar signs begin no formula."""
    legend = parent.legend(list(entries.values()), list(entries), **layout)
    for text in legend.get_texts():
        text.set_parse_math(False)


@contextmanager
def missing_glyphs() -> Iterator[list[str]]:
    """Yield a list that collects the characters that the font lacks, in place of Matplotlib's warning for each."""
    missing: list[str] = []
    show = warnings.showwarning

    def collect(message: Warning | str, *details: Any, **options: Any) -> None:
        if glyph := _MISSING_GLYPH.match(str(message)):
            missing.append(chr(int(glyph[1])))
        else:
            show(message, *details, **options)

    with warnings.catch_warnings():
        warnings.filterwarnings("always", _MISSING_GLYPH.pattern)
        warnings.filterwarnings("ignore", "Matplotlib currently does not support .* natively")  # repeats the above
        warnings.showwarning = collect
        yield missing


def glyph_warning(missing: Iterable[str]) -> Diagnostic:
    """Return the warning for the characters from `missing_glyphs`."""
    characters = list(dict.fromkeys(missing))
    listed = " ".join(characters[:MAX_LISTED]) + (" ..." if len(characters) > MAX_LISTED else "")
    hint = "name a font that has them in a file `matplotlibrc`, as in `font.family: DejaVu Sans, Noto Sans CJK SC`"
    return Diagnostic("missing-glyphs", "", f"the figure has boxes in place of {listed}, which its font lacks", hint)
