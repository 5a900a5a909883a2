"""Node positions in CORE's scenarios, as XML and as the older .imn: docs/reference/formats/simulators.md."""

import re
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

from roamcast.mobility.io.base import Capabilities, Files, Format, Source, Target
from roamcast.mobility.io.samples import Samples
from roamcast.mobility.io.simulators.common import (
    FROM_1,
    content_lines,
    line_error,
    numbers,
    sure_if,
)
from roamcast.mobility.io.textfile import TraceError
from roamcast.mobility.io.values import quote
from roamcast.mobility.io.xmlfile import elements
from roamcast.mobility.movement import Movement

_NETWORKS = ("wlan", "lanswitch", "hub", "rj45", "tunnel", "ktunnel", "pseudo")  # .imn types that are not hosts
_SETTINGS = ("type", "iconcoords")  # of a node in an .imn file


def _build_movement(source: Source, samples: Samples, script: str) -> Movement:
    source.assume("1 pixel read as 1 m")
    if script:
        source.assume(f"mobility script {quote(script)} not read")
    return samples.movement(stay=True)


def _read_xml(source: Source) -> Movement:
    samples = Samples(source)
    script = ""
    for opens, element in elements(source.path):
        if not opens or (parent := element.parent) is None:
            continue
        match parent.tag, element.tag:
            case "devices", "device":
                samples.declare(element.line, element.require("id"), once=True)
            case "device", "position":
                axes = "xyz" if "z" in element.attributes else "xy"
                samples.add(element.line, parent.require("id"), 0.0, *map(element.number, axes))
            case "networks", "network":
                source.count("network nodes skipped")
            case "mobility_configuration", "configuration" if element.attributes.get("name") == "file":
                script = Path(element.require("value")).name or script
    return _build_movement(source, samples, script)


def _blocks(path: Path) -> Iterator[tuple[int, list[str], dict[str, tuple[int, str]]]]:
    """Yield each top-level block: its line, the words before its brace, and its settings with their lines."""
    depth = 0
    start = 0
    title = list[str]()
    settings = dict[str, tuple[int, str]]()
    previous = ""
    for line, text in content_lines(path):
        key = text.split(None, 1)[0]
        if depth == 0:
            start = line
            title = text.partition("{")[0].split()
            settings = {}
        elif depth == 1 and key in _SETTINGS:
            settings.setdefault(key, (line, text.removeprefix(key).strip("{} \t")))
        elif text.startswith("file=") or previous == "scriptfile":  # older files name the script in the next line
            settings["file"] = line, text.removeprefix("file=")
        previous = text
        unescaped = re.sub(r"\\.", "", text)
        depth += unescaped.count("{") - unescaped.count("}")
        if depth < 0 or (line == start and "{" not in text):
            raise line_error(path, line, "node n1 {")
        if depth == 0:
            yield start, title, settings
    if depth:
        raise TraceError(path, start, "found a block without its closing brace; give the complete file")


def _read_imn(source: Source) -> Movement:
    path = source.path
    samples = Samples(source)
    script = ""
    for start, title, settings in _blocks(path):
        match title:
            case ["node", _] if "type" in settings and settings["type"][1] in _NETWORKS:
                source.count("network nodes skipped")
                script = Path(settings["file"][1]).name if "file" in settings else script
            case ["node", name]:
                samples.declare(start, host := name.removeprefix("n"), once=True)
                if "iconcoords" in settings:
                    line, text = settings["iconcoords"]
                    if len(text.split()) != 2:
                        raise line_error(path, line, "iconcoords {x y}")
                    samples.add(line, host, 0.0, *numbers(path, line, text.split()))
    return _build_movement(source, samples, script)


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
    recognize=lambda head: sure_if(head.tags[:1] == ["scenario"] and {"networks", "devices"} & set(head.tags)),
    read=_read_xml,
    write=_write_xml,
    capabilities=Capabilities(motion="static", names=FROM_1, first_id=1, duration=False),
    options=("unplaced", "duplicates"),
)
IMN = replace(
    XML,
    name="imn",
    title="CORE's scenario (.imn)",
    endings=(".imn",),
    recognize=lambda head: sure_if(re.search(r"(?m)^node n\d+ \{", head.text)),
    read=_read_imn,
    write=_write_imn,
)
