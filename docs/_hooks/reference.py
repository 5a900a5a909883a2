"""Builds the reference from the code.

This script rewrites the text between `<!-- generated: NAME -->` and `<!-- end -->`. The result is checked in, so that
the pages can be read without building the site, and must not depend on the machine or the version of Python.
"""

import argparse
import ast
import copy
import json
import pkgutil
import re
import runpy
import textwrap
from collections.abc import Iterable, Iterator, Mapping
from pathlib import Path
from typing import Any

from pydantic import BaseModel

from roamcast import diagnostics, mobility
from roamcast.analysis.captures import decode as frames
from roamcast.analysis.captures.store import VIEW_COLUMNS
from roamcast.analysis.definitions import registry
from roamcast.analysis.io import schema as columns
from roamcast.analysis.sql import VIEWS
from roamcast.cli import arguments, main
from roamcast.extensions.rivals.adapters import mqtt, zenoh
from roamcast.mobility.io.options import TableOptions
from roamcast.mobility.models import MODELS
from roamcast.node import schema
from roamcast.node.client.base import BaseClient
from roamcast.node.client.blocking import Client
from roamcast.node.host.settings import RADIO_KEYS, TOP_LEVEL_KEYS
from roamcast.node.schema import config, record_values
from roamcast.node.schema.key import Key
from roamcast.node.strategies.mesh.forwarding import MeshForwarding
from roamcast.topologies.scenario import study
from roamcast.topologies.scenario.schema import churn, faults, groups, obstacles, radio, run, workload, worlds
from roamcast.topologies.scenario.schema.imported import Imported
from roamcast.topologies.scenario.schema.middleware import Middleware
from roamcast.topologies.scenario.schema.mobility import NoPositions, PluginModel, Static, Trace
from roamcast.topologies.scenario.schema.radio import LinksOptions

DOCS = Path(__file__).resolve().parents[1]
TABLE_DIAGRAM = DOCS / "reference/table-joins.svg"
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
    "[radio.links_options]": LinksOptions,
    "[radio.obstacles]": obstacles.Obstacles,
    "[[radio.obstacles.kinds]]": obstacles.ObstacleKind,
    "[workload]": workload.Workload,
    "[workload.log_options]": workload.LogOptions,
    "[[workload.subscribe]]": workload.Subscribe,
    "[[workload.publish]]": workload.Publish,
    "[[workload.flows]]": workload.Flows,
    "[churn]": churn.Churn,
    "[[faults]] of a host": faults.HostFault,
    "[[faults]] of several hosts, or of the root": faults.Outage,
    "[[faults]] of a link": faults.LinkFault,
    "[[faults]] that corrupt": faults.Corruption,
    "[middleware]": Middleware,
    "[imported]": Imported,
    "[imported.publications_options], and those of the other tables": TableOptions,
    "[netns]": worlds.Netns,
    "[mininet]": worlds.Mininet,
}
# Base classes that have no entry of their own on the page.
INHERITED = {"Client": [BaseClient], "MeshStrategy": [MeshForwarding]}
# The section of RoamingClient names these inherited methods without repeating their descriptions.
ROAMING_METHODS = ("subscribe", "unsubscribe", "publish", "set_position", "receive", "confirm", "lag")
# Users get instances of these classes from Roamcast.
NOT_CONSTRUCTED = {"Results", "MeshStrategy", "UnicastStrategy", "SubscriptionStrategy", "Subscribers", "Adapter"}
NOT_CONSTRUCTED |= {"Search", "RouteRequest", "Move"}
# The members of these repeat those of Client or Part, or are internal.
WITHOUT_MEMBERS = {"AsyncClient", "BaseStrategy", "NodeConfig", "ScenarioError"}
PROPHET = "prophet/roamcast_prophet.py"
LIFETIME = "own-parts/lifetime.py"
MARGIN = "own-parts/margin.py"
MESSAGE_FAMILIES = {
    "neighbors": "Nodes find their neighbors with periodic broadcasts, the *beacons*, and attach reports to them.",
    "links": "These messages carry others over the *channel*, the reliable connection between two tree neighbors.",
    "tree": (
        "These messages build and [repair the tree](../concepts/protocols.md#the-tree). An ordinary repair uses PROBE, "
        "LEAVE, RREQ, RREP, JOIN, GRANT, ACTIVATE and REPLACED. An *orphan* is a node that has lost its parent, and a "
        "*fragment* is the part of the tree below it."
    ),
    "subscriptions": "These messages fill the routing tables. SUB and UNSUB are the common ones.",
    "reconcile": (
        "These messages [update the routing tables](../concepts/protocols.md#reconciliation) after a repair. The *old "
        "ends* are the brokers at the lost link, and the *new ends* are those at the link that replaces it."
    ),
    "events": "These messages carry the published events.",
    "recovery": "These messages [fetch events that were missed](../concepts/recovery.md).",
    "clients": "A *device*, which runs a [roaming client](../concepts/roaming.md), exchanges these with its broker.",
    "handoff": "Brokers exchange these messages when a device [moves between them](../concepts/roaming.md#handoff).",
    "exchange": "These messages [replace a tree link that still works](../concepts/exchange.md).",
}
_BOUNDS = {"minimum": "≥", "exclusiveMinimum": ">", "maximum": "≤", "exclusiveMaximum": "<"}
_TYPES = {"array": "list", "object": "table", "null": ""}


