"""Words pydantic's errors, and describes keys, by the schema of a scenario or study."""

import re
import typing
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from pydantic import BaseModel, ValidationError

from roamcast import installed
from roamcast.migrations.renames import successor_of_setting
from roamcast.mobility.models import Model
from roamcast.node.schema import config
from roamcast.topologies.scenario.errors import (
    HOST_KEYS,
    MAX_REPORTED,
    alternatives,
    close_matches,
    did_you_mean,
    format_problem,
    key_text,
    show,
    suggest,
)
from roamcast.topologies.scenario.keys import PAIRS
from roamcast.topologies.scenario.schema import aliases
from roamcast.topologies.scenario.schema.run import NAME

PLUGIN_KEYS = tuple(f"node.{key}" for key in config.PLUGIN_KEYS)
# The prefixes of field descriptions.
UNITS = ("bit/s", "bytes", "dB", "dB/m", "dBm", "degrees", "h", "Hz", "J", "m", "m/s", "rad", "s", "W")
_TYPE_HINTS = {
    "float_type": "expected a number",
    "int_type": "expected a whole number",
    "string_type": "expected a string in quotes",
    "bool_type": "expected true or false",
    "tuple_type": "expected a list, [..]",
    "dict_type": "expected a table, {..}",
    "model_type": "expected a table, {..}",
    "model_attributes_type": "expected a table, {..}",
    "union_tag_not_found": "expected a table, {..}",
    "int_from_float": "expected a whole number",
    "attribute_type": "expected a string, a finite number, true or false",
}


def from_validation(
    path: Path | str, error: ValidationError, schema: type[BaseModel]
) -> tuple[list[str], set[str], int]:
    """Translate pydantic's errors. Return their lines, the names of the invalid tables and the number omitted.

    Unknown tables come first. A key that is missing only because it was misspelled is not reported twice.
    """
    errors = error.errors(include_url=False)
    unknown_tables = [
        str(problem["loc"][0])
        for problem in errors
        if problem["type"] == "extra_forbidden" and len(problem["loc"]) == 1
    ]
    misspelled = {
        near
        for word in unknown_tables[:MAX_REPORTED]
        if not _qualified_keys(word, schema)
        for near in close_matches(word, schema.model_fields)
    }
    errors.sort(key=lambda problem: len(problem["loc"]) > 1 or problem["type"] != "extra_forbidden")
    broken = misspelled | {str(problem["loc"][0]) for problem in errors}
    errors = [problem for problem in errors if not (problem["type"] == "missing" and problem["loc"][0] in misspelled)]
    unknown = [problem["loc"] for problem in errors if problem["type"] == "extra_forbidden"]
    hints = {(location[:-1], _unknown_key_hint(location, schema)) for location in unknown[:MAX_REPORTED]}
    errors = [
        problem
        for problem in errors
        if not (problem["type"] == "missing" and (problem["loc"][:-1], did_you_mean(str(problem["loc"][-1]))) in hints)
    ]
    parents = {problem["loc"][:-1] for problem in errors}  # pydantic counts only the valid items of a list
    errors = [problem for problem in errors if not (problem["type"] == "too_short" and problem["loc"] in parents)]
    lines = dict.fromkeys(_translate(path, problem, schema) for problem in errors[: 2 * MAX_REPORTED])
    return list(lines), broken, len(errors[2 * MAX_REPORTED :])


def _qualified_keys(word: str, schema: type[BaseModel]) -> list[str]:
    """Return the dotted keys that a top-level key may stand for."""
    return [
        f"{name}.{word}"
        for name, field in schema.model_fields.items()
        if typing.get_origin(field.annotation) not in (tuple, dict)
        and any(word in aliases.keys(model.model_fields) for model in _models_in(field.annotation))
    ]


