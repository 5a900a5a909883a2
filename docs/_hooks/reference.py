"""Builds the reference from the code.

As a script, this rewrites the tables between `<!-- generated: NAME -->` and `<!-- end -->`, which are checked in. As a
MkDocs hook, it adds the commands' help, whose layout depends on the version of Python.
"""

from __future__ import annotations

import json
import re
from collections.abc import Iterable, Iterator, Mapping
from pathlib import Path
from typing import Any

from pydantic import BaseModel

from roamcast import diagnostics, mobility
from roamcast.analysis.captures import decode as frames
from roamcast.analysis.io import schema as columns
from roamcast.analysis.metrics import registry
from roamcast.analysis.sql import VIEWS
from roamcast.cli import arguments, main
from roamcast.emulation.middleware import mqtt, zenoh
from roamcast.mobility.models import MODELS
from roamcast.node import schema
from roamcast.node.host.settings import RADIO_KEYS, TOP_LEVEL_KEYS
from roamcast.node.schema import config, record_values
from roamcast.node.schema.key import Key
from roamcast.topologies.schema import churn, faults, groups, obstacles, radio, run, workload, worlds
from roamcast.topologies.schema.middleware import Middleware
from roamcast.topologies.schema.mobility import NoPositions, PluginModel, Static, Trace

DOCS = Path(__file__).resolve().parents[1]
BLOCK = re.compile(r"<!-- generated: ([\w-]+) -->\n.*?<!-- end -->", re.DOTALL)
SCENARIO_TABLES: dict[str, type[BaseModel]] = {
    "[run]": run.Run,
    "[run.fidelity]": worlds.Fidelity,
    "[hosts]": run.Hosts,
    "[hosts.N]": run.HostSettings,
    "[groups.NAME]": groups.Group,
    **{f"[mobility] with {name}": model for name, model in (MODELS | {"static": Static}).items()},
    "[mobility] with none": NoPositions,
    "[mobility] with a plug-in": PluginModel,
    "[mobility] with a trace": Trace,
    "[radio] with unit_disk": radio.UnitDiskRadio,
    "[radio] with log_distance": radio.LogDistanceRadio,
    "[radio] with two_ray_ground": radio.TwoRayGroundRadio,
    "[[radio.links]]": radio.RadioLink,
    "[radio.obstacles]": obstacles.Obstacles,
    "[[radio.obstacles.kinds]]": obstacles.ObstacleKind,
    "[workload]": workload.Workload,
    "[[workload.subscribe]]": workload.Subscribe,
    "[[workload.publish]]": workload.Publish,
    "[[workload.flows]]": workload.Flows,
    "[churn]": churn.Churn,
    "[[faults]] of a host": faults.HostFault,
    "[[faults]] of a link": faults.LinkFault,
    "[[faults]] that corrupt": faults.Corruption,
    "[middleware]": Middleware,
    "[netns]": worlds.Netns,
    "[mininet]": worlds.Mininet,
}
_BOUNDS = {"minimum": "≥", "exclusiveMinimum": ">", "maximum": "≤", "exclusiveMaximum": "<"}
_TYPES = {"array": "list", "object": "table", "null": ""}


def on_page_markdown(markdown: str, **_: object) -> str:
    """Return the page with the commands' help in place of its marker."""
    return re.sub("<!-- commands -->", lambda _: "\n\n".join(_commands()), markdown)


def outdated_pages() -> dict[Path, str]:
    """Return the new text of each page whose tables differ from the code. Raises KeyError for an unknown name."""

    def block(match: re.Match[str]) -> str:
        return "\n\n".join([f"<!-- generated: {match[1]} -->", *GENERATORS[match[1]](), "<!-- end -->"])

    texts = {page: page.read_text(encoding="utf-8") for page in sorted(DOCS.rglob("*.md"))}
    return {page: new for page, old in texts.items() if (new := BLOCK.sub(block, old)) != old}


def _table(heading: str, rows: Iterable[tuple[str, ...]]) -> str:
    """Return a Markdown table whose first column is set as code."""
    lines = [heading, " | ".join("---" for _ in heading.split("|"))]
    lines += [" | ".join([f"`{name}`", *(cell.replace("|", r"\|") for cell in cells)]) for name, *cells in rows]
    return "\n".join(f"| {line} |" for line in lines)


def _literal(value: object) -> str:
    return "" if value in (None, [], {}) else f"`{json.dumps(value)}`"


def _values(field: dict[str, Any]) -> str:
    """Describe the values that a field of a JSON schema allows."""
    if alternatives := field.get("anyOf") or field.get("oneOf"):
        return " or ".join(dict.fromkeys(filter(None, map(_values, alternatives))))
    if "enum" in field or "const" in field:
        return ", ".join(map(_literal, field.get("enum") or [field["const"]]))
    kind = field.get("type", "object")
    bounds = ", ".join(f"{sign}&nbsp;{field[name]:,.15g}" for name, sign in _BOUNDS.items() if name in field)
    return f"{_TYPES.get(kind, kind)} {bounds}".strip()


def _keys(model: type[BaseModel]) -> str:
    table = model.model_json_schema()
    rows = []
    for name, field in table["properties"].items():
        required = name in table.get("required", ()) and "by default" not in field["description"]
        default = "required" if required else _literal(field.get("default"))
        rows.append((name, default, _values(field), field["description"]))
    return _table("Key | Default | Values | Meaning", rows)


