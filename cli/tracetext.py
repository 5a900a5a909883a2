"""The text that `roamcast trace` prints."""

from __future__ import annotations

import json
import re
from collections.abc import Mapping
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from mobility import Movement
    from mobility.statistics import Legs, Network

NAMES_SHOWN = 5
_OUTPUT_FLAGS = {  # in the errors of `mobility.write`
    "a radio range": "--range",
    "found a step": "found --sample",
    "give origin": "give --origin",
    "the format; give": "the format; give --to",
}


def flag(option: str) -> str:
    return "--" + option.replace("_", "-")


def with_flags(sentence: str) -> str:
    """Rewrite the reader options in a message as flags: `max_gap = 5` becomes `--max-gap 5`."""
    from mobility import Options

    names = "|".join(("format", *Options.model_fields))
    sentence = re.sub(r"\borigin = \[(\S+), (\S+)\]", r"origin = \1 \2", sentence)
    pattern = rf"\b({names}) =(?= )|(?<=raise )({names})\b|(?<=found )({names})(?= for a trace)"
    return re.sub(pattern, lambda match: flag(match[1] or match[2] or match[3]), sentence)


def with_output_flags(sentence: str) -> str:
    """Likewise for a message about writing."""
    for words, flagged in _OUTPUT_FLAGS.items():
        sentence = sentence.replace(words, flagged)
    return sentence


def facts(
    movement: Movement, format: str, legs: Legs | None, network: Network | None, radius: float | None
) -> list[str]:
    """Labeled lines about the trace as a whole."""
    from mobility.statistics import period

    names = ", ".join(movement.names[:NAMES_SHOWN]) + (", ..." if len(movement) > NAMES_SHOWN else "")
    rows = {
        "format": format + ("" if movement.links is None else " (contacts, no positions)"),
        "hosts": f"{len(movement):,} ({names})",
        "duration": f"{movement.duration:.12g} s" + (f" ({movement.lasts})" if movement.lasts else ""),
    }
    start, end = period(movement)
    if (start, end) != (0, movement.duration):
        rows["period"] = f"the statistics cover {end - start:.12g} s from {start:.15g} s"
    if movement.origin:
        rows["origin"] = f"latitude {movement.origin.latitude}, longitude {movement.origin.longitude}"
    if legs:
        sides = zip("xyz", *legs.area())
        rows["area"] = ", ".join(f"{axis} {low:z.1f} to {high:z.1f} m" for axis, low, high in sides)
        rows["pauses"] = f"{100 * legs.paused():.1f} % of the time"
    if network:
        within = f" within {radius:g} m" if radius else ""
        cut = (~network.complete()).sum()
        rows["contacts"] = f"{len(network.contacts):,}{within} ({cut:,} cut off by the start or end)"
        rows["pairs"] = f"{len(network.contacts_per_pair()):,} of {len(movement) * (len(movement) - 1) // 2:,} meet"
        if connected := network.over_time(network.partitions == 1):
            rows["connected"] = f"{100 * connected.mean:.1f} % of the time"
    else:
        rows["contacts"] = "give --range to see contacts, degree and partitions"
    return [f"{label:<11}{text}" for label, text in rows.items()]


def distributions(hosts: int, legs: Legs | None, network: Network | None) -> list[str]:
    """A table with a row per quantity; dashes if it has no values."""
    from mobility.statistics import spread

    rows = {"speed (m/s)": legs.speeds()} if legs else {}
    if network:
        if (network.hosts < hosts).any():
            rows["hosts present"] = network.over_time(network.hosts)
        rows |= {
            "mean node degree": network.over_time(network.degree()),
            "partitions": network.over_time(network.partitions),
            "link duration (s)": spread(network.durations()),
            "  not cut off": spread(network.durations()[network.complete()]),
            "inter-contact time (s)": spread(network.inter_contact_times()),
            "contacts per host": spread(network.contacts_per_host(hosts)),
            "contacts per pair": spread(network.contacts_per_pair()),
        }
    head = ["mean", "min", "10 %", "median", "90 %", "max"]
    table = {"": head} | {label: list(map(_number, row)) if row else ["-"] * len(head) for label, row in rows.items()}
    return [f"{label:<22}" + "".join(f" {cell:>8}" for cell in cells) for label, cells in table.items() if rows]


def _number(value: float) -> str:
    return f"{value:,.0f}" if value >= 100 else f"{value:.3g}"


def remarks(movement: Movement) -> list[str]:
    """A line for each note and each trouble."""
    lines = (*(f"note: {note}" for note in movement.notes), *(f"trouble: {one}" for one in movement.trouble))
    return [with_flags(line) for line in lines]


def scenario(movement: Movement, keys: Mapping[str, object]) -> list[str]:
    """A [mobility] table with `keys`, and a commented-out line for each choice that is still open."""
    from mobility.options import flags

    choices = {one.name: [f'"{choice}"' for choice in one.choices or ()] for one in flags()}
    lines = [f"{key} = {json.dumps(value, ensure_ascii=False)}" for key, value in keys.items()]
    for option in dict.fromkeys(trouble.option for trouble in movement.trouble):
        first, *others = choices[option] or ["..."]
        lines.append(f"# {option} = {first}" + (f"  # or {', '.join(others)}" if others else ""))
    todo = ", choose a value for each commented line" if movement.trouble else ""
    return [f"To use the trace in a scenario{todo}:", "", "[mobility]", *lines]
