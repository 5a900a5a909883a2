"""Node positions in CORE's scenarios, as XML and as the older .imn: docs/formats/core.md."""

from __future__ import annotations

import math
import re
from collections.abc import Iterator
from dataclasses import replace
from itertools import pairwise
from pathlib import Path

from roamcast.mobility.io.base import Files, Format, Holds, Source, Target
from roamcast.mobility.io.samples import Samples
from roamcast.mobility.io.simulators.common import (
    FROM_1,
    SHOWN,
    all_lines,
    ignored,
    numbers,
    sure,
    unexpected,
)
from roamcast.mobility.io.textfile import MOST_NODES, TraceError
from roamcast.mobility.io.values import is_number, number, quoted
from roamcast.mobility.io.xmlfile import Element, Shape, elements
from roamcast.mobility.movement import Movement

_NETWORKS = ("wlan", "lanswitch", "hub", "rj45", "tunnel", "ktunnel", "pseudo")  # .imn types that are not hosts
_HOSTS = ("router", "host", "pc", "docker", "lxc")
_ENDS = ("node1", "node2", "node_one", "node_two")  # of a link in XML, now and before CORE 7
_SAME_HEIGHT = 0.1  # m
_SCALE = 1.0  # m per 100 pixels, which CORE leaves out of its XML
_DEGREE = 111_319.5  # m at the equator
_PIXELS, _SHARE = 2.0, 0.02  # by which a distance may differ from that in degrees
_SETTINGS = {"node": ("type", "iconcoords", "canvas"), "canvas": ("scale",)}
# the other keys of .imn blocks; nothing in the blocks of _OTHER_BLOCKS says where a host is
_HARMLESS = {
    "node": (
        "model network-config labelcoords interface-peer services custom-config custom-image "
        "custom-pre-config-commands custom-post-config-commands mobmodel emulation-type hidden"
    ).split(),
    "canvas": "name size refpt wallpaper wallpaper-style".split(),
}
_OTHER_BLOCKS = ("link", "annotation", "option", "hook", "comments")
_SHAPE = Shape(
    {
        "scenario": (
            "@name !devices networks mobility_configurations !session_origin links ~emane_global_configuration "
            "~emane_configurations ~service_configurations ~configservice_configurations ~session_options "
            "~session_metadata ~session_hooks ~default_services ~servers"
        ),
        "devices": "device",
        "device": "@id @name @icon @canvas @type @class @image @server position ~services ~configservices",
        "position": "@x @y @z @lat @lon @alt",
        "networks": "~network",
        "links": "~link",
        "mobility_configurations": "mobility_configuration",
        "mobility_configuration": "@node @model ~configuration",
        "session_origin": "@lat @lon @alt @scale",
    },
    records="device",
)


def _canvases(canvases: set[str]) -> list[str]:
    if len(canvases) < 2:
        return []
    return [f"hosts are on {len(canvases)} canvases, which are laid on top of each other"]


def _movement(samples: Samples, networks: set[str], script: str, scale: float | None) -> Movement:
    samples.notes += ignored("network nodes", networks)
    stated = f"; the canvas scale of {scale / 100:g} m per pixel is not applied" if scale and scale != 100 else ""
    samples.notes.append(f"only positions are read, with one pixel as 1 m, as for CORE's mobility scripts{stated}")
    if script:
        samples.notes.append(f"hosts stand still; to move them, read the mobility script {quoted(script)} instead")
    return samples.movement(stay=True)


def _read_xml(source: Source) -> Movement:
    samples, networks, script, scale = Samples(source), set[str](), "", None
    canvases, positions, wanted, there = set[str](), list[Element](), dict[str, int](), set[str]()
    for opens, element in elements(source.path, _SHAPE, samples.unread):
        if not opens or (parent := element.parent) is None:
            continue
        if parent.tag in ("devices", "networks") and len(there) < 2 * MOST_NODES:
            there.add(element.attributes.get("id", ""))
        match parent.tag, element.tag:
            case "links", "link" if len(wanted) < 2 * MOST_NODES:
                for key in filter(element.attributes.__contains__, _ENDS):
                    wanted.setdefault(element.attributes[key], element.line)
            case "devices", "device":
                samples.declare(element.line, element.need("id"), once=True)
                canvases.add(element.attributes.get("canvas", ""))
            case "device", "position":
                positions.append(element)
                axes = "xyz" if "z" in element.attributes else "xy"
                samples.add(element.line, parent.need("id"), 0.0, *map(element.number, axes))
            case "networks", "network" if len(networks) <= SHOWN:
                networks.add(element.attributes.get("type", "network"))
            case "mobility_configuration", "configuration" if element.attributes.get("name") == "file":
                script = Path(element.need("value")).name or script
            case "scenario", "session_origin":
                scale = element.number("scale") if "scale" in element.attributes else _SCALE
    samples.notes += _canvases(canvases - {""})
    samples.notes += _lost(wanted, there)
    samples.notes += _misplaced(positions, scale or _SCALE)
    _altitudes(samples, positions, scale or _SCALE)
    return _movement(samples, networks, script, scale)