def _scenario() -> Iterator[str]:
    for title, model in SCENARIO_TABLES.items():
        yield f"## {title}"
        yield _keys(model)


def _node_keys(keys: Mapping[str, Key]) -> Iterator[str]:
    def values(key: Key) -> str:
        if key.range is None:
            return ", ".join(map(_literal, key.choices))
        others = (f", {sign} `{other}`" for sign, other in (("≥", key.at_least), ("≤", key.at_most)) if other)
        return f"{key.range[0]:g} to {key.range[1]:,.15g}{''.join(others)}"

    rows = (
        (key.name, "required" if key.required else _literal(key.default), values(key), key.unit, key.doc)
        for key in keys.values()
    )
    yield _table("Key | Default | Values | Unit | Meaning", rows)


def _node_choices() -> Iterator[str]:
    keys = [key for key in config.keys().values() if key.choices]
    settings = {f'`{key.name} = "{choice.name}"`': choice for key in keys for choice in key.choices.values()}

    def suppliers(features: Iterable[str]) -> str:
        found = (" or ".join(text for text, choice in settings.items() if name in choice.supplies) for name in features)
        return "; ".join(dict.fromkeys(filter(None, found)))

    for key in keys:
        yield f"### {key.name}"
        rows = ((one.name, one.doc, suppliers(one.needs), suppliers(one.excludes)) for one in key.choices.values())
        yield _table("Value | Meaning | Requires | Conflicts with", rows)


def _commands() -> Iterator[str]:
    for title, names in main.GROUPS.items():
        yield f"## {title}"
        for parser in (parser for name in names for parser in arguments.walk(main.build_parser(name))):
            parser.formatter_class = lambda prog, base=parser.formatter_class: base(prog, width=100)
            yield f"### {parser.prog}\n\n```text\n{parser.format_help()}```"


def _node_rules() -> Iterator[str]:
    def requirements(rule: config.Rule) -> str:
        return "; ".join(f"`{key}`: {' or '.join(map(_literal, names))}" for key, names in rule.allowed().items())

    rows = ((rule.name, requirements(rule), rule.doc) for rule in config.rules().values())
    yield _table("Mechanism | Works only with | Reason", rows)


def _metrics() -> Iterator[str]:
    metrics = (*registry.BUILTIN_METRICS, *registry.STREAMING_METRICS)
    for section in dict.fromkeys(metric.section for metric in metrics):
        members = (metric for metric in metrics if metric.section == section)
        rows = ((one.key, one.label, registry.UNITS[one.form], one.better, one.description) for one in members)
        yield f"## {section}"
        yield _table("Key | Label | Unit | Better | Meaning", rows)


def _columns(rows: Iterable[tuple[str, object, str, str]]) -> str:
    return _table("Column | Type | Unit | Meaning", ((name, f"`{kind}`", *rest) for name, kind, *rest in rows))


def _tables() -> Iterator[str]:
    for name, table in columns.TABLES.items():
        yield from (f"## {name}", _sentence(table.description), _columns(table.columns))
    yield from ("## frames", "One row per packet, written by `roamcast capture ingest`.", _columns(frames.COLUMNS))
    yield from ("## Views", "`roamcast sql` and the Python API offer these besides the tables.")
    for name, definition in VIEWS.items():
        description, _, query = definition.partition("\n")
        yield from (f"### {name}", description.removeprefix("-- "), f"```sql\n{query}```")


def _records() -> Iterator[str]:
    yield _columns(columns.RECORD_HEADER)
    for kind, record in schema.records().items():
        fields = columns.record_fields(kind)
        yield from (f"### {kind}", _sentence(record.doc))
        yield _table("Field | Type | Unit", ((field.name, f"`{field.type}`", field.unit) for field in fields))


def _sentence(text: str) -> str:
    return f"{text[0].upper()}{text[1:].rstrip('.')}."


def _formats() -> Iterator[str]:
    rows = (
        (name, format.title, ", ".join(f"`{ending}`" for ending in format.endings), "yes" if format.write else "no")
        for name, format in mobility.FORMATS.items()
    )
    yield _table("Format | Description | Usual endings | Writable", rows)


GENERATORS = {
    "scenario": _scenario,
    "mqtt-settings": lambda: [_keys(mqtt.MqttSettings)],
    "zenoh-settings": lambda: [_keys(zenoh.ZenohSettings)],
    "node-basic-keys": lambda: _node_keys({name: key for name, key in config.keys().items() if key.basic}),
    "node-advanced-keys": lambda: _node_keys({name: key for name, key in config.keys().items() if not key.basic}),
    "node-file": lambda: _node_keys(TOP_LEVEL_KEYS),
    "node-file-radio": lambda: _node_keys(RADIO_KEYS),
    "node-rules": _node_rules,
    "node-choices": _node_choices,
    "metrics": _metrics,
    "tables": _tables,
    "records": _records,
    "formats": _formats,
    "warnings": lambda: [
        _table(
            "Code | Level | Meaning",
            [
                (code, "info" if code in diagnostics.INFO_CODES else "warning", meaning)
                for code, meaning in sorted(diagnostics.CODES.items())
            ],
        )
    ],
    "link-loss-reasons": lambda: [_table("Reason | Meaning", record_values.LINK_LOST.items())],
    "drop-reasons": lambda: [_table("Reason | Meaning", record_values.DROPPED.items())],
}


if __name__ == "__main__":
    for page, text in outdated_pages().items():
        page.write_text(text, encoding="utf-8")
        print(f"wrote {page}")
