"""BonnMotion's names in [mobility]: two numbers, such as `minspeed` and `maxspeed`, for one of our pairs."""

from __future__ import annotations

from collections.abc import Collection, Iterator
from typing import Any

from roamcast.mobility.models import MODELS
from roamcast.topologies.schema.mobility import kind_of

PAIRS = {"area": ("x", "y"), "speed": ("minspeed", "maxspeed"), "pause": ("minpause", "maxpause")}
PAIR_OF = {name: pair for pair, names in PAIRS.items() for name in names}
# advice for the keys of a .params file that a model may not have
_ADVICE = {
    "nn": "use hosts.count",
    "duration": "use run.duration",
    "randomSeed": "use run.seed",
    "ignore": "leave it out, because this model can start in its steady state",
    "initGauss": "leave it out, because initial speeds are always uniform",
    **dict.fromkeys(("inputX", "inputY"), "use x and y"),
    **dict.fromkeys(("J", "z", "dim", "circular"), "leave it out, because models always use a 2D rectangle"),
    **dict.fromkeys(("speedMean", "speedDelta"), "use speed = [speedMean - speedDelta, speedMean + speedDelta]"),
    **dict.fromkeys(("pauseMean", "pauseDelta"), "use pause = [pauseMean - pauseDelta, pauseMean + pauseDelta]"),
}


class Spelling:
    """Rewrites a model's unchecked table in place to use pairs, and remembers which names the user wrote."""

    def __init__(self, table: Any) -> None:
        model = MODELS.get(kind_of(table) or "")
        fields = model.model_fields if model else {}
        self.conflicts: list[tuple[str, str, str]] = []  # key, what was found, what to do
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
                defaults = (1.0, 1.0)  # stand-ins, so that a missing half is reported only once
                self.conflicts += [(key, f"no {name}", "give both") for name in names if name not in given]
            table[pair] = [given.get(name, default) for name, default in zip(names, defaults)]
            self._written |= {f"{pair}[0]": names[0], f"{pair}[1]": names[1], pair: " and ".join(given)}

    def as_written(self, problem: str) -> str:
        """The problem, under the key that the user wrote."""
        for ours, theirs in self._written.items():
            problem = problem.replace(f": mobility.{ours}: ", f": mobility.{theirs}: ", 1)
        return problem


def keys(fields: Collection[str]) -> Iterator[str]:
    """All keys that a model with these fields accepts."""
    for field in fields:
        yield from (field, *PAIRS.get(field, ()))


def advice(key: str, fields: Collection[str]) -> str | None:
    """What to do about a BonnMotion key that a model with these fields lacks. Capitalization differs by model."""
    same = [known for known in keys(fields) if known.lower() == key.lower()]
    return f'did you mean "{same[0]}"?' if same else _ADVICE.get(key)
