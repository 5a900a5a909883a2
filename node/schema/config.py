"""A node's configuration as data: config.toml, read, and what of a configuration cannot be.

The node, a field node's file, a scenario's table [node], the papers' overlay and the docs have their keys, defaults,
ranges and choices from here, and the findings too, so that all of them judge a configuration alike. A finding is (key,
what was found, what would do); texts write keys as people do, in the table [node]: `node.tree`.
"""

from __future__ import annotations

import json
from collections.abc import Collection, Iterator, Mapping
from functools import cache
from typing import Any, NamedTuple

from roamcast.node.schema import SchemaError, read
from roamcast.node.schema import plugins as outside
from roamcast.node.schema.plugins import Plugin, PluginError

Finding = tuple[str, str, str]


class Choice(NamedTuple):
    """One choice of a key, as the head of config.toml explains it."""

    name: str
    doc: str
    part: str = ""
    supplies: tuple[str, ...] = ()
    needs: tuple[str, ...] = ()
    excludes: tuple[str, ...] = ()
    keys: tuple[str, ...] = ()
    plugin: Plugin | None = None  # from outside the checkout; its value is the class


class Key(NamedTuple):
    """One key, as the head of config.toml explains it."""

    name: str
    kind: str  # `type`
    default: Any
    doc: str
    unit: str = ""
    range: tuple[float, float] | None = None
    at_least: str = ""
    at_most: str = ""
    longest: int = 0
    needs: str = ""  # `with`
    keys: tuple[str, ...] = ()
    choices: Mapping[str, Choice] = {}
    shared: bool = False

    @property
    def python(self) -> type:
        return _PYTHON[self.kind]


class Supply(NamedTuple):
    """What one choice gives to others, as ends of the sentence "X, which ..."."""

    has: str
    lacks: str


_PYTHON: dict[str, type] = {"int": int, "float": float, "bool": bool, "text": str, "choice": str}
_KEY = set("type default range at_least at_most longest unit doc shared with keys choices".split())
_CHOICE = {"doc", "part", "supplies", "needs", "excludes", "keys"}
PLUGIN_KEYS = ("strategy", "reconcile")  # keys that take choices from outside the checkout
LEAST_REPLAY = 1.0  # s of replay_window with advertisements
PLUGIN_HINT = f"one from outside, whose file {outside.PARTS[1]} names (docs/how-to/plugins.md)"


@cache
def keys() -> dict[str, Key]:
    """All keys in the order of config.toml, with the choices from outside the checkout. Raises PluginError."""
    found = dict(builtin_keys())
    for part in outside.discover(outside.PARTS):
        for key, name, choice in _choices_from_outside(part):
            if taken := [other for other in PLUGIN_KEYS if name in found[other].choices]:
                raise PluginError(f"{part.source}: {name}: a node.{taken[0]} has that name already; give it another")
            found[key] = found[key]._replace(choices={**found[key].choices, name: choice})
    return found


@cache
def builtin_keys() -> dict[str, Key]:
    """The same without what comes from outside."""
    return keys_from(read("config.toml"))


def _choices_from_outside(part: Plugin) -> Iterator[tuple[str, str, Choice]]:
    """(key, name, choice) of what a file of PARTS declares, in the form of config.toml. Raises PluginError."""
    tables = part.value
    if not isinstance(tables, dict) or not all(isinstance(table, dict) for table in tables.values()):
        raise PluginError(
            f'{part.source}: found {type(tables).__name__} as PARTS; give {{"strategy": {{NAME: '
            f'{{"part": CLASS, "doc": ...}}}}}}'
        )
    for key, table in tables.items():
        if key not in PLUGIN_KEYS:
            raise PluginError(f"{part.source}: found {key!r} in PARTS; an outside part can be a {_or(PLUGIN_KEYS)}")
        for name, inner in table.items():
            yield key, name, _choice_from_outside(part, f"{part.source}: [{key}.{name}]", name, inner)


