"""What was run, in words and tables for the report: the scenario, the versions, the movement."""

from __future__ import annotations

import json
from typing import Any

from roamcast.analysis.io.run import LONGEST, Run
from roamcast.analysis.stats.groups import flat, moves_by_seed
from roamcast.mobility.io.trace import CONTACTS, MOVEMENTS

WORLDS = {
    "sim": "simulated (sim)",
    "netns": "in real time (netns)",
    "hwsim": "in real time (hwsim)",
    "mininet": "in real time (mininet)",
    "field": "in the field",
}
MOST_LINES = 500  # of the scenario that the page holds
LONGEST_VALUE = 200  # characters


def _world(run: Run) -> str:
    if (run.manifest.get("fidelity") or {}).get("virtual_time"):
        return f"in virtual time ({run.world})"
    return WORLDS.get(run.world, f"in the world {run.world}")


def lasted(run: Run) -> str:
    """How long it ran and in which world: "120 s, simulated (sim)"."""
    return f"{round(run.ended, 1):g} s, {_world(run)}"


def hosts(run: Run) -> str:
    """How many: "30 hosts"."""
    return f"{len(run.hosts)} host{'' if len(run.hosts) == 1 else 's'}"


def _trace(run: Run) -> str:
    """The name of the user's trace file. The run's scenario names only the copy."""
    return str(run.manifest.get("trace") or _table(run, "mobility")["trace"])


def script(run: Run) -> str | None:
    """The user's Mininet-WiFi script that set up the radios in place of [radio], if there was one."""
    table = _table(run, "mininet")
    return table.get("topology") or table.get("attached")


def headline(run: Run) -> str:
    """Hosts, world, seed, movement and radio on one line."""
    mobility, radio = _table(run, "mobility"), _table(run, "radio")
    moves = f"trace {_trace(run)}" if mobility.get("trace") else str(mobility.get("model", ""))
    if moves and run.area:
        moves += f" in {run.area[0]:,g} × {run.area[1]:,g} m"
    if fixed := run.per_host("position") | run.per_host("location"):
        moves += f", {len(fixed)} fixed"
    for name, group in _table(run, "groups").items():
        if "mobility" in group:
            moves += f", {len(group['hosts'])} {name} ({group['mobility']['model']})"
    reach = f"radio {radio.get('model', 'unit_disk')}" if radio else ""
    span = radio.get("range")
    if run.contacts_only:
        reach = "contacts without positions"
    elif script(run):
        reach = f"network of {script(run)}"
    elif isinstance(span, int | float) and 0 < span <= LONGEST:
        reach += f", range {span:g} m"
    for key, unit in (("range", "m"), ("tx_power", "dBm")):
        if values := run.per_host(key).values():
            limits = " to ".join(f"{value:g}" for value in sorted({min(values), max(values)}))
            reach += f" ({len(values)} with {limits} {unit})"
    return " · ".join(filter(None, [hosts(run), lasted(run), f"seed {run.seed}", moves, reach]))


def facts(run: Run) -> list[tuple[str, str]]:
    """(what, value): with which versions and on which machine, beside the scenario."""
    manifest, mobility = run.manifest, _table(run, "mobility")
    commit = str(manifest.get("commit") or "")
    version = str(manifest.get("roamcast") or "not known") + (f", commit {commit}" if commit else "")
    made = (
        f"the trace {_trace(run)}"
        if mobility.get("trace")
        else f"the model {mobility.get('model', '')}{' by the seed' if moves_by_seed(run) else ''}"
    )
    copy = CONTACTS if run.contacts_only else MOVEMENTS
    lines = [
        ("version", version),
        ("world", _world(run)),
        ("seed", str(run.seed)),
        ("movement", f"{made}; as it was replayed: {copy}" if mobility else "not recorded"),
        ("trace", str(manifest.get("trace_summary") or manifest.get("trace_units") or "")),
        ("started", str(manifest.get("started") or "")),
        ("stopped", str(manifest.get("stopped") or "")),
        ("machine", _pairs(manifest.get("machine"))),
        ("packages", _pairs(manifest.get("packages"))),
    ]
    return [(name, value) for name, value in lines if value]


def _pairs(found: object) -> str:
    return ", ".join(f"{key} {value}" for key, value in found.items()) if isinstance(found, dict) else ""


def scenario(run: Run) -> tuple[list[tuple[str, list[tuple[str, str]]]], int]:
    """The resolved scenario as (section, its keys and values), and how many lines were left out."""
    lines = list(flat(run.scenario).items())
    sections: dict[str, list[tuple[str, str]]] = {}
    for key, value in lines[:MOST_LINES]:
        section = key.partition(".")[0].partition("[")[0]
        shown = "(set; not shown)" if key == "node.secret" and value else _shown(value)
        sections.setdefault(section, []).append((key[len(section) :].lstrip(".") or section, shown))
    return list(sections.items()), max(0, len(lines) - MOST_LINES)


def _shown(value: object) -> str:
    text = value if isinstance(value, str) and value else json.dumps(value, default=str)
    return text if len(text) <= LONGEST_VALUE else text[:LONGEST_VALUE] + " ..."


def _table(run: Run, name: str) -> dict[str, Any]:
    found = run.scenario.get(name)
    return found if isinstance(found, dict) else {}
