"""Notes on what a scenario on top of another may not expect: tables that it displaces, and keys that it inherits
although it replaces what they describe. The finished scenario no longer shows either."""

from __future__ import annotations

import json
import os
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from roamcast.mobility.models import MODELS
from roamcast.node.schema.config import spells_out
from roamcast.topologies import defaults, loader
from roamcast.topologies.schema.mobility import Trace, kind_of
from roamcast.topologies.schema.radio import AnyRadio, LogDistanceRadio
from roamcast.topologies.schema.run import Run
from roamcast.topologies.spelling import PAIRS

FILES = ("trace", "file")  # keys whose values are paths
# key -> the keys beside it that describe its value
DESCRIBED = {
    "choice": ("weights",),
    "trace": tuple(key for key in Trace.model_fields if key != "trace"),
    "file": ("origin",),
    "name": ("parameters",),
    "mode": ("modeDelta",),
    "walk": ("within",),
    "sensitivity": ("data_sensitivity",),
    "reference_distance": ("reference_loss",),
}
DEFAULTS = {  # of the keys in DESCRIBED
    "mode": "t",
    **{key: LogDistanceRadio.model_fields[key].default for key in ("sensitivity", "reference_distance")},
}
# keys of [mobility] by which different models say the same
ALIKE = (("speed", *PAIRS["speed"], "meanSpeed"), ("pause", *PAIRS["pause"], "pauseProb", "maxPause"), ("speedStdDev",))


@dataclass(frozen=True)
class Inherited:
    """Scenarios are equal however they were put together."""

    notes: tuple[str, ...] = field(default=(), compare=False)


def inherited(layers: Sequence[tuple[Path, loader.Tables]]) -> Inherited:
    """`layers`: as from `file.layers`, the topmost first."""
    notes: list[str] = []
    below: loader.Tables = {}
    folder = layers[0][0].parent  # the paths of bases are absolute
    direct: list[loader.Tables] = []  # what the scenario would be if all layers above each one were a single file
    for at, (_, own) in reversed(list(enumerate(layers))):
        above = loader.whole(layers[: at + 1])
        # a layer above may have settled a note, or want what this one's model had no use for
        keys = {_key(note) for note in _of_layer(below, own, folder)} | {f"{name}.model" for name in loader.KINDS}
        notes += (note for note in _of_layer(below, above, folder) if _key(note) in keys)
        direct.append(loader.on_top(below, above))
        if _is_other_source(_table(below, "mobility"), _table(above, "mobility"), folder):
            del direct[-1]["mobility"]
        below = loader.on_top(below, own)
    for name in loader.KINDS:
        notes += _dropped(name, [_table(tables, name) for tables in direct], _table(below, name))
    return Inherited(tuple(dict.fromkeys(notes)))


def _is_other_source(old: loader.Tables, new: loader.Tables, folder: Path) -> bool:
    """Whether another trace or model from outside replaces the one that the old keys describe."""
    return any(key in old and key in new and _differ(key, old[key], new[key], folder) for key in ("trace", "name"))


def _dropped(name: str, direct: Sequence[loader.Tables], real: loader.Tables) -> Iterator[str]:
    """Keys that the last model would inherit, but for another model in between."""
    given = {"model", *real}
    for pair, halves in PAIRS.items():
        if pair in real or given.issuperset(halves):
            given |= {pair, *halves}
    if lost := list(dict.fromkeys(key for table in direct for key in table if key not in given)):
        one = len(lost) == 1
        yield (
            f"{name}.model: {', '.join(lost)} {'does' if one else 'do'} not reach this scenario from its base, because "
            f"another model in between drops {'it' if one else 'them'}; repeat what you want to keep"
        )


def _key(note: str) -> str:
    return note.partition(": ")[0]


def _of_layer(below: loader.Tables, own: loader.Tables, folder: Path) -> Iterator[str]:
    if below and own:
        merged = loader.on_top(below, own)
        yield from _notes(below, own, merged, folder, ())
        for kind in (_model, _radio, _generator, _ends, _window, _programs, _names, _numbers):
            yield from kind(below, own, merged)


