"""The report's description of a run: its scenario, versions and fidelity."""

import json
from collections.abc import Iterator, Mapping
from typing import Any

from roamcast.analysis.io.catalog import flatten
from roamcast.analysis.io.provenance import moves_by_seed
from roamcast.analysis.io.run import Run
from roamcast.analysis.report.page import MISSING
from roamcast.analysis.report.text import run_labels, world_label
from roamcast.mobility.io.tables.links import LINKS
from roamcast.mobility.io.trace import CONTACTS, MOVEMENTS

MAX_SCENARIO_KEYS = 500
MAX_VALUE_LENGTH = 200  # characters


def headline(run: Run) -> str:
    """Return the hosts, world, seed, mobility and radio on one line."""
    if run.links_observed:
        return " · ".join([*run_labels(run), "radio links as the nodes observed them"])
    return " · ".join(filter(None, [*run_labels(run), _describe_mobility(run), _describe_radio(run)]))


def mininet_script(run: Run) -> str | None:
    """Return the user's Mininet-WiFi script that set up the radios in place of [radio], or None."""
    table: dict[str, str] = run.scenario.get("mininet", {})
    return table.get("topology") or table.get("attached")


def provenance(run: Run) -> dict[str, str]:
    """Return the versions, the machine and the source of the movement, as far as they are known."""
    manifest = run.manifest
    version = manifest.get("roamcast", "unknown")
    if manifest.get("commit"):
        version += f", commit {manifest['commit']}"
    rows = {
        "version": version,
        "world": world_label(run),
        "seed": str(run.seed),
        "movement": _movement(run),
        "trace": manifest.get("trace_summary") or manifest.get("trace_units"),
        "imported": "; ".join(manifest.get("imported", {}).get("read", ())),
        "started": manifest.get("started"),
        "stopped": manifest.get("stopped"),
    }
    for name in ("machine", "packages"):
        rows[name] = ", ".join(f"{key} {value}" for key, value in (manifest.get(name) or {}).items())
    return {name: value for name, value in rows.items() if value}


def scenario_sections(run: Run) -> tuple[dict[str, dict[str, str]], int]:
    """Return the resolved scenario as text by section and key, and the number of omitted keys."""
    items = list(flatten(run.scenario).items())
    sections: dict[str, dict[str, str]] = {}
    for key, value in items[:MAX_SCENARIO_KEYS]:
        section = key.partition(".")[0].partition("[")[0]
        text = value if isinstance(value, str) and value else json.dumps(value, default=str)
        if key == "node.secret" and value:
            text = "(set; not shown)"
        elif len(text) > MAX_VALUE_LENGTH:
            text = text[:MAX_VALUE_LENGTH] + " ..."
        sections.setdefault(section, {})[key.removeprefix(section).lstrip(".") or section] = text
    return sections, max(0, len(items) - MAX_SCENARIO_KEYS)


def fidelity_rows(table: Mapping[str, Any], prefix: str = "") -> Iterator[tuple[str, str]]:
    """Yield the name and value of each entry in a manifest's nested table `fidelity`."""
    for key, value in table.items():
        name = prefix + key.replace("_", " ")
        match value:
            case dict():
                yield from fidelity_rows(value, f"{name}, ")
            case list():
                yield name, "; ".join(map(str, value)) or "nothing"
            case bool():
                yield name, "yes" if value else "no"
            case int() | float():
                yield name, f"{value:,.0f}" if abs(value) >= 1000 else f"{value:.4g}"
            case _:
                yield name, value or MISSING


def _movement(run: Run) -> str:
    if run.links_observed or run.links_only:
        return f"{_trace(run) or 'observed links'}; saved as {LINKS}"
    mobility = run.scenario.get("mobility")
    if not mobility:
        return "not recorded"
    model = f"model {mobility.get('model', '')}"
    if moves_by_seed(run):
        model += ", drawn from the seed"
    return f"{_trace(run) or model}; saved as {CONTACTS if run.contacts_only else MOVEMENTS}"


def _trace(run: Run) -> str:
    # The scenario names the run's copy, and the manifest names the user's file.
    if run.links_only and run.world != "field":
        return f"link table {run.manifest.get('trace') or LINKS}"
    copy = run.scenario.get("mobility", {}).get("trace")
    return f"trace {run.manifest.get('trace') or copy}" if copy else ""


def _describe_mobility(run: Run) -> str:
    text: str = _trace(run) or run.scenario.get("mobility", {}).get("model", "")
    if text and run.area:
        text += f" in {run.area[0]:,g} × {run.area[1]:,g} m"
    if speeds := run.scenario.get("mobility", {}).get("speed"):
        text += f" at {' to '.join(f'{speed:g}' for speed in dict.fromkeys(speeds))} m/s"
    if fixed := run.per_host("position") | run.per_host("location"):
        text += f", {len(fixed)} fixed"
    for name, group in run.scenario.get("groups", {}).items():
        if "mobility" in group:
            text += f", {len(group['hosts'])} {name} ({group['mobility']['model']})"
    return text


def _describe_radio(run: Run) -> str:
    radio = run.scenario.get("radio", {})
    text = f"radio {radio.get('model', 'unit_disk')}" if radio else ""
    if run.contacts_only:
        text = "contacts without positions"
    elif script := mininet_script(run):
        text = f"network of {script}"
    elif radio.get("range"):
        text += f", range {radio['range']:g} m"
    if radio.get("links") and not run.links_only:
        text += ", link table"
    if radio.get("nakagami_m"):
        text += f", Nakagami m = {radio['nakagami_m']:g}"
    for key, unit in (("range", "m"), ("tx_power", "dBm")):
        if values := run.per_host(key).values():
            limits = " to ".join(f"{value:g}" for value in sorted({min(values), max(values)}))
            text += f" ({len(values)} with {limits} {unit})"
    return text
