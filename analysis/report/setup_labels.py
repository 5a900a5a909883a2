"""The settings that a reader needs beside a run's numbers: protocol, payload and churn."""

import math
import re
from collections.abc import Iterator, Mapping
from typing import Any

from roamcast.node.schema import config
from roamcast.topologies.scenario.file_names import NO_CHURN

# These keys of [node] are named unless they have their default, or the preset's.
_VARIANTS = (
    "preset",
    "parent_selection",
    "reconcile",
    "handoff_protocol",
    "broker_selection",
    "cache_eviction",
    "recovery",
    "carry",
    "optimize",
)
_SWITCHES = {"repair": "repair", "handoff": "handoff", "backfill_window": "backfill"}  # named if false or 0
_TABLE_PAYLOAD = re.compile(r"workload\.(flows|publish)(\[\d+\])?\.payload(\.\w+)?")


def setup_labels(keys: Mapping[str, Any]) -> list[str]:
    """Return phrases such as "strategy flood" and "512 B payload", for a resolved scenario by dotted key."""
    return [*_protocol(keys), *_payload(keys), *_churn(keys)]


def _protocol(keys: Mapping[str, Any]) -> Iterator[str]:
    if "middleware.system" in keys:
        kind = "imported from" if keys.get("run.world") == "imported" else "middleware"
        yield f"{kind} {keys['middleware.system']}"
    elif "node.strategy" in keys:
        yield ", ".join(_node_choices(keys))


def _node_choices(keys: Mapping[str, Any]) -> Iterator[str]:
    strategy = keys["node.strategy"]
    yield f"strategy {strategy}" + (" (the tree alone)" if strategy == "subscription" else "")
    preset = config.preset_defaults({"preset": keys.get("node.preset")})
    defaults = {**config.defaults(), **preset}
    for name in _VARIANTS:
        if (choice := keys.get(f"node.{name}", defaults.get(name))) != defaults.get(name):
            yield f"{name} {choice}"
    for name, mechanism in _SWITCHES.items():
        if not keys.get(f"node.{name}", True) and name not in preset:
            yield f"no {mechanism}"


def _payload(keys: Mapping[str, Any]) -> Iterator[str]:
    sizes = {key: value for key, value in keys.items() if _TABLE_PAYLOAD.fullmatch(key)}
    if keys.get("workload.kinds") and keys.get("workload.publish_interval") and "workload.payload" in keys:
        sizes["workload.payload"] = keys["workload.payload"]
    if not all(key.endswith(".payload") for key in sizes):
        yield "payloads of random size"
    elif sizes:
        limits = sorted({min(sizes.values()), max(sizes.values())})
        yield f"{' to '.join(f'{size:,.0f}' for size in limits)} B payload"
    if "workload.log" in keys:
        yield "payloads as logged"


def _churn(keys: Mapping[str, Any]) -> Iterator[str]:
    if keys.get("churn.trace") == NO_CHURN or keys.get("churn.uptime") == math.inf:
        yield "no churn"
    elif "churn.trace" in keys:
        yield "churn from a trace"
    elif "churn.uptime" in keys and "churn.downtime" in keys:
        yield f"churn {keys['churn.uptime']:g} s up, {keys['churn.downtime']:g} s down"