def outdated_pages() -> dict[Path, str]:
    """Return the new text of each page that differs from the code. Raises KeyError for an unknown name."""

    def block(match: re.Match[str]) -> str:
        return "\n\n".join([f"<!-- generated: {match[1]} -->", *GENERATORS[match[1]](), "<!-- end -->"])

    texts = {page: page.read_text(encoding="utf-8") for page in sorted(DOCS.rglob("*.md"))}
    outdated = {page: new for page, old in texts.items() if (new := BLOCK.sub(block, old)) != old}
    diagram = runpy.run_path(str(DOCS / "_hooks/table_diagram.py"))["draw"]()
    if not TABLE_DIAGRAM.is_file() or TABLE_DIAGRAM.read_text(encoding="utf-8") != diagram:
        outdated[TABLE_DIAGRAM] = diagram
    return outdated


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
    described: dict[tuple[str, str], str] = {}  # by option and help: the first command that has it
    for title, names in main.GROUPS.items():
        yield f"## {title}"
        for parser in (parser for name in names for parser in arguments.walk(main.build_parser(name))):
            yield from _command(parser, described)


def _command(parser: argparse.ArgumentParser, described: dict[tuple[str, str], str]) -> Iterator[str]:
    """Describe one command. An option that is already `described` is only named."""
    rows = []
    shared: dict[str, list[str]] = {}
    for action in parser._actions:
        if isinstance(action, argparse._HelpAction | argparse._SubParsersAction) or action.help == argparse.SUPPRESS:
            continue
        required = "required: " if action.required and action.option_strings else ""
        fields = vars(action) | {"choices": ", ".join(map(str, action.choices or ()))}
        row = _argument(action), required + _prose((action.help or "") % fields)
        if action.option_strings and (first := described.setdefault(row, parser.prog)) != parser.prog:
            shared.setdefault(first, []).append(f"`{action.option_strings[-1]}`")
        else:
            rows.append(row)
    yield f"### {parser.prog}"
    yield from _help_text(parser.description)
    if rows:
        yield _table("Argument | Meaning", rows)
    if shared:
        yield " ".join(
            f"As for [`{first.removeprefix('roamcast ')}`](#{first.replace(' ', '-')}): {', '.join(options)}."
            for first, options in shared.items()
        )
    if parser.epilog and described.setdefault(("", parser.epilog), parser.prog) == parser.prog:
        yield from _help_text(parser.epilog)