def _choice_from_outside(part: Plugin, where: str, name: object, table: object) -> Choice:
    if not isinstance(name, str) or not name.isidentifier() or len(name) > 64 or not isinstance(table, dict):
        raise PluginError(
            f"{where}: found {type(table).__name__} under {str(name)[:64]!r}; expected a name of letters, digits and "
            "_, and a table"
        )
    made = table.get("part")
    if not isinstance(made, type):
        raise PluginError(f"{where} part: found {'nothing' if made is None else repr(made)[:64]}; give the class")
    words = {key: table.get(key, ()) for key in ("supplies", "needs", "excludes", "keys")}
    if odd := [
        key
        for key, value in words.items()
        if isinstance(value, str) or not all(isinstance(word, str) for word in value)
    ]:
        raise PluginError(f"{where} {odd[0]}: found {words[odd[0]]!r}; give a list of texts")
    for key, known in (
        ("supplies", supplies()),
        ("needs", supplies()),
        ("excludes", supplies()),
        ("keys", builtin_keys()),
    ):
        if strange := [word for word in words[key] if word not in known]:
            near = (
                f"; known are {', '.join(known)}"
                if key != "keys"
                else "; give keys of [node], as docs/reference/node-settings.md lists them"
            )
            raise PluginError(f"{where} {key}: found {strange[0]!r}, which is none{near}")
    try:
        choice = _choice(where, name, {key: value for key, value in table.items() if key != "part"})
    except SchemaError as error:
        raise PluginError(f"{error}; docs/how-to/plugins.md has an example") from None
    return choice._replace(plugin=part._replace(name=name, value=made))


def selected_plugins(values: Mapping[str, Any]) -> dict[str, Plugin]:
    """By key the parts from outside the checkout that this configuration has."""
    chosen = {name: keys()[name].choices.get(values[name]) for name in PLUGIN_KEYS}
    return {name: choice.plugin for name, choice in chosen.items() if choice is not None and choice.plugin is not None}


@cache
def supplies() -> dict[str, Supply]:
    return {name: Supply(**table) for name, table in read("config.toml")["supplies"].items()}


@cache
def defaults() -> dict[str, Any]:
    return {name: key.default for name, key in keys().items()}


def includes_defaults(given: Collection[str]) -> bool:
    """Whether a table [node] with these keys lists the defaults too, as a run directory's does."""
    return 2 * len(given) > len(keys())


def keys_from(tables: Mapping[str, Any]) -> dict[str, Key]:
    """The same from the tables themselves; SchemaError if one of them is wrong."""
    found = {name: _key(name, table) for name, table in tables.items() if name != "supplies"}
    for key in found.values():
        where = f"config.toml: [{key.name}]"
        named = {
            key.at_least,
            key.at_most,
            *key.keys,
            *(name for choice in key.choices.values() for name in choice.keys),
        }
        if strange := sorted(named - {"", *found}):
            raise SchemaError(f"{where} names the key {strange[0]}, which is none")
        words = {
            key.needs,
            *(word for choice in key.choices.values() for word in (*choice.supplies, *choice.needs, *choice.excludes)),
        }
        if strange := sorted(words - {"", *tables["supplies"]}):
            raise SchemaError(f"{where} names {strange[0]}, which is not in [supplies]")
        if list(_value_faults(key, key.default)) or type(key.default) is not key.python:
            raise SchemaError(f"{where} default: {key.default!r} is not what the key takes")
    return found


def _key(name: str, table: Mapping[str, Any]) -> Key:
    where = f"config.toml: [{name}]"
    if strange := sorted(set(table) - _KEY):
        raise SchemaError(f"{where} {strange[0]}: no such key; known are {', '.join(sorted(_KEY))}")
    if missing := sorted({"type", "default", "doc"} - set(table)):
        raise SchemaError(f"{where} {missing[0]}: is missing")
    if table["type"] not in _PYTHON:
        raise SchemaError(f"{where} type: {table['type']!r} is none of {', '.join(_PYTHON)}")
    if (table["type"] in ("int", "float")) != ("range" in table) or (table["type"] == "choice") != ("choices" in table):
        raise SchemaError(f"{where}: a number has a range, a choice has choices, and nothing else has them")
    choices = {
        choice: _choice(f"config.toml: [{name}.choices.{choice}]", choice, inner)
        for choice, inner in table.get("choices", {}).items()
    }
    low, high = table.get("range", (0, 0))
    return Key(
        name,
        table["type"],
        table["default"],
        table["doc"],
        table.get("unit", ""),
        (low, high) if "range" in table else None,
        table.get("at_least", ""),
        table.get("at_most", ""),
        table.get("longest", 0),
        table.get("with", ""),
        tuple(table.get("keys", ())),
        choices,
        table.get("shared", False),
    )


