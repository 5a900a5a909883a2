"""Plug-in mobility models.

node/schema/plugins.py finds them by entry point or by file, just as it finds node parts.
"""

from roamcast.node.schema.plugins import Plugin, PluginError, PluginKind, describe_error, discover, load, source_digest

__all__ = [
    "MODELS",
    "Plugin",
    "PluginError",
    "describe_error",
    "discover",
    "load",
    "models",
    "source_digest",
]

# group of entry points, variable with files, name in a file
MODELS: PluginKind = ("roamcast.mobility", "ROAMCAST_MOBILITY_PLUGINS", "MODELS")


def models() -> dict[str, Plugin]:
    """Return the mobility models by name. Raises PluginError."""
    by_name: dict[str, Plugin] = {}
    for part in discover(MODELS):
        functions = part.value if isinstance(part.value, dict) else {part.name: part.value}
        for name, model in functions.items():
            if not callable(model):
                raise PluginError(
                    f"{part.source}: {name}: found no function; a model is move(hosts, duration, seed, **parameters)"
                )
            if name in by_name:
                raise PluginError(f"{part.source}: {name}: found in {by_name[name].source}, too; rename one of them")
            by_name[name] = part._replace(name=name, value=model)
    return by_name