def _argument(action: argparse.Action) -> str:
    choices = action.choices and "{" + ",".join(map(str, action.choices)) + "}"
    value = action.metavar or choices or action.dest.upper()
    forms = {"?": "[{}]", "*": "[{} ...]", "+": "{} ...", argparse.REMAINDER: "{} ...", 0: ""}
    values = forms.get(action.nargs, "{}").format(" ".join(value) if isinstance(value, tuple) else value)
    values = re.sub(r" ?\| ?", " or ", values)  # a bar would end the table's cell
    return f"{', '.join(action.option_strings)} {values}".strip()


def _help_text(text: str | None) -> Iterator[str]:
    for paragraph in filter(None, (text or "").split("\n\n")):
        is_laid_out = "  " in paragraph
        yield f"```text\n{paragraph.rstrip()}\n```" if is_laid_out else _prose(_sentence(paragraph))


def _prose(text: str) -> str:
    """Return text on one line, with `<` escaped outside of code."""
    parts = " ".join(text.split()).split("`")
    parts[::2] = [part.replace("<", "&lt;") for part in parts[::2]]
    return "`".join(parts)


def _api(module: str, *names: str) -> Iterator[str]:
    """Describe functions and classes by their source, since a compiled module has no docstrings."""
    for name in names:
        target = pkgutil.resolve_name(f"{module}.{name}")
        definition = _definition(target)
        yield f"### {module}.{name}"
        if isinstance(definition, ast.FunctionDef):
            yield _call(name, definition)
            yield from _docstring(definition)
        elif name in WITHOUT_MEMBERS:
            yield from _docstring(definition)
        else:
            yield from _class(target, definition)


def _definition(target: Any) -> ast.FunctionDef | ast.ClassDef:
    return [node for node in ast.parse(_source(target)).body if getattr(node, "name", "") == target.__name__][-1]


def _source(target: Any) -> str:
    path = DOCS.parent.joinpath("src", *target.__module__.split("."))
    return (path / "__init__.py" if path.is_dir() else path.with_suffix(".py")).read_text(encoding="utf-8")


def _class(target: type, definition: ast.ClassDef) -> Iterator[str]:
    name = target.__name__
    body = [node for one in (*map(_definition, INHERITED.get(name, ())), definition) for node in one.body]
    methods = {node.name: node for node in body if isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef)}
    constructor = None if name in NOT_CONSTRUCTED else methods.get("__init__")
    if constructor:
        yield _call(name, constructor)
    yield from _docstring(definition)
    if constructor:
        yield from _docstring(constructor)
    if any(ast.unparse(base) == "NamedTuple" for base in definition.bases):
        lines = _source(target).splitlines()
        fields = (lines[node.lineno - 1].strip() for node in body if isinstance(node, ast.AnnAssign))
        yield "\n".join(["```python", *fields, "```"])
    public = (node for node in methods.values() if not node.name.startswith("_") and ast.get_docstring(node))
    items = [_member(node) for node in public]
    if name == "RoamingClient":
        items = [*_roaming_methods(), *items]
    if items:
        yield from ("Methods and properties:", "\n".join(items))


def _roaming_methods() -> Iterator[str]:
    for node in (*_definition(Client).body, *_definition(BaseClient).body):
        if isinstance(node, ast.FunctionDef) and node.name in ROAMING_METHODS:
            yield f"- `{node.name}{_parameters(node)}{_returns(node)}`: As for `Client`."


def _member(method: ast.FunctionDef | ast.AsyncFunctionDef) -> str:
    """Return a list item. A docstring's own lists are nested in it."""
    is_property = any("property" in ast.unparse(decorator) for decorator in method.decorator_list)
    prefix = "async " if isinstance(method, ast.AsyncFunctionDef) else ""
    item = f"- `{prefix}{method.name}{'' if is_property else _parameters(method)}{_returns(method)}`:"
    for block in _docstring(method):
        if block.startswith("- "):
            item += "\n" + textwrap.indent(block, "    ")
        elif block.startswith("```"):
            item += "".join(f" `{line.strip()}`" for line in block.splitlines()[1:-1])
        else:
            item += ("\n    - " if "\n" in item else " ") + block
    return item


