"""Static topologies as JSON graphs: NetJSON's NetworkGraph, and node-link JSON (docs/reference/formats/contacts.md).

A graph becomes a contact trace of duration 0 whose contacts never end, so it fits a run of any duration. A mesh map
with link qualities becomes a link table.
"""

import math
import re
import reprlib
from pathlib import Path
from typing import Any

import numpy as np

from roamcast.mobility.contacts import CONTACT
from roamcast.mobility.io.base import Capabilities, Format, Head, Match, Source
from roamcast.mobility.io.contacts.mesh_metrics import delivery_ratios
from roamcast.mobility.io.jsonfile import read_json
from roamcast.mobility.io.link_rows import LinkRows
from roamcast.mobility.io.samples import sort_numerically
from roamcast.mobility.io.textfile import TraceError
from roamcast.mobility.movement import Movement

_ID_KEYS = ("id", "node_id", "name")  # in order of precedence
# Mesh maps give links these types if they are tunnels or cables. Meshviewer calls a cable "other".
_WIRED_TYPES = ("vpn", "tunnel", "fastd", "l2tp", "wireguard", "other", "cable", "wired", "ethernet", "fiber")


def _recognize(head: Head) -> Match:
    is_object = head.text.lstrip().startswith("{")
    has_lists = re.search(r'"(nodes|links|edges)"\s*:\s*\[', head.text)
    is_geojson = re.search(r'"type"\s*:\s*"Feature(Collection)?"', head.text)
    return Match.SURE if is_object and has_lists and not is_geojson else Match.NO


def _read(source: Source) -> Movement:
    path = source.path
    graph = read_json(source.path)
    match graph:
        case {"type": "NetworkCollection", "collection": [only]}:
            graph = only
    match graph:
        case {"links": list(links)} | {"edges": list(links)} if isinstance(nodes := graph.get("nodes", []), list):
            listed = _node_names(path, nodes)
        case _:
            raise TraceError(path, None, 'found no single graph; expected lists of "nodes" and "links" or "edges"')
    pairs = _endpoints(path, links, listed)
    names = sort_numerically(list(dict.fromkeys([*listed, *(name for pair in pairs for name in pair)])))
    if not names:
        raise TraceError(path, None, "found a graph without nodes; expected at least one")
    source.count("repeated node ids merged", len(listed) - len(set(listed)))
    source.count("unlisted nodes added", len(names) - len(set(listed)) if listed else 0)
    offline = {name for name, node in zip(listed, nodes, strict=True) if _is_offline(node)}
    source.count("offline nodes left out", len(offline))
    if not (names := [name for name in names if name not in offline]):
        raise TraceError(path, None, "found only offline nodes; expected at least one that is online")
    source.count("links that are down left out", sum(map(_is_offline, links)))
    online = [index for index, pair in enumerate(pairs) if offline.isdisjoint(pair) and not _is_offline(links[index])]
    radio_pairs = {index: pairs[index] for index in online if not _is_wired(links[index])}
    if wired := len(online) - len(radio_pairs):
        message = f"{wired:,} of the {len(online):,} links are tunnels or cables, and are left out"
        source.warn("wired-links", message, 'to emulate them as radio links, change their "type" to "wifi"')
    if (ratios := delivery_ratios(source, graph, links, radio_pairs)) is not None:
        rows = LinkRows(source)
        for name in names:
            rows.declare(0, name)
        for (sender, receiver), ratio in ratios.items():
            rows.add(0, 0.0, sender, receiver, ratio)
        return rows.movement()
    ids = {name: host for host, name in enumerate(names)}
    contacts = [(ids[a], ids[b], 0.0, math.inf) for a, b in radio_pairs.values() if a != b]
    source.count("self-loops skipped", len(radio_pairs) - len(contacts))
    return Movement.of_contacts(names, np.array(contacts, dtype=CONTACT), 0.0)


def _is_offline(item: Any) -> bool:
    """Return whether a map only remembers a node or link, as Meshviewer's two formats and OpenWISP's NetJSON say."""
    match item:
        case {"is_online": False} | {"flags": {"online": False}} | {"properties": {"status": "down"}}:
            return True
    return False


def _is_wired(link: Any) -> bool:
    match link:
        case {"type": str(kind)} | {"properties": {"type": str(kind)}}:
            return kind.lower() in _WIRED_TYPES
        case {"vpn": True}:
            return True
    return False


def _node_names(path: Path, nodes: list[Any]) -> list[str]:
    """Return the name of each node. A node without an identifier is named by its index."""
    names = []
    for index, node in enumerate(nodes):
        is_anonymous = isinstance(node, dict) and node.keys().isdisjoint(_ID_KEYS)
        names.append(_name(path, f"nodes[{index}]", index if is_anonymous else node))
    return names


def _endpoints(path: Path, links: list[Any], names: list[str]) -> list[tuple[str, str]]:
    """Return the names of the two nodes of each link."""
    ends: list[Any] = []
    for index, link in enumerate(links):
        match link:
            case {"source": a, "target": b} | {"from": a, "to": b} | [a, b]:
                ends += a, b
            case _:
                problem = f'found {reprlib.repr(link)}; expected a "source" and a "target"'
                raise TraceError(path, None, f"links[{index}]: {problem}")
    resolved = [_name(path, f"links[{k // 2}]", end) for k, end in enumerate(ends)]
    if not set(resolved) <= set(names) and all(type(end) is int and 0 <= end < len(names) for end in ends):
        resolved = [names[end] for end in ends]  # d3 and NetworkX 1 refer to nodes by index
    return list(zip(resolved[::2], resolved[1::2], strict=True))


def _name(path: Path, key: str, node: Any) -> str:
    """Return the name for a node or its identifier. NetworkX writes the tuple (0, 1) as a list, which becomes "0_1"."""
    identifier = next((node[name] for name in _ID_KEYS if name in node), None) if isinstance(node, dict) else node
    parts = identifier if isinstance(identifier, list) else [identifier]
    if not parts or not all(type(part) in (int, str) and part != "" for part in parts):
        raise TraceError(path, None, f"{key}: found the id {reprlib.repr(identifier)}; expected a string or an integer")
    return "_".join(map(str, parts))


GRAPH = Format(
    name="graph",
    title="a network graph (NetJSON or node-link JSON)",
    endings=(".json", ".netjson"),
    recognize=_recognize,
    read=_read,
    capabilities=Capabilities(motion="contacts"),
)