def _misplaced(positions: list[Element], scale: float) -> Iterator[str]:
    """CORE writes lat and lon from x and y, but reads them in their place. Its plane is Web Mercator, and was UTM."""
    places = [
        (position.line, *map(position.number, ("x", "y", "lat", "lon")))
        for position in positions
        if all(is_number(position.attributes.get(key, "")) for key in ("lat", "lon"))
    ]
    for (before, x0, y0, lat0, lon0), (line, x, y, lat, lon) in pairwise(places):
        shrink, pixels = math.cos(math.radians(lat0 + lat) / 2), math.hypot(x - x0, y - y0)
        apart = _DEGREE * math.hypot(lat - lat0, ((lon - lon0 + 180) % 360 - 180) * shrink) * 100 / scale
        if min(abs(apart - pixels), abs(apart / shrink - pixels)) > _PIXELS + _SHARE * pixels:
            yield (
                f"the lat and lon of hosts do not fit their x and y (the first: lines {before} and {line}): "
                "x and y are used, whereas CORE uses lat and lon"
            )
            return


def _altitudes(samples: Samples, positions: list[Element], scale: float) -> None:
    """CORE computes alt from z. It is harmless only as far as it says nothing more."""
    altitudes, grounds = list[float](), list[float]()
    for position in positions:
        if is_number(position.attributes.get("alt", "")):
            altitudes.append(position.number("alt"))
            grounds.append(altitudes[-1] - (position.number("z") * scale / 100 if "z" in position.attributes else 0))
    if len(grounds) < len(positions):
        for position in positions:
            if "alt" in position.attributes:
                samples.unread.add(position.path, position.line, "attribute", "alt")
    elif grounds and max(grounds) - min(grounds) > _SAME_HEIGHT:
        samples.notes.append(f"altitudes from {min(altitudes):g} to {max(altitudes):g} m are not read; give z instead")


def _blocks(path: Path, samples: Samples) -> Iterator[tuple[int, list[str], dict[str, tuple[int, str]]]]:
    """Each top-level block: its line, the words before its brace, and the settings we need, with their lines."""
    depth, start, title, settings = 0, 0, list[str](), dict[str, tuple[int, str]]()
    wanted, there, previous = dict[str, int](), set[str](), ""
    for line, text in all_lines(path, samples.notes):
        key = text.split(None, 1)[0]
        ours = len(title) == 2 and title[0] in _HARMLESS
        if text[0] == "#":
            if depth == 0 or depth == 1 and ours:  # deeper ones are those of scripts and configurations
                samples.unread.comment(path, line, text)
            continue
        if depth == 1 and title[:1] in (["node"], ["link"]) and key in ("interface-peer", "nodes"):
            wanted |= {name: line for name in re.findall(r"\bn\d+\b", text) if name not in wanted}
        if depth == 0:
            before, _, rest = text.partition("{")
            start, title, settings = line, before.split(), {}
            if key not in _OTHER_BLOCKS and (len(title) != 2 or key not in _HARMLESS or rest.strip("} \t")):
                samples.unread.add(path, line, "block", text)
        elif depth == 1 and ours and key in _SETTINGS[title[0]] and key not in settings:
            settings[key] = line, text.removeprefix(key).strip("{} \t")
        elif ours and text != "}" and (key not in _HARMLESS[title[0]] if depth == 1 else (depth, key) == (2, "}")):
            samples.unread.add(path, line, "line", text)
        elif depth == 1 and text[0] == "}" and text != "}":  # the next block would count as part of this one
            samples.unread.add(path, line, "line", text)
        elif text.startswith("file=") or previous == "scriptfile":  # older files name the script in the next line
            settings["file"] = line, text.removeprefix("file=")
        previous, unescaped = text, re.sub(r"\\.", "", text)
        depth += unescaped.count("{") - unescaped.count("}")
        if depth < 0 or line == start and "{" not in text:
            raise unexpected(path, line, "node n1 {")
        if depth == 0:
            there.update(title[1:] if title[:1] == ["node"] else ())
            yield start, title, settings
    if depth:
        raise TraceError(path, start, "found a block without its closing brace; give the complete file")
    samples.notes += _lost(wanted, there)


