"""Reads scenario files: TOML within bounds, one scenario on top of another (`base = "..."`), values set from
outside."""

from __future__ import annotations

import copy
import difflib
import json
import os
import re
import tomllib
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any

from roamcast.mobility import TraceError
from roamcast.mobility.io.detect import format_of
from roamcast.mobility.models import MODELS
from roamcast.node.schema import secret
from roamcast.topologies.errors import ScenarioError, line, show
from roamcast.topologies.schema.mobility import kind_of
from roamcast.topologies.schema.radio import AnyRadio
from roamcast.topologies.spelling import PAIRS

Tables = dict[str, Any]
MOST_BYTES = 12 << 20  # of a scenario; 100,000 places, as a run directory has them, take ten of these twelve MiB
MOST_PARTS = 8  # of a dotted key, for which tomllib takes memory with their square
MOST_BASES = 16  # files one on top of another
BASE = "base"  # the key that names the file below
SHUT_OUT = {"hosts": ("count", "names")}  # keys of a table of which a file on top replaces all by giving one
PATHS = ("mobility.trace", "workload.log", "radio.obstacles.file", "mininet.topology")  # keys that name files
_WITH_PATHS = {key.partition(".")[0] for key in PATHS}
# tables of several kinds, and the kind of one that does not say
KINDS = {"mobility": "random_waypoint", "radio": "unit_disk"}
_PART = r"""(?:[\w-]++|"(?:[^"\\\n]|\\.)*+"|'[^'\n]*+')[ \t]*+\.[ \t]*+"""
_NAME = re.compile(r"""\s*+(?:("(?:[^"\\\n]|\\.)*+"|'[^'\n]*+')|([\w-]++))\s*+(\.|\Z)""")
_DEEP_KEY = re.compile(rf"""(?<![\w'"-])(?:{_PART}){{{MOST_PARTS}}}""")


def read(path: Path) -> Tables:
    """The tables of one file. Raises ScenarioError, one line."""
    try:
        if path.exists() and not path.is_file() and not path.is_dir():  # a pipe would wait, a device never end
            raise ScenarioError([f"{path}: not a file; give a scenario file"])
        with path.open("rb") as file:
            data = file.read(MOST_BYTES + 1)
        if len(data) > MOST_BYTES:
            raise ScenarioError(
                [f"{path}: more than {MOST_BYTES >> 20} MiB; give a scenario, with movement in a trace"]
            )
        text = data.decode("utf-8-sig").replace("\r\n", "\n").replace("\r", "\n")
        if deep := _DEEP_KEY.search(text):
            number = text.count("\n", 0, deep.start()) + 1
            raise ScenarioError(
                [
                    f"{path}: line {number}: found a key of more than {MOST_PARTS} parts; give a "
                    "scenario, whose keys have fewer"
                ]
            )
        tables = tomllib.loads(text)
    except FileNotFoundError:
        raise ScenarioError([f"{path}: no such file; {instead(path)}"]) from None
    except OSError as error:
        raise ScenarioError([f"{path}: cannot be read: {error.strerror}; give a scenario file"]) from None
    except UnicodeDecodeError:
        raise ScenarioError([_as_trace(path) or f"{path}: not a text file; give a scenario in TOML"]) from None
    except tomllib.TOMLDecodeError as error:
        raise ScenarioError([_as_trace(path) or f"{path}: not TOML: {error}; correct that line"]) from None
    except RecursionError:
        raise ScenarioError([f"{path}: lists or tables nested too deeply; give a scenario"]) from None
    except ValueError as error:  # a number of thousands of digits, a name with a zero byte
        raise ScenarioError([f"{path}: cannot be read: {error}; give a scenario in TOML"]) from None
    if path.is_symlink():
        _refuse_namesakes(path, tables)
    return tables


def _as_trace(path: Path) -> str | None:
    """What to say of a trace that was given as a scenario; None for other files."""
    with suppress(TraceError):
        if path.suffix != ".toml" and format_of(path):
            return f"{path}: looks like a trace, not a scenario; `roamcast trace inspect {path}` shows how to use it"
    return None


def _refuse_namesakes(link: Path, tables: Tables) -> None:
    """Paths are relative to a symbolic link, but their author saw the folder of its target. Raises ScenarioError."""
    for key, value in flat({name: tables[name] for name in tables if name in (BASE, *_WITH_PATHS)}):
        if key in (BASE, *PATHS) and isinstance(value, str):
            here, there = link.parent / value, link.resolve().parent / value
            if os.path.exists(here) and os.path.exists(there) and not here.samefile(there):
                found = f"{show(value)} both next to this symbolic link and next to its target"
                raise ScenarioError([line(link, key, found, f"give {link.resolve()} itself, or a copy of it")])


def instead(path: Path) -> str:
    """What to give for a scenario that is not there: the file whose name is like it, in the same folder."""
    try:
        names = sorted(file.name for file in path.parent.glob("*.toml") if file.name != path.name)
    except (OSError, ValueError):
        names = []
    near = difflib.get_close_matches(path.name, names, 1, 0.8)
    if (name := path.name + ".toml") in names:
        near = [name]
    return f"did you mean {path.with_name(near[0])}?" if near else "give a scenario, such as topologies/park-30.toml"