def _translate(path: Path | str, problem: Mapping[str, Any], schema: type[BaseModel]) -> str:
    kind = problem["type"]
    context = problem.get("ctx", {})
    found = show(problem["input"])
    key = key_text(problem["loc"]).replace("hosts.each.", "hosts.")
    if kind == "extra_forbidden" and key in ("keys", "node.keys"):
        return format_problem(
            path, key, "a key of a field node's node.toml", 'in a scenario, set node.secret = "emulated"'
        )
    if "node" in problem["loc"] and (remedy := _missing_extension(problem)):
        return format_problem(path, key, found, remedy)
    if kind == "extra_forbidden":
        return format_problem(path, key, "an unknown key", _unknown_key_hint(problem["loc"], schema))
    if kind == "missing" and isinstance(problem["loc"][-1], int):  # a pair with too few items
        location = problem["loc"][:-1]
        return format_problem(
            path, key_text(location), found, f"expected a longer list ({_description(location, schema)})"
        )
    if kind == "missing":
        return format_problem(path, key, "nothing", f"add it ({_description(problem['loc'], schema)})")
    if kind == "union_tag_invalid":
        model = problem["input"].get("model", "trace")
        tags = [tag.strip("'<> ") for tag in context["expected_tags"].split(",")]
        names = [tag for tag in tags if tag != "trace"]
        guess = "".join(f', did you mean "{name}"?' for name in close_matches(str(model).lower(), names))
        return format_problem(path, f"{key}.model", show(model), f"expected {alternatives(names)}{guess}")
    if kind == "union_tag_not_found" and problem["loc"][-1] == "mobility":
        return format_problem(path, key, found, 'expected a table, such as { model = "random_waypoint" }')
    if kind == "int_type" and [part for part in problem["loc"] if isinstance(part, str)][-1] in HOST_KEYS:
        return format_problem(path, key, found, "expected a host, by id or name")
    if kind == "tuple_type" and isinstance(problem["input"], dict):
        return format_problem(path, key, "one table", f"expected a list of tables, each under [[{key}]]")
    if kind == "literal_error" and "<root>" in problem["loc"]:
        return format_problem(path, key, found, f"{_hint(kind, context)}; with a duration, the hosts start again")
    if kind == "literal_error" and key in PLUGIN_KEYS:
        return format_problem(path, key, found, f"{_hint(kind, context)}, or {config.PLUGIN_HINT}")
    return format_problem(path, key, found, _hint(kind, context))


def _missing_extension(problem: Mapping[str, Any]) -> str | None:
    """Return the remedy if a key of [node], or its value, belongs to an extension that is not installed."""
    name = problem["loc"][-1]
    return installed.why_missing("keys", name) or installed.why_missing("choices", f"{name}={problem['input']}")


def _hint(kind: str, context: Mapping[str, Any]) -> str:
    bounds = {
        "greater_than": ("gt", "expected above {}"),
        "greater_than_equal": ("ge", "expected {} or more"),
        "less_than": ("lt", "expected below {}"),
        "less_than_equal": ("le", "expected {} or less"),
        "string_too_long": ("max_length", "expected at most {} characters"),
        "string_pattern_mismatch": ("pattern", "expected {}"),
        "string_too_short": ("min_length", "expected at least {} characters"),
    }
    if kind in _TYPE_HINTS:
        return _TYPE_HINTS[kind]
    if kind in bounds:
        name, text = bounds[kind]
        value = context[name]
        if kind == "string_pattern_mismatch":
            return "expected " + ("a name on one line" if value == NAME else "a name without control characters")
        return text.format(f"{value:g}" if isinstance(value, float) else value)
    if kind == "literal_error":
        return f"expected {context['expected']}".replace("'", '"')
    if kind == "hint":
        return str(context["hint"])
    if kind == "too_short":
        return f"expected at least {context['min_length']} of them"
    if kind == "too_long":
        return f"expected at most {context['max_length']} of them"
    if kind == "finite_number":
        return "expected a finite number"
    return "see docs/reference/scenario.md for valid values"