def _notes(
    below: Mapping[str, Any], above: Mapping[str, Any], merged: Mapping[str, Any], folder: Path, place: tuple[str, ...]
) -> Iterator[str]:
    for name, new in above.items():
        if name not in below and name not in DEFAULTS:
            continue
        old, key = below.get(name, DEFAULTS.get(name)), loader.dotted((*place, name))
        if place and old and isinstance(old, dict) and new == {}:  # a heading such as [node] may well stand alone
            yield f"{key}: an empty table removes nothing, so it inherits {', '.join(list(old)[:3])}; leave it out"
        elif isinstance(old, dict) and isinstance(new, dict):
            yield from _notes(old, new, merged[name], folder, (*place, name))
        elif _are_tables(old) and _are_tables(new):
            if lost := len(set(map(_text, old)) - set(map(_text, new))):
                yield (
                    f"{key}: this list replaces the one that it would inherit, which drops {lost} of its "
                    f"{len(old)} tables; repeat those that you want to keep"
                )
        elif _differ(name, old, new, folder):
            if kept := [other for other in DESCRIBED.get(name, ()) if merged.get(other) and other not in above]:
                yield (
                    f"{key}: the new value inherits {', '.join(kept)} from the one that it replaces; repeat or "
                    f"change {'it' if len(kept) == 1 else 'them'}"
                )


def _model(below: loader.Tables, own: loader.Tables, merged: loader.Tables) -> Iterator[str]:
    """Speeds and pauses that a new model has other keys for, and so takes its defaults; pauses that it lacks."""
    old, new = _table(below, "mobility"), _table(merged, "mobility")
    if kind_of(new) == "outside" and "parameters" not in new and kind_of(old) in MODELS and old:
        yield "mobility.model: a model from outside inherits no area, speed or pause; give it parameters"
    if (model := MODELS.get(kind_of(new) or "")) is None:
        return
    for keys in ALIKE:
        lost, wanted = [key for key in keys if key in old], [key for key in keys if key in model.model_fields]
        if lost and wanted and new.keys().isdisjoint(keys):
            yield (
                f"mobility.model: the new model does not inherit {', '.join(lost)}; give {' or '.join(wanted)}, or "
                "it uses its default"
            )
    pauses = [key for key in ("pause", *PAIRS["pause"], "pauseProb") if old.get(key, 0) not in (0, [0, 0])]
    if pauses and "speed" in model.model_fields and "pause" not in model.model_fields:
        yield f"mobility.model: the new model never pauses, so it drops {', '.join(pauses)}"


def _radio(below: loader.Tables, own: loader.Tables, merged: loader.Tables) -> Iterator[str]:
    """How far the base's radio reaches, which another model says with other keys."""
    old, new = (
        [key for key in _table(tables, "radio") if key != "model" and key not in AnyRadio.model_fields]
        for tables in (below, merged)
    )
    if "obstacles" in old and "obstacles" not in new:
        yield "radio.model: the new model does not inherit the obstacles, which only log_distance has"
    reach = set(new) & {"range", "tx_power", "sensitivity"}
    if not reach and (lost := [key for key in old if key != "obstacles" and key not in new]):
        wanted = "tx_power or sensitivity" if "range" in lost else "range"
        yield (
            f"radio.model: the new model does not inherit {', '.join(lost[:3])}; give {wanted}, or it uses its default"
        )


def _generator(below: loader.Tables, own: loader.Tables, merged: loader.Tables) -> Iterator[str]:
    old, new = _table(below, "workload"), _table(merged, "workload")
    if "kinds" not in new and defaults.is_explicit(old) != defaults.is_explicit(new):
        yield (
            f"workload: this switches {'off' if defaults.is_explicit(new) else 'on'} the generator, because it inherits "
            "no workload.kinds; give kinds = 20 to have the generator's events, or 0 for none"
        )
    is_added = defaults.is_explicit(new) and not defaults.is_explicit(old) and "kinds" not in _table(own, "workload")
    if is_added and new.get("kinds"):
        yield (
            f"workload: the generator stays on, because it inherits kinds = {new['kinds']}; give kinds = 0 and "
            "subscriptions = 0 for explicit events only, or repeat kinds"
        )
    is_started = old.get("kinds") == 0 != new.get("kinds")
    if is_started and new.get("subscriptions") == 0 and "subscriptions" not in _table(own, "workload"):
        yield (
            "workload.kinds: the generator inherits subscriptions = 0 from a scenario without it, so it only "
            "publishes; give subscriptions = 2 to have it subscribe too, or repeat the 0"
        )


def _ends(below: loader.Tables, own: loader.Tables, merged: loader.Tables) -> Iterator[str]:
    """Times at which measuring, publishing or subscribing ends, which were chosen for a shorter run."""
    old, new = (_table(tables, "run").get("duration") for tables in (below, merged))
    if isinstance(old, int | float) and isinstance(new, int | float) and new > old:
        given = set(_end_keys(own))
        if _is_written_out(merged):
            given.add("run.window")  # which has a note of its own then
        if kept := [key for key in _end_keys(merged) if key not in given]:
            yield (
                f"run.duration: the longer run inherits {', '.join(kept[:3])}, chosen for {old:g} s; repeat or "
                f"change {'it' if len(kept) == 1 else 'them'}"
            )