def layers(path: Path) -> list[tuple[Path, Tables]]:
    """The file and what it extends, each with its own tables, the topmost first. Raises ScenarioError, one line."""
    tables = read(path)
    below = tables.pop(BASE, None)
    return [(path, tables), *(layers_below(path, below) if below is not None else ())]


def layers_below(path: Path, base: object) -> list[tuple[Path, Tables]]:
    """The same of the scenario that a file names as its base. Its paths are relative to itself, not to the file on
    top."""
    found: list[tuple[Path, Tables]] = []
    above, known = path, [path.resolve()]
    while base is not None:
        here = _below(above, base)
        if here.resolve() in known:
            circle = [one.name for one in known[known.index(here.resolve()) :]]
            raise ScenarioError(
                [
                    line(
                        above,
                        BASE,
                        f"a circle: {' extends '.join([*circle, circle[0]])}",
                        "leave out base in one of them",
                    )
                ]
            )
        if len(known) > MOST_BASES:
            raise ScenarioError(
                [line(above, BASE, f"more than {MOST_BASES} scenarios one on top of another", "give fewer")]
            )
        tables = read(here)
        base = tables.pop(BASE, None)
        _anchor(tables, here)
        found.append((here, tables))
        known.append(here.resolve())
        above = here
    return found


def _below(above: Path, base: object) -> Path:
    """The file that `above` names as its base. Raises ScenarioError."""
    cure = "give the path of a scenario, relative to this file"
    if not isinstance(base, str) or not base or "\0" in base:
        raise ScenarioError([line(above, BASE, show(base), cure)])
    path = above.parent / base
    try:
        if path.resolve().is_file():
            return path
    except (OSError, RuntimeError):  # links in a circle, a name too long
        pass
    near = instead(path)
    raise ScenarioError(
        [line(above, BASE, f"{show(base)}, which is not a file", near if near.startswith("did you mean") else cure)]
    )


def _anchor(tables: Tables, path: Path) -> None:
    for *sections, key in map(names_of, PATHS):
        table: object = tables
        for section in sections:
            table = table.get(section) if isinstance(table, dict) else None
        if isinstance(table, dict) and isinstance(table.get(key), str):
            table[key] = str(path.parent.absolute() / table[key])


def whole(found: Sequence[tuple[Path, Tables]]) -> Tables:
    """One set of tables from `layers`."""
    tables: Tables = {}
    for _, own in reversed(found):
        tables = on_top(tables, own)
    return tables


def replaced_lists(layers: Sequence[tuple[Path, Tables]]) -> tuple[str, ...]:
    """Return the keys of the lists of tables from which a file drops some tables of its base."""
    final = dict(flat(whole(layers)))
    replaced = []
    for key, old in (item for _, tables in layers[1:] for item in flat(tables)):
        new = final.get(key)
        if isinstance(old, list) and isinstance(new, list) and new and new != old:
            if any(isinstance(table, dict) and table not in new for table in old):
                replaced.append(key)
    return tuple(replaced)


def on_top(below: Tables, above: Mapping[str, Any], inner: bool = False) -> Tables:
    """Tables in which `above` adds keys and replaces values; a list replaces a list. A table [mobility] or [radio] of
    another kind inherits only the keys that both kinds have, and hosts.names replaces hosts.count; not in `inner`
    tables, where these names mean something else."""
    found = copy.deepcopy(below)
    for key, value in above.items():
        if isinstance(value, Mapping) and isinstance(found.get(key), dict):
            if not inner and _another_kind(key, found[key], value):
                found[key] = {name: found[key][name] for name in _shared(key, value) if name in found[key]}
            rivals = () if inner else SHUT_OUT.get(key, ())
            for name in rivals if any(name in value for name in rivals) else ():
                found[key].pop(name, None)
            found[key] = on_top(found[key], value, inner=True)
        else:
            found[key] = copy.deepcopy(value)
    return found


def _another_kind(key: str, below: Mapping[str, Any], above: Mapping[str, Any]) -> bool:
    def kind(table: Mapping[str, Any]) -> object:
        return "trace" if "trace" in table else table.get("model", "static" if "positions" in table else None)

    return key in KINDS and kind(above) is not None and kind(above) != (kind(below) or KINDS[key])


def _shared(key: str, above: Mapping[str, Any]) -> list[str]:
    """The keys that [radio] or [mobility] inherits from a table of another kind, because they mean the same there."""
    if key == "radio":
        return list(AnyRadio.model_fields)
    model = MODELS.get(kind_of(dict(above)) or "")
    fields = model.model_fields if model else {}
    open_pairs = [
        (pair, *halves)
        for pair, halves in PAIRS.items()
        if pair in fields and pair not in above and not above.keys() >= set(halves)
    ]
    return [name for names in open_pairs for name in names] + ["ignore"] * ("ignore" in fields)