def _unknown_key_hint(location: tuple[Any, ...], schema: type[BaseModel]) -> str:
    model = _model_at(location[:-1], schema)
    if len(location) == 1 and (qualified := _qualified_keys(location[0], schema)):
        return did_you_mean(*qualified)
    if len(location) > 1 and (successor := successor_of_setting(str(location[-2]), str(location[-1]))):
        return f'it is now called "{successor}"'
    is_own_table = (location[0], len(location)) in (("groups", 3), ("hosts", 4))  # [groups.NAME] or [hosts.N]
    if is_own_table and (qualified := _qualified_keys(location[-1], model)):
        return did_you_mean(*qualified)
    if location[-1] == "model" and "<trace>" in location:
        return "give either a trace or a model, not both"
    if location[-1] in ("link", "host", "hosts") and location[0] == "faults" and "<root>" in location:
        return "give either single hosts, or share, group or root"
    if location[-1] in ("link", "host") and location[0] == "faults":
        return "a corruption takes hosts = [...]" if "<what>" in location else "give either a host or a link, not both"
    if location[-1] in ("rate", "frequency", "interval", "period") and "every" in model.model_fields:
        return 'use "every", the seconds between events: every = 0.25 gives 4 per second'
    if issubclass(model, Model) and (hint := aliases.hint_for(location[-1], model.model_fields)):
        return hint
    owners = [
        other.model_fields["model"].default
        for other in _models_at(tuple(part for part in location[:-1] if not str(part).startswith("<")), schema)
        if "model" in other.model_fields and location[-1] in aliases.keys(other.model_fields) and other is not model
    ]
    if owners:
        return f"it is for model = {alternatives(owners)}"
    if issubclass(model, Model):
        return suggest(location[-1], aliases.keys(model.model_fields))
    return suggest(str(location[-1]), [field.alias or name for name, field in model.model_fields.items()])


def _description(location: tuple[Any, ...], schema: type[BaseModel]) -> str:
    model = _model_at(location[:-1], schema)
    for name, field in model.model_fields.items():
        if location[-1] in (name, field.alias):
            return _choices(field.annotation) + (field.description or "a table")
    return "it is needed"


def _choices(annotation: object) -> str:
    """Return a prefix such as `"cut" or "restore": ` for a Literal type, and "" for other types."""
    if typing.get_origin(annotation) is not typing.Literal:
        return ""
    words = [f'"{word}"' for word in typing.get_args(annotation)]
    return f"{', '.join(words[:-1])} or {words[-1]}: " if len(words) > 1 else f"{words[0]}: "


def _model_at(location: tuple[Any, ...], schema: type[BaseModel]) -> type[BaseModel]:
    """Return the model at one of pydantic's error locations, in which union tags are written <tag>."""
    return _models_at(location, schema)[0]


def _models_at(location: tuple[Any, ...], schema: type[BaseModel]) -> list[type[BaseModel]]:
    """Return all models that are possible at a location, of which there are several without a union tag."""
    candidates = [schema]
    if location[:1] == ("groups",):
        location = location[:1] + location[2:]  # the group's name is not a key of the schema
    for part in location:
        if isinstance(part, int) or part.isdecimal():
            continue
        if part.startswith("<"):
            candidates = [m for m in candidates if _has_tag(m, part.strip("<>"))]
            continue
        candidates = [
            model
            for candidate in candidates
            for name, field in candidate.model_fields.items()
            if part in (name, field.alias)
            for model in _models_in(field.annotation)
        ]
    return candidates


def _has_tag(model: type[BaseModel], tag: str) -> bool:
    field = model.model_fields.get("model")
    return field.default == tag if field else tag in model.model_fields


def _models_in(annotation: object) -> list[type[BaseModel]]:
    if isinstance(annotation, type) and issubclass(annotation, BaseModel):
        return [annotation]
    return [model for part in typing.get_args(annotation) for model in _models_in(part)]


def describe_key(key: str, schema: type[BaseModel]) -> tuple[str, str]:
    """Return the unit and the description of a dotted key. Either is "" if there is none."""
    *sections, last = key.split(".")
    if sections == ["mobility"] and (pair := aliases.PAIR_OF.get(last)):
        which = ("first", "second")[PAIRS[pair].index(last)]
        return describe_key(f"mobility.{pair}", schema)[0], f"the {which} number of mobility.{pair}"
    for model in _models_at(tuple(re.sub(r"\[\d+\]", "", part) for part in sections), schema):
        for name, field in model.model_fields.items():
            if last in (name, field.alias):
                unit, _, text = (field.description or "").partition(": ")
                return (unit, text) if unit in UNITS else ("", field.description or "")
    return "", ""