def _call(name: str, function: ast.FunctionDef) -> str:
    lines = re.findall(r"\S.{0,99}(?:,(?= )|$)", f"{name}{_parameters(function)}{_returns(function)}")  # end at commas
    return "```text\n" + "\n    ".join(lines) + "\n```"


def _parameters(function: ast.FunctionDef | ast.AsyncFunctionDef) -> str:
    """Return the names and defaults of the parameters, in parentheses."""
    bare = copy.deepcopy(function.args)
    for group in (bare.posonlyargs, bare.args):
        group[:] = [one for one in group if one.arg not in ("self", "cls")]
    for node in ast.walk(bare):
        if isinstance(node, ast.arg):
            node.annotation = None
    return f"({ast.unparse(bare)})"


def _returns(function: ast.FunctionDef | ast.AsyncFunctionDef) -> str:
    kind = ast.unparse(function.returns) if function.returns else "None"
    return "" if kind in ("None", "object") else f" -> {kind}"


def _docstring(definition: ast.FunctionDef | ast.AsyncFunctionDef | ast.ClassDef) -> Iterator[str]:
    """Yield the Markdown blocks of a docstring in Google's style. Arguments and attributes become lists."""
    for paragraph in filter(None, (ast.get_docstring(definition) or "").split("\n\n")):
        heading, _, rest = paragraph.partition("\n")
        if heading in ("Args:", "Attributes:", "Raises:"):
            entries = (entry.partition(": ") for entry in re.split(r"\n(?=\S)", textwrap.dedent(rest)))
            items = [f"`{name}`: {_prose(text)}" for name, _, text in entries]
            yield "Raises " + " ".join(items) if heading == "Raises:" else "- " + "\n- ".join(items)
        elif paragraph.startswith(" "):
            yield f"```python\n{textwrap.dedent(paragraph)}\n```"
        else:
            yield _prose(paragraph)


def _excerpt(file: str, start: str = "", end: str = "") -> list[str]:
    """Return a file of an example, from the text `start` up to `end`. Raises ValueError without them."""
    text = (DOCS / "examples" / file).read_text(encoding="utf-8")
    code = text[text.index(start) : text.index(end) if end else None].rstrip()
    return [f"```{'python' if file.endswith('.py') else 'toml'}\n{code}\n```"]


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
    yield (
        "`DESCRIBE` shows each column's unit and meaning as its comment, for tables, records and views. "
        "The Parquet files store these comments too, so `spark.read.parquet` shows them without Roamcast."
    )
    for name, table in columns.TABLES.items():
        yield from (f"## {name}", _sentence(table.description), _columns(table.columns))
    yield from ("## frames", "One row per packet, written by `roamcast capture ingest`.", _columns(frames.COLUMNS))
    yield from ("In SQL and in the Python API, `frames` also has these columns.", _columns(VIEW_COLUMNS))
    yield from ("## Views", "`roamcast sql` and the Python API offer these besides the tables.")
    for name, definition in VIEWS.items():
        description, _, query = definition.partition("\n")
        yield from (f"### {name}", description.removeprefix("-- "))
        yield from ("<details><summary>The view's SQL</summary>", f"```sql\n{query}```", "</details>")


def _records() -> Iterator[str]:
    yield _columns(columns.RECORD_HEADER)
    for kind, record in schema.records().items():
        fields = columns.record_fields(kind)
        yield from (f"### {kind}", _sentence(record.doc))
        yield _table("Field | Type | Unit", ((field.name, f"`{field.type}`", field.unit) for field in fields))


def _messages() -> Iterator[str]:
    """Yield a table for each family of messages. Raises KeyError for a family without an introduction."""
    families: dict[str, list[tuple[str, str]]] = {family: [] for family in MESSAGE_FAMILIES}
    for name, message in sorted(schema.messages().items()):
        families[message.family].append((name, _prose(message.doc)))
    for family, rows in families.items():
        yield f"## {family}"
        yield MESSAGE_FAMILIES[family]
        yield _table("Message | Meaning", rows)


def _sentence(text: str) -> str:
    return f"{text[0].upper()}{text[1:].rstrip('.')}."