def _choice(where: str, name: str, table: Mapping[str, Any]) -> Choice:
    if strange := sorted(set(table) - _CHOICE):
        raise SchemaError(f"{where} {strange[0]}: no such key; known are {', '.join(sorted(_CHOICE))}")
    if "doc" not in table:
        raise SchemaError(f"{where} doc: is missing")
    lists: dict[str, Any] = {key: tuple(table.get(key, ())) for key in ("supplies", "needs", "excludes", "keys")}
    return Choice(name, table["doc"], table.get("part", ""), **lists)


# ---- what cannot be --------------------------------------------------------------------------------


def value_errors(values: Mapping[str, Any]) -> Iterator[Finding]:
    """The values, of all keys, that cannot be, each of its type: by themselves, or beside a key that bounds them."""
    for name, key in keys().items():
        value = values[name]
        yield from _value_faults(key, value)
        low, high = ([f"node.{other} = {values[other]:g}"] if other else [] for other in (key.at_least, key.at_most))
        if low and value < values[key.at_least] or high and value > values[key.at_most]:
            within = f"at least {low[0]}" if low else f"at most {high[0]}"
            yield name, f"{value:g}", f"a number from {low[0]} to {high[0]}" if low and high else within
    if values["advertisements"] == "on" and values["replay_window"] < LEAST_REPLAY:
        found = f'{values["replay_window"]:g} with node.advertisements = "on"'
        yield (
            "replay_window",
            found,
            f"at least {LEAST_REPLAY:g}, because a new publisher's first events arrive by replay",
        )


def _value_faults(key: Key, value: Any) -> Iterator[Finding]:
    if key.range is not None and not key.range[0] <= value <= key.range[1]:
        yield key.name, f"{value:g}", f"a number from {key.range[0]:g} to {key.range[1]:.10g}"
    if key.longest and len(value) > key.longest:
        yield key.name, f"{len(value)} characters", f"at most {key.longest}"
    if key.choices and value not in key.choices:
        yield (
            key.name,
            _shown(value),
            f"{_or(key.choices)}, or {PLUGIN_HINT}" if key.name in PLUGIN_KEYS else _or(key.choices),
        )


def conflicts(values: Mapping[str, Any]) -> Iterator[Finding]:
    """The choices that do not go together, each of them one that there is: what one needs and no other supplies, or
    what it excludes and another supplies."""
    chosen = {name: key.choices[values[name]] for name, key in keys().items() if key.choices}
    for name, choice in chosen.items():
        for supply, by in _amiss(name, choice, chosen):
            yield _finding(name, choice, supply, by, chosen)
    if values["advertisements"] == "on" and values["strategy"] == "wrapped" and values["hierarchical"]:
        yield "hierarchical", 'true with node.advertisements = "on"', "use only one of the two"
    if "exchanges" in enabled_features(values) and not values["retransmission"]:
        yield "retransmission", "false with a choice that exchanges links on purpose", "an exchange needs true"


def enabled_features(values: Mapping[str, Any]) -> set[str]:
    """What the choices of a configuration supply."""
    return {supply for name, key in keys().items() if key.choices for supply in key.choices[values[name]].supplies}


def _amiss(name: str, choice: Choice, chosen: Mapping[str, Choice]) -> Iterator[tuple[str, str]]:
    """What this choice of a key finds missing or excludes beside those of the other keys, and the key that could supply
    it or does; of each such key the first."""
    told = set()
    for supply in (*choice.needs, *choice.excludes):
        supplier = next((key for key, other in chosen.items() if key != name and supply in other.supplies), None)
        by = supplier or _supplier(supply)
        if (supplier is None) == (supply in choice.needs) and by not in told:
            told.add(by)
            yield supply, by


