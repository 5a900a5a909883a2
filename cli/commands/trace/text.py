"""The text that `roamcast trace` prints."""

import json
import re
from collections.abc import Mapping
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from roamcast.mobility import Movement
    from roamcast.mobility.statistics import Legs, Network

NAMES_SHOWN = 5
# The end of a generated trace is shown as uncertain if it may be later by this share.
UNCERTAIN_END = 0.05
_OUTPUT_FLAGS = {  # in the errors of `mobility.write`
    "a radio range": "--range",
    "found a step": "found --sample",
    "give origin": "give --origin",
    "the format; give": "the format; give --to",
}


def flag(option: str) -> str:
    """Return the command-line flag of a reader option."""
    return "--" + option.replace("_", "-")


def with_flags(message: str) -> str:
    """Rewrite the reader options in a message as flags: `max_gap = 5` becomes `--max-gap 5`."""
    from roamcast.mobility import Options

    names = "|".join(("format", *Options.model_fields))
    message = re.sub(r"\borigin = \[(\S+), (\S+)\]", r"origin = \1 \2", message)
    advice = "(?:(?<=raise )|(?<=give )|(?<=use ))"
    pattern = rf"\b({names}) =(?= )|{advice}({names})\b(?! =)|(?<=found )({names})(?= for a trace)"
    return re.sub(pattern, lambda match: flag(match[1] or match[2] or match[3]), message)


def with_output_flags(message: str) -> str:
    """Rewrite the arguments in an error of `mobility.write` as flags."""
    for words, flagged in _OUTPUT_FLAGS.items():
        message = message.replace(words, flagged)
    return message


def facts(
    movement: Movement, format: str, legs: Legs | None, network: Network | None, radius: float | None
) -> list[str]:
    """Return labeled lines about the trace as a whole."""
    from roamcast.mobility.statistics import period

    names = ", ".join(movement.names[:NAMES_SHOWN]) + (", ..." if len(movement) > NAMES_SHOWN else "")
    rows = {
        "format": format + ("" if movement.links is None else " (contacts, no positions)"),
        "summary": movement.summary(),
        "hosts": f"{len(movement):,} ({names})",
        "duration": f"{round(movement.duration, 3):.12g} s"
        + (f" ({movement.duration_source})" if movement.duration_source else ""),
    }
    start, end = period(movement)
    if (start, end) != (0, movement.duration):
        rows["period"] = f"the statistics cover {end - start:.12g} s from {start:.15g} s"
    if movement.tail:
        rows["period"] += ", until the generator stopped"
        rows["duration"] = f"{end:.12g} s; the last legs end at {movement.duration:.0f} s"
    if movement.end_margin > UNCERTAIN_END * end:
        stop = f"the generator stopped at about {end:.12g} s, and at {end + movement.end_margin:.0f} s at the latest"
        rows["end"] = f"{stop}; set run.duration if you know the time"
    if 0 < start < end == movement.duration:
        rows["duration"] = f"{end - start:.12g} s, ending at {rows['duration']}"
    if movement.origin:
        rows["origin"] = f"latitude {movement.origin.latitude}, longitude {movement.origin.longitude}"
    if legs:
        sides = zip("xyz", *legs.area())
        rows["area"] = ", ".join(f"{axis} {low:z.1f} to {high:z.1f} m" for axis, low, high in sides)
        rows["pauses"] = f"{100 * legs.paused():.1f} % of the time"
    if network and movement.is_graph:
        degrees = network.contacts_per_host(len(movement))
        rows |= {"duration": "", "period": "", "partitions": f"{network.partitions.max():,}"}
        rows["degree"] = f"{degrees.min()} to {degrees.max()}, mean {degrees.mean():.3g}"
    elif network:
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
    """Return a table with a row per quantity, and dashes for one without values."""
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


def warnings(movement: Movement, name: str) -> list[str]:
    """Return a line for each warning about the trace `name`, with options spelled as flags."""
    from roamcast.mobility.lint import check_tail
    from roamcast.mobility.statistics import period

    diagnostics = (*movement.warnings, *check_tail(movement, name, period(movement)[0], movement.duration))
    return [with_flags(f"warning: {diagnostic}") for diagnostic in diagnostics]


def scenario(movement: Movement, keys: Mapping[str, object], radius: float | None) -> list[str]:
    """Return the lines of a scenario that replays the trace, with `keys` in [mobility]."""
    from roamcast.mobility.statistics import period, run_duration

    lines = [f"{key} = {json.dumps(value, ensure_ascii=False)}" for key, value in keys.items()]
    start = 0.0 if movement.open_ended else period(movement)[0]
    if start > 0:
        lines.append(f"start = {start!r}")
    timeless = "a graph" if movement.is_graph else "a placement"
    duration = run_duration(movement, start) or f"60  # {timeless} fits any duration"
    run = ["[run]", f"duration = {duration}", ""]
    radio = ["[radio]", f"range = {radius:.12g}", ""] if radius else []
    return ["To use the trace in a scenario:", "", *run, *radio, "[mobility]", *lines]
