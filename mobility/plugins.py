"""Plug-in mobility models and metrics.

node/schema/plugins.py finds them by entry point or by file, just as it finds node parts.
"""

from __future__ import annotations

from roamcast.node.schema.plugins import Kind, OutsideError, Part, code, loaded, parts

__all__ = ["METRICS", "MODELS", "OutsideError", "Part", "code", "loaded", "models", "parts"]

# group of entry points, variable with files, name in a file
MODELS: Kind = ("roamcast.mobility", "ROAMCAST_MOBILITY", "MODELS")
METRICS: Kind = ("roamcast.metrics", "ROAMCAST_METRICS", "METRICS")


def models() -> dict[str, Part]:
    """Return the mobility models by name. Raises OutsideError."""
    by_name: dict[str, Part] = {}
    for part in parts(MODELS):
        functions = part.value if isinstance(part.value, dict) else {part.name: part.value}
        for name, model in functions.items():
            if not callable(model):
                raise OutsideError(
                    f"{part.source}: {name}: found no function; a model is move(hosts, duration, seed, **parameters)"
                )
            if name in by_name:
                raise OutsideError(f"{part.source}: {name}: found in {by_name[name].source}, too; rename one of them")
            by_name[name] = part._replace(name=name, value=model)
    return by_name
