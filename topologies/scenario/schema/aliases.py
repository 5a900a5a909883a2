"""BonnMotion's parameter names as aliases in [mobility], such as `minspeed` and `maxspeed` for `speed`."""

from collections.abc import Collection, Iterator
from typing import Any

from roamcast.mobility.models import MODELS
from roamcast.topologies.scenario.keys import PAIRS
from roamcast.topologies.scenario.schema.mobility import kind_of

PAIR_OF = {name: pair for pair, names in PAIRS.items() for name in names}
# Hints for the keys of a .params file that a model may lack.
_HINTS = {
    "nn": "use hosts.count",
    "duration": "use run.duration",
    "randomSeed": "use run.seed",
    "ignore": "leave it out, because this model can start in its steady state",
    "initGauss": "leave it out, because initial speeds are always uniform",
    **dict.fromkeys(("inputX", "inputY"), "use x and y"),
    **dict.fromkeys(("J", "z", "dim"), "leave it out; for a height, give area = [x, y, z]"),
    "circular": "leave it out, because models always use a rectangle",
    **dict.fromkeys(("speedMean", "speedDelta"), "use speed = [speedMean - speedDelta, speedMean + speedDelta]"),
    **dict.fromkeys(("pauseMean", "pauseDelta"), "use pause = [pauseMean - pauseDelta, pauseMean + pauseDelta]"),
}


class Aliases:
    """Replaces the aliases in an unvalidated table by pairs, and remembers them for error messages."""

    def __init__(self, table: Any) -> None:
        model = MODELS.get(kind_of(table) or "")
        fields = model.model_fields if model else {}
        self.conflicts: list[tuple[str, str, str]] = []  # key, the value found, hint
        self._written: dict[str, str] = {}
        for pair, names in PAIRS.items():
            given = {name: table.pop(name) for name in names if pair in fields and name in table}
            if not given:
                continue
            key = f"mobility.{next(iter(given))}"
            if pair in table:
                self.conflicts.append((key, f"{pair} as well", f"give either {pair} or {' and '.join(names)}"))
                continue
            defaults = fields[pair].default
            if fields[pair].is_required():
                defaults = (1.0, 1.0)  # placeholders, so that a missing half is reported only once
                self.conflicts += [(key, f"no {name}", "give both") for name in names if name not in given]
            table[pair] = [given.get(name, default) for name, default in zip(names, defaults)]
            self._written |= {f"{pair}[0]": names[0], f"{pair}[1]": names[1], pair: " and ".join(given)}

    def as_written(self, problem: str) -> str:
        """Return the problem with the key as the user wrote it."""
        for key, alias in self._written.items():
            problem = problem.replace(f": mobility.{key}: ", f": mobility.{alias}: ", 1)
        return problem


def keys(fields: Collection[str]) -> Iterator[str]:
    """Yield the fields and their aliases."""
    for field in fields:
        yield from (field, *PAIRS.get(field, ()))


def hint_for(key: str, fields: Collection[str]) -> str | None:
    """Return a hint for a BonnMotion key that a model with these fields lacks, or capitalizes differently."""
    same = [known for known in keys(fields) if known.lower() == key.lower()]
    return f'did you mean "{same[0]}"?' if same else _HINTS.get(key)
