"""The color, marker and dashes of each line in a figure. A protocol keeps its color in all figures and reports."""

import zlib
from collections import Counter
from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING, Any, NamedTuple

if TYPE_CHECKING:
    from roamcast.analysis.io.catalog import RunSummary

BLACK = "#000000"
# For lines that differ in something other than the protocol.
COLORS = (BLACK, "#0072B2", "#D55E00", "#009E73", "#7F3C8D", "#56B4E9", "#8C6D00", "#CC79A7")
DASHES = ("-", "--", "-.", ":", (0, (5, 1, 1, 1, 1, 1)), (0, (8, 2)), (0, (3, 1)), (0, (1, 1)))
MARKERS = "os^Dv<>P"


class LineStyle(NamedTuple):
    """Keyword arguments for Matplotlib."""

    color: str
    marker: str
    linestyle: Any


PALETTE = tuple(map(LineStyle, COLORS, MARKERS, DASHES))
# By middleware.system, by node.strategy, or for subscription forwarding by node.reconcile.
PROTOCOLS = {
    "adaptive": LineStyle(BLACK, "o", DASHES[0]),
    "strawman": LineStyle("#6b7280", "x", DASHES[0]),
    "timed": LineStyle("#d97706", "s", DASHES[1]),
    "notified": LineStyle("#b91c1c", "D", DASHES[2]),
    "informed": LineStyle("#1d4ed8", "o", DASHES[3]),
    "path": LineStyle("#047857", "^", DASHES[4]),
    "flood": LineStyle("#7c3aed", "v", DASHES[5]),
    "counter_flood": LineStyle("#cc79a7", "<", DASHES[6]),
    "mpl": LineStyle("#0891b2", ">", DASHES[2]),
    "shortest_path": LineStyle("#9a3412", "8", DASHES[5]),
    "structureless": LineStyle("#56b4e9", "P", DASHES[7]),
    "semi_probabilistic": LineStyle("#65a30d", "X", DASHES[4]),
    "aodv": LineStyle("#e11d48", "d", DASHES[3]),
    "olsr": LineStyle("#a16207", "p", DASHES[2]),
    "dsdv": LineStyle("#7c3aed", "v", DASHES[4]),
    "dsr": LineStyle("#be185d", "*", DASHES[5]),
    "gpsr": LineStyle("#475569", "H", DASHES[7]),
    "odmrp": LineStyle("#0f766e", "h", DASHES[6]),
}
# For the other protocols, and for further variants of one.
_SPARE = tuple(map(LineStyle, ("#4d7c0f", "#8c6d00", "#b5b500", "#7c2d12", "#818cf8", "#14b8a6"), "p*hd+H", DASHES[2:]))
type RunStyles = Mapping[str, LineStyle]  # by run_id


def protocol_style(name: str, taken: Sequence[LineStyle] = ()) -> LineStyle:
    """Return the style of a protocol, or a spare one if that style is taken."""
    start = zlib.crc32(name.encode()) % len(_SPARE)
    choices = [PROTOCOLS.get(name, _SPARE[start]), *_SPARE[start:], *_SPARE[:start], *PALETTE]
    return next((style for style in choices if style not in taken), choices[0])


def of_runs(runs: Sequence[RunSummary]) -> RunStyles:
    """Return a style for each run. Of several variants of a protocol, the first gets the protocol's own style."""
    variants: dict[object, LineStyle] = {}
    styles = {}
    for run in runs:
        protocol = _protocol(run)
        choices = {item for item in run.keys.items() if item[0].startswith("node.") and isinstance(item[1], str)}
        variant = protocol, run.value("label") if run.has_label else frozenset(choices)
        if variant not in variants:
            variants[variant] = protocol_style(protocol, list(variants.values()))
        styles[run.run_id] = variants[variant]
    return styles


def shared_style(runs: Sequence[RunSummary], styles: RunStyles) -> LineStyle | None:
    """Return the style that all these runs have, or None."""
    first, *others = {styles[run.run_id] for run in runs}
    return None if others else first


def distinguish(lines: Mapping[str, LineStyle | None]) -> dict[str, LineStyle]:
    """Return a style for each line of a figure, given its `shared_style`.

    Lines of one protocol differ in marker and dashes. A figure that is mostly about one protocol uses PALETTE.
    """
    known = {label: style for label, style in lines.items() if style is not None}
    protocols = len(set(known.values()))
    if protocols == len(lines):
        return known
    most_lines = max(Counter(known.values()).values(), default=0)  # of one protocol
    if 2 * most_lines > len(lines) + 1 or protocols == 1 or len(known) < len(lines):
        return {label: PALETTE[index % len(PALETTE)] for index, label in enumerate(lines)}
    earlier: Counter[LineStyle] = Counter()
    styles = {}
    for label, style in known.items():
        styles[label] = PALETTE[earlier[style] % len(PALETTE)]._replace(color=style.color)
        earlier[style] += 1
    return styles


def _protocol(run: RunSummary) -> str:
    names = map(run.value, ("middleware.system", "node.strategy", "node.reconcile"))
    return next((str(name) for name in names if name not in (None, "subscription")), "timed")