def layer(values: Mapping[str, Any], below: Tables, source: str) -> Tables:
    """Values under dotted keys ("run.seed": 3) or as tables, as a file on top of `below` would have them. Raises
    ScenarioError, which names `source`."""
    tables: Tables = {}
    values = {dotted(names_of(key)): value for key, value in values.items()}
    for key in values:
        if not all(_is_open(below, names_of(table)) for table in _around(key)):
            raise _no_table(source, key)
    outer = {table for key in values for table in _around(key)}  # first, or they could replace what is set in them
    for key, value in sorted(values.items(), key=lambda item: (0, item[0]) if item[0] in outer else (1, "")):
        *sections, last = names_of(key)
        table = tables
        for section in sections:
            table = table.setdefault(section, {})
            if not isinstance(table, dict):
                raise _no_table(source, key)
        table |= on_top({last: table.get(last)}, {last: value}, inner=True)
    return tables


def _is_open(tables: Any, names: Sequence[str]) -> bool:
    """Whether there is a table or nothing under these names."""
    for name in names:
        tables = tables.get(name, {}) if isinstance(tables, dict) else None
    return isinstance(tables, dict)


def _no_table(source: str, key: str) -> ScenarioError:
    return ScenarioError([line(source, key, "a key inside a value that is not a table", "leave it out")])


def twice(values: Iterable[tuple[str, Any]]) -> str | None:
    """A key to which these dotted keys and tables give two values, if there is one."""
    keys = Counter(key for name, value in values for key, inner in flat({name: value}) if inner != {})
    return next((key for key, times in keys.items() if times > 1 or any(map(keys.get, _around(key)))), None)


def _around(key: str) -> list[str]:
    """The tables that hold a dotted key: a and a.b for a.b.c."""
    parts = names_of(key)[: MOST_PARTS + 1]
    return [dotted(parts[:count]) for count in range(1, len(parts))]


def names_of(key: str) -> list[str]:
    """The names in a dotted key. As in TOML, one with dots or other signs needs quotes. Raises ScenarioError."""
    names, at = [], 0
    with suppress(tomllib.TOMLDecodeError):
        while match := _NAME.match(key, at):
            names.append(tomllib.loads(f"name = {match[1]}")["name"] if match[1] else match[2])
            if not match[3]:
                return names
            at = match.end()
    cure = 'give names joined by dots, and put one with other signs than _ and - in quotes: workload.event."a.b"'
    raise ScenarioError([f"found the key {show(key)}; {cure}"])


def dotted(names: Iterable[str]) -> str:
    """The key of these names, with quotes where they are needed."""
    return ".".join(name if re.fullmatch(r"[\w-]+", name) else json.dumps(name, ensure_ascii=False) for name in names)


def blamed(error: ScenarioError, found: Sequence[tuple[Path, Tables]]) -> ScenarioError:
    """The same problems, which name the first file, each told of the file that has its key: a value may come from a
    base."""
    top = found[0][0]

    def where(problem: str) -> str:
        said = re.match(r"([\w.-]+)(?:\[\d+\][\w.\[\]-]*)?: ", problem.removeprefix(f"{top}: "))
        parts = said[1].split(".") if said and problem.startswith(f"{top}: ") else []
        owner = next((path for path, tables in found if parts and _has(tables, parts)), top)
        return f"{owner}: {problem.removeprefix(f'{top}: ')}" if owner != top else problem

    return ScenarioError(map(where, error.problems), error.more)


def _has(tables: object, parts: Sequence[str]) -> bool:
    for part in parts:
        if not isinstance(tables, dict) or part not in tables:
            return False
        tables = tables[part]
    return True


def flat(tables: Mapping[str, Any], under: str = "") -> Iterator[tuple[str, Any]]:
    """Dotted keys and their values; an empty table is a value. Only the outermost names are dotted keys themselves."""
    for name, value in tables.items():
        key = f"{under}.{dotted([name])}" if under else dotted(names_of(name))
        if isinstance(value, dict) and value:
            yield from flat(value, key)
        else:
            yield key, value


def value_of(text: str) -> Any:
    """A value as it stands in a file; a text of letters, digits, _ and - needs no quotes. Raises ValueError,
    also for True and NaN, which are hardly meant as texts."""
    if re.fullmatch(r"[A-Za-z_][\w./-]*", text, re.ASCII) and text.lower() not in ("true", "false", "inf", "nan"):
        return text
    tables = tomllib.loads(f"value = {text}")  # its errors are ValueErrors
    if tables.keys() != {"value"}:
        raise ValueError(text)
    tomllib.loads(f"value = [{text}]")  # fails if # has turned the end of the text into a comment
    return tables["value"]


def has_secret(values: Mapping[str, Any]) -> bool:
    """Whether these values, under dotted keys or as tables, set a secret that others must not see."""
    return any(list(names_of(key)) == ["node", "secret"] and secret.is_private(value) for key, value in flat(values))