def _formats() -> Iterator[str]:
    rows = (
        (name, format.title, ", ".join(f"`{ending}`" for ending in format.endings), "yes" if format.write else "no")
        for name, format in mobility.FORMATS.items()
    )
    yield _table("Format | Description | Usual endings | Writable", rows)


GENERATORS = {
    "commands": _commands,
    "api-experiments": lambda: [
        *_api("roamcast", "Scenario", "run", "record", "sweep", "advise", "import_run", "analyse", "load", "Results"),
        *_api("roamcast.analysis.report.studies.comparison", "ComparisonReport"),
        *_api("roamcast", "RoamcastError", "ScenarioError", "AnalysisError"),
    ],
    "api-clients": lambda: _api(
        "roamcast", "Client", "AsyncClient", "Gap", "Lag", "Received", "ClientError", "RoamingClient", "NodeConfig"
    ),
    "api-mininet": lambda: _api("roamcast.mininet", "attach", "import_mininet_wifi"),
    "api-middleware": lambda: _api("roamcast.emulation.middleware", "Adapter", "Host", "Settings", "start_babel"),
    "api-mobility": lambda: [
        *_api("roamcast.mobility", "read", "write", "Movement", "Trajectory"),
        *_api("roamcast.topologies", "load"),
    ],
    "strategy-classes": lambda: _api(
        "roamcast.node.strategies.strategy",
        *("BaseStrategy", "MeshStrategy", "UnicastStrategy", "SubscriptionStrategy", "Event", "DataPacket"),
        *("SendFailure", "Subscribers", "BoundedDict", "select_relays"),
    ),
    "part-class": lambda: _api("roamcast.node.parts", "Part", "BatteryStatus", "QueueStatus"),
    "api-testing": lambda: _api("roamcast.testing", "Network"),
    "repair-classes": lambda: _api(
        "roamcast.node.repair", "Repair", "Search", "Candidate", "RouteRequest", "NeighborStatus"
    ),
    "handoff-classes": lambda: _api("roamcast.node.handoff", "HandoffProtocol", "Move", "SessionStatus"),
    "drop-policy-example": lambda: _excerpt("own-parts/expiry.py"),
    "drop-policy-classes": lambda: _api("roamcast.node.parts", "DropPolicy", "StoredEvent"),
    "selection-classes": lambda: _api("roamcast.node.handoff", "BrokerSelection", "BrokerStatus"),
    "prophet-messages": lambda: _excerpt(PROPHET, "class Destination", "    def on_start"),
    "prophet-contacts": lambda: _excerpt(PROPHET, "    def on_start", "    def rib"),
    "prophet-forwarding": lambda: _excerpt(PROPHET, "    def on_event", "    def encounter"),
    "prophet-equations": lambda: _excerpt(PROPHET, "    def encounter", "    def update"),
    "prophet-declaration": lambda: _excerpt(PROPHET, "PARAMETERS = "),
    "prophet-pyproject": lambda: _excerpt("prophet/pyproject.toml"),
    "prophet-study": lambda: _excerpt("prophet/study.toml"),
    "lifetime-messages": lambda: _excerpt(LIFETIME, "import math", "    # ---- tell"),
    "lifetime-beacons": lambda: _excerpt(LIFETIME, "    def on_position_changed", "    # ---- predict"),
    "lifetime-prediction": lambda: _excerpt(LIFETIME, "    def motion_of", "    # ---- act"),
    "lifetime-switch": lambda: _excerpt(LIFETIME, "    def on_parent_check"),
    "margin-client": lambda: _excerpt(MARGIN, "from typing", "class Ahead"),
    "margin-broker": lambda: _excerpt(MARGIN, "class Ahead"),
    "own-parts-study": lambda: _excerpt("own-parts/study.toml"),
    "scenario": _scenario,
    "study-file": lambda: [_keys(study.StudyFile)],
    "study-stop": lambda: [_keys(study.Stop)],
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
    "messages": _messages,
    "formats": _formats,
    "limits": runpy.run_path(str(DOCS / "_hooks/limits.py"))["table"],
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