def _supplier(supply: str) -> str:
    """The key whose choices supply this."""
    return next(name for name, key in keys().items() for choice in key.choices.values() if supply in choice.supplies)


def _suppliers(supply: str) -> tuple[str, ...]:
    return tuple(choice.name for choice in keys()[_supplier(supply)].choices.values() if supply in choice.supplies)


def _finding(name: str, choice: Choice, supply: str, by: str, chosen: Mapping[str, Choice]) -> Finding:
    """What would do: the choices of the other key that mend this, and those of this key that go with all others."""
    words, lacking = supplies()[supply], supply in choice.needs
    found = (
        f"{_shown(choice.name)} with node.{by} = {_shown(chosen[by].name)}, which "
        f"{words.lacks if lacking else words.has}"
    )
    others = [
        other.name
        for other in keys()[by].choices.values()
        if (supply in other.supplies) == lacking
        and set(other.supplies).isdisjoint(choice.excludes)
        and all(need in choice.supplies for need in other.needs if _supplier(need) == name)
    ]
    own = [other.name for other in keys()[name].choices.values() if not list(_amiss(name, other, chosen))]
    cures = [f"node.{key} = {_or(names)}" for key, names in ((by, others), (name, own)) if names]
    return name, found, "use " + ", or ".join(cures)


def unused_keys(values: Mapping[str, Any]) -> Iterator[tuple[tuple[str, ...], str]]:
    """(keys, what it would take) of keys that nothing looks at in this configuration."""
    present = enabled_features(values)
    without: dict[str, list[str]] = {}
    for name in keys():
        users = _users(name)
        at_work = [
            by
            for by, choices in users.items()
            if values[by] in choices and (not keys()[by].needs or keys()[by].needs in present)
        ]
        if users and not at_work:
            missing = {keys()[by].needs for by, choices in users.items() if values[by] in choices}
            cures = {_supplier(need): _suppliers(need) for need in missing} or users
            cure = ", or ".join(f"node.{by} = {_or(choices)}" for by, choices in cures.items())
            without.setdefault(cure, []).append(name)
    for cure, names in without.items():
        yield tuple(names), cure
    if "tables" not in present:
        undigested = values["tree"] == "maodv" and ("renewals" in present or "told" not in present)
        yield ("digest", "reconcile") if undigested else ("reconcile",), 'node.strategy = "subscription"'
    if "leases" in present and "covered" not in present:
        yield ("variant",), 'node.forwarding = "covering" or "merging"'
    if values["hello_up"] == 1:  # the beacon that has just come is enough
        yield ("hello_window",), "node.hello_up above 1"
    if values["forwarding"] == "flooding":
        yield ("hierarchical", "replay_window", "hop_delay_min"), "subscriptions that are forwarded"


def shared_settings(values: Mapping[str, Any]) -> dict[str, str]:
    """The settings that all nodes need in common and that this configuration uses, as text by key."""
    unused = {name for names, _ in unused_keys(values) for name in names}
    return {name: as_text(values[name]) for name, key in keys().items() if key.shared and name not in unused}


def as_text(value: object) -> str:
    """A setting's value, the same for 30 and 30.0."""
    return str(value).lower() if isinstance(value, bool) else value if isinstance(value, str) else f"{value:.10g}"


def dependent_keys(name: str) -> tuple[str, ...]:
    """The keys that one choice or another of this key looks at, in the order of config.toml."""
    return tuple(key for key in keys() if name in _users(key))


@cache
def _users(name: str) -> dict[str, tuple[str, ...]]:
    """By key the choices that look at this key; nothing where the node itself does."""
    users = {
        by: tuple(
            choice.name for choice in key.choices.values() if name in choice.keys or name in key.keys and choice.part
        )
        for by, key in keys().items()
    }
    return {by: choices for by, choices in users.items() if choices}


def _shown(value: object) -> str:
    return json.dumps(value) if isinstance(value, str) else str(value)


def _or(names: Any) -> str:
    """ "a", "b" or "c"."""
    *most, last = map(_shown, names)
    return f"{', '.join(most)} or {last}" if most else last