def _window(below: loader.Tables, own: loader.Tables, merged: loader.Tables) -> Iterator[str]:
    """A window that does not widen as the default one would. One that is too wide has a note of its own."""
    old, new = _table(below, "run"), _table(own, "run")
    if "window" not in old or "window" in new or _is_written_out(merged):
        return
    for key in ("warm_up", "deadline"):
        was, now = old.get(key, Run.model_fields[key].default), new.get(key)
        if isinstance(was, int | float) and isinstance(now, int | float) and now < was:
            yield f"run.{key}: the inherited run.window stays as it is, so no more events are measured; give a window"


def _end_keys(tables: loader.Tables) -> list[str]:
    workload = _table(tables, "workload")
    places = {"run": (_table(tables, "run"), "window"), "workload": (workload, "until")}
    for name in ("publish", "subscribe"):
        if _are_tables(rows := workload.get(name, [])):
            places |= {f"workload.{name}[{k}]": (row, "until") for k, row in enumerate(rows)}
    return [f"{place}.{key}" for place, (table, key) in places.items() if isinstance(table, dict) and key in table]


def _programs(below: loader.Tables, own: loader.Tables, merged: loader.Tables) -> Iterator[str]:
    """Exceptions for single hosts, which also hold against a new value for all."""
    old, new = _table(below, "hosts"), _table(own, "hosts")
    for key in ("command", "node"):
        kept = [host for host in old if key in _table(old, host) and key not in _table(new, host)]
        if kept and key in new and new[key] != old.get(key):
            yield (
                f"hosts.{key}: the inherited {', '.join(loader.dotted(('hosts', host, key)) for host in kept[:3])} still "
                f"{'overrides' if len(kept) == 1 else 'override'} the new value; repeat or change the exceptions"
            )


def _names(below: loader.Tables, own: loader.Tables, merged: loader.Tables) -> Iterator[str]:
    old, new = _table(below, "hosts"), _table(merged, "hosts")
    if "names" in old and "names" not in new:
        yield "hosts.count: the hosts do not inherit their names; give hosts.names instead to keep them"
    was, now = old.get("names"), new.get("names")
    if isinstance(was, list) and isinstance(now, list):
        former = set(map(str, was))
        if moved := next(((a, b) for a, b in zip(now, was) if a != b and str(a) in former), None):
            yield (
                f"hosts.names: {_text(moved[0])} takes the id of {_text(moved[1])}, with any inherited movement and "
                "whatever names that host by number; keep the order, and add new names at the end"
            )
    is_assumed = new.get("numbers") == "ids" and "numbers" not in _table(own, "hosts") and _is_written_out(below)
    if is_assumed and (bare := defaults.numbered(own)):
        yield (
            f"{bare[0]}: a number is an id here, because a scenario with all defaults written out passes on "
            'hosts.numbers = "ids"; put names in quotes, or repeat hosts.numbers'
        )


def _numbers(below: loader.Tables, own: loader.Tables, merged: loader.Tables) -> Iterator[str]:
    old, new = (_table(tables, "hosts").get("numbers") == "names" for tables in (below, merged))
    if old != new and (kept := sorted(set(defaults.numbered(merged)) - set(defaults.numbered(own)))):
        yield (
            f"hosts.numbers: the inherited {', '.join(kept[:3])} now {'means' if len(kept) == 1 else 'mean'} "
            f"{'names, not ids' if new else 'ids, not names'}; give those hosts again, or put their names in quotes"
        )


def _is_written_out(tables: loader.Tables) -> bool:
    return spells_out(_table(tables, "node"))


def _table(tables: loader.Tables, name: str) -> loader.Tables:
    table = tables.get(name)
    return table if isinstance(table, dict) else {}


def _are_tables(value: object) -> bool:
    return isinstance(value, list) and bool(value) and isinstance(value[0], dict)


def _text(table: object) -> str:
    return json.dumps(table, sort_keys=True, default=str)


def _differ(name: str, old: object, new: object, folder: Path) -> bool:
    if name in FILES and isinstance(old, str) and isinstance(new, str):
        return os.path.abspath(folder / old) != os.path.abspath(folder / new)
    return old != new