def _lost(wanted: dict[str, int], there: set[str]) -> Iterator[str]:
    """wanted: the nodes at the ends of links, each with a line."""
    if lost := [name for name in wanted if name not in there]:
        yield (
            f"links lead to nodes that the file lacks ({len(lost)}, the first: {quoted(lost[0])} in line "
            f"{wanted[lost[0]]}); it may be truncated"
        )


def _read_imn(source: Source) -> Movement:
    path, samples, networks, script, scale = source.path, Samples(source), set[str](), "", None
    canvases, types = set[str](), set[str]()
    for start, title, settings in _blocks(path, samples):
        match title:
            case ["canvas", _] if "scale" in settings:
                scale = number(path, *settings["scale"])
            case ["node", _] if "type" in settings and settings["type"][1] in _NETWORKS:
                networks.add(settings["type"][1])
                script = Path(settings["file"][1]).name if "file" in settings else script
            case ["node", name]:
                samples.declare(start, host := name.removeprefix("n"), once=True)
                canvases.add(settings.get("canvas", (0, ""))[1])
                types.add(settings.get("type", (0, ""))[1])
                if "iconcoords" in settings:
                    line, text = settings["iconcoords"]
                    if len(text.split()) != 2:
                        raise unexpected(path, line, "iconcoords {x y}")
                    samples.add(line, host, 0.0, *numbers(path, line, text.split()))
    samples.notes += _canvases(canvases - {""})
    if "" in types:
        samples.notes.append("nodes without a type are read as hosts, although they may be switches or networks")
    if unknown := sorted(types - {"", *_HOSTS}):
        samples.notes.append(f"nodes of unknown types are read as hosts: {', '.join(map(quoted, unknown[:SHOWN]))}")
    return _movement(samples, networks, script, scale)


def _write_xml(movement: Movement, target: Target) -> Files:
    rows = ['<?xml version="1.0" encoding="UTF-8"?>', '<scenario name="roamcast">', "  <devices>"]
    for name, (x, y) in zip(movement.names, movement.positions(0.0).tolist()):
        rows += [
            f'    <device id="{name}" name="n{name}" type="PC">',
            f'      <position x="{x}" y="{y}"/>',
            "    </device>",
        ]
    return {target.path: "\n".join(rows) + '\n  </devices>\n  <session_origin scale="100.0"/>\n</scenario>\n'}


def _write_imn(movement: Movement, target: Target) -> Files:
    blocks = [
        f"node n{name} {{\n    type router\n    model PC\n    network-config {{\n\thostname n{name}\n\t!\n    }}\n"
        f"    canvas c1\n    iconcoords {{{x} {y}}}\n    labelcoords {{{x} {y + 28}}}\n}}\n"
        for name, (x, y) in zip(movement.names, movement.positions(0.0).tolist())
    ]
    return {target.path: "\n".join([*blocks, "canvas c1 {\n    name {Canvas1}\n    scale 100.0\n}\n"])}


XML = Format(
    name="core-xml",
    title="CORE's scenario (XML)",
    endings=(".core.xml",),
    recognize=lambda head: sure(head.tags[:1] == ["scenario"] and {"networks", "devices"} & set(head.tags)),
    read=_read_xml,
    write=_write_xml,
    holds=Holds(motion="static", names=FROM_1, first_id=1, duration=False),
    options=("unplaced", "duplicates"),
)
IMN = replace(
    XML,
    name="imn",
    title="CORE's scenario (.imn)",
    endings=(".imn",),
    recognize=lambda head: sure(re.search(r"(?m)^node n\d+ \{", head.text)),
    read=_read_imn,
    write=_write_imn,
)
