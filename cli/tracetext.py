"""The text that `roamcast trace` prints, and what other commands say of a trace."""

from __future__ import annotations

import json
import re
from collections.abc import Iterable, Mapping
from typing import TYPE_CHECKING

from roamcast.cli.console import escape, info

if TYPE_CHECKING:
    from roamcast.mobility import Movement
    from roamcast.mobility.statistics import Legs, Network
    from roamcast.topologies import Scenario

NAMES_SHOWN = 5
BRIEF = 0.001  # s; hosts with a shorter contact only touched the edge of the range
SPIKE = 20  # a top speed of this many times the 90th percentile is suspicious ...
FAST = 50.0  # m/s; ... if it also exceeds this
JUMPED = 0.05  # of the distance on legs; if jumps cover more, the speeds mislead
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
    from roamcast.mobility import Options

    names = "|".join(("format", *Options.model_fields))
    sentence = re.sub(r"\borigin = \[(\S+), (\S+)\]", r"origin = \1 \2", sentence)
    advice = "(?:(?<=raise )|(?<=give )|(?<=use ))"
    pattern = rf"\b({names}) =(?= )|{advice}({names})\b(?! =)|(?<=found )({names})(?= for a trace)"
    return re.sub(pattern, lambda match: flag(match[1] or match[2] or match[3]), sentence)


def with_output_flags(sentence: str) -> str:
    """Likewise for a message about writing."""
    for words, flagged in _OUTPUT_FLAGS.items():
        sentence = sentence.replace(words, flagged)
    return sentence


def say_units(scenarios: Iterable[Scenario]) -> None:
    """Say once for each trace, and each way to read it, which units are assumed. Raises mobility.TraceError."""
    for line in dict.fromkeys(filter(None, (one.units() for one in scenarios))):
        info(escape(line))


def units(movement: Movement) -> list[str]:
    """A line on the units that are assumed, if any."""
    return [f"units: {movement.units}"] if movement.units else []


def facts(
    movement: Movement, format: str, legs: Legs | None, network: Network | None, radius: float | None
) -> list[str]:
    """Labeled lines about the trace as a whole."""
    from roamcast.mobility.statistics import period

    names = ", ".join(movement.names[:NAMES_SHOWN]) + (", ..." if len(movement) > NAMES_SHOWN else "")
    rows = {
        "format": format + ("" if movement.links is None else " (contacts, no positions)"),
        "units": movement.units,
        "hosts": f"{len(movement):,} ({names})",
        "duration": f"{movement.duration:.12g} s" + (f" ({movement.lasts})" if movement.lasts else ""),
    }
    start, end = period(movement)
    if (start, end) != (0, movement.duration):
        rows["period"] = f"the statistics cover {end - start:.12g} s from {start:.15g} s"
    if 0 < start < end == movement.duration:
        rows["duration"] = f"{end - start:.12g} s, ending at {rows['duration']}"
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
        if len(network.hosts) and network.hosts.max() == 1:
            rows["connected"] = "never more than one host at a time"
        elif connected := network.over_time(network.partitions == 1):
            rows["connected"] = f"{100 * connected.mean:.1f} % of the time"
    else:
        rows["contacts"] = "give --range to see contacts, degree and partitions"
    return [f"{label:<11}{text}" for label, text in rows.items() if text]


def distributions(hosts: int, legs: Legs | None, network: Network | None) -> list[str]:
    """A table with a row per quantity; dashes if it has no values."""
    from roamcast.mobility.statistics import spread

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


def remarks(movement: Movement, speeds_told: bool = False) -> list[str]:
    """A line for each note and each trouble. `speeds_told`: the caller prints `outliers` itself."""
    from roamcast.mobility import tail
    from roamcast.mobility.statistics import legs, period

    notes = (*movement.notes, *tail.notes(movement, *period(movement)))
    speeds = []
    if movement.links is None and len(movement):
        if not speeds_told and len((moves := legs(movement, *period(movement))).host):
            speeds = outliers(moves, None)
    lines = (*(f"note: {note}" for note in notes), *(f"trouble: {one}" for one in movement.trouble))
    return [*speeds, *map(with_flags, lines)]


def uncounted(movement: Movement, legs: Legs | None = None) -> list[str]:
    """Notes on what statistics and contacts leave out: the time before 0, and with `legs`, jumps."""
    from roamcast.mobility.statistics import before_zero, jumped, period

    lines = []
    if early := before_zero(movement):
        lines.append(
            f"note: the first {early:.15g} s are before 0 and are left out; use --time-zero first to include them"
        )
    if legs and (far := jumped(movement, *period(movement))) > JUMPED * (walked := float(legs.speed @ legs.seconds)):
        lines.append(
            f"note: jumps cover {_number(far)} m, which speeds and pauses leave out; with them, the mean speed is "
            f"{_number((far + walked) / legs.seconds.sum())} m/s"
        )
    return lines


def outliers(legs: Legs | None, network: Network | None) -> list[str]:
    """Notes on values that distort the statistics."""
    lines = []
    if legs and (speeds := legs.speeds()) and speeds.maximum > max(FAST, SPIKE * speeds.p90):
        lines.append(
            f"note: the top speed is {_number(speeds.maximum)} m/s, but the 90th percentile is {_number(speeds.p90)} "
            "m/s; if such moves are position errors, set --max-speed and --teleports"
        )
    if legs and network and (brief := (network.durations()[network.complete()] < BRIEF).sum()):
        lines.append(
            f"note: the statistics include contacts shorter than {1000 * BRIEF:g} ms ({brief:,} of "
            f"{len(network.contacts):,}); if paths are exactly one range apart, as on a grid, change --range slightly"
        )
    return lines


def scenario(movement: Movement, keys: Mapping[str, object], radius: float | None) -> list[str]:
    """A scenario with `keys` in [mobility], and a commented-out line for each choice that is still open."""
    from roamcast.mobility import tail
    from roamcast.mobility.io.options import flags
    from roamcast.mobility.statistics import period

    choices = {one.name: [f'"{choice}"' for choice in one.choices or ()] for one in flags()}
    lines = [f"{key} = {json.dumps(value, ensure_ascii=False)}" for key, value in keys.items()]
    for option in dict.fromkeys(trouble.option for trouble in movement.trouble):
        first, *others = choices[option] or ["..."]
        lines.append(f"# {option} = {first}" + (f"  # or {', '.join(others)}" if others else ""))
    todo = ", choose a value for each commented line" if movement.trouble else ""
    start, end = period(movement)
    end = tail.sound_end(movement, start, end)
    if start > 0 and all(trouble.option != "time_zero" for trouble in movement.trouble):
        lines.append(f"start = {start!r}")
    run = ["[run]", f"duration = {int(end - start) or end - start}", ""]
    radio = ["[radio]", f"range = {radius:.12g}", ""] if radius else []
    return [f"To use the trace in a scenario{todo}:", "", *run, *radio, "[mobility]", *lines]
