"""The delivery ratios that the links of a mesh map state or imply (docs/reference/formats/links.md)."""

import math
import reprlib
from collections.abc import Mapping, Sequence
from typing import Any

from roamcast.mobility.io.base import Source
from roamcast.mobility.io.textfile import TraceError

# The keys of the ratio from source to target, and of the ratio back. OLSR's link quality is that of received packets.
_RATIO_KEYS = (
    ("source_tq", "target_tq"),
    ("neighbor_link_quality", "link_quality"),
    ("nlq", "lq"),
    ("delivery_ratio", None),
    ("pdr", None),
)


def delivery_ratios(
    source: Source, graph: Mapping[str, Any], links: Sequence[Any], pairs: Mapping[int, tuple[str, str]]
) -> dict[tuple[str, str], float] | None:
    """Return the ratios by sender and receiver, or None for an undirected graph without any. Raises TraceError.

    `pairs` has the source and target of the links to use, by their index. Of parallel links, the best counts.
    """
    metric = str(graph.get("metric")).lower()
    is_directed = graph.get("directed") is True
    stated = {index: _ratios(source, index, links[index], metric) for index in pairs if isinstance(links[index], dict)}
    are_all_left_out = bool(links) and not pairs
    if not any(stated.values()) and not is_directed and not are_all_left_out:
        if any(isinstance(link, dict) and "cost" in link for link in links):
            source.assume("costs other than ETX and TQ ignored")
        return None
    source.count("links without a quality taken as lossless", [stated.get(index) for index in pairs].count(None))
    ratios: dict[tuple[str, str], float] = {}
    implied: dict[tuple[str, str], float] = {}  # for reverse directions, unless a link of their own says otherwise
    for index, (a, b) in pairs.items():
        forward, reverse = stated.get(index) or (1.0, None)
        ratios[a, b] = max(forward, ratios.get((a, b), 0.0))
        if reverse is not None:
            ratios[b, a] = max(reverse, ratios.get((b, a), 0.0))
        elif not is_directed:
            implied[b, a] = ratios[a, b]
    return implied | ratios


def _ratios(source: Source, index: int, link: dict[str, Any], metric: str) -> tuple[float, float | None] | None:
    """Return a link's ratio from source to target and, if it states one, the ratio back."""
    values = link | (link["properties"] if isinstance(link.get("properties"), dict) else {})

    def number(key: str, low: float, high: float, expected: str) -> float:
        value = values[key]
        if type(value) not in (int, float) or not low <= value <= high:
            raise TraceError(source.path, None, f"links[{index}]: found {key} = {reprlib.repr(value)}; {expected}")
        return float(value)

    for keys in _RATIO_KEYS:
        if values.get(keys[0]) is not None:
            given = [number(key, 0, 1, "expected 0 to 1") for key in keys if key and values.get(key) is not None]
            return given[0], given[1] if len(given) > 1 else None
    if values.get("tq") is not None:
        return _transmit_quality(number("tq", 0, 1e300, "expected 0 or more")), None
    if values.get("cost") is None:
        return None
    if metric.startswith("etx"):  # 1 / (forward ratio * reverse ratio): De Couto et al., MobiCom 2003
        source.assume("ETX split equally between both directions")
        return 1 / math.sqrt(number("cost", 1, 1e300, "expected an ETX of 1 or more")), None
    if metric == "tq":
        return _transmit_quality(number("cost", 0, 1e300, "expected 0 or more")), None
    return None


def _transmit_quality(value: float) -> float:
    """Return batman-adv's transmit quality from 0 to 1. Its maps give either that or the inverse."""
    return value if value <= 1 else 1 / value
