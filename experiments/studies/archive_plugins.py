"""Collects the source of a study's plug-ins for its archive (archive.py)."""

import sys
from collections.abc import Iterable, Iterator
from importlib import metadata
from pathlib import Path

from roamcast.emulation.middleware import registry
from roamcast.experiments.studies.archive_contents import PLUGIN_FOLDER, StoredPlugin
from roamcast.mobility import plugins as models
from roamcast.node.schema import config, plugins
from roamcast.node.schema.plugins import Plugin, PluginKind
from roamcast.topologies import Scenario
from roamcast.topologies.scenario.schema.mobility import PluginModel
from roamcast.util.metric_plugins import METRIC_PLUGINS


def collect(scenarios: Iterable[Scenario]) -> tuple[list[StoredPlugin], dict[Path, bytes]]:
    """Return the plug-ins that the scenarios need, and their files by place in the archive. Raises PluginError."""
    needed = {(kind, plugin.file) for scenario in scenarios for kind, plugin in _needed(scenario)}
    stored = []
    files: dict[Path, bytes] = {}
    folders: dict[Path, Path] = {}  # plug-ins from one folder may share modules
    for kind in sorted({kind for kind, _ in needed}):
        for plugin in plugins.discover(kind):
            if (kind, plugin.file) not in needed:
                continue
            folder = folders.setdefault(plugin.file.resolve().parent, Path(PLUGIN_FOLDER, str(len(folders) + 1)))
            texts = plugin.module_texts()
            name = plugin.file.name
            package = None
            if plugin.is_installed():
                name, package, sources = _as_files(kind, plugin)
                texts |= sources
            else:
                texts[name] = plugin.text()
            files |= {folder / path: text for path, text in texts.items()}
            stored.append(StoredPlugin(variable=kind[1], file=str(folder / name), package=package))
    return stored, files


def _needed(scenario: Scenario) -> Iterator[tuple[PluginKind, Plugin]]:
    """Yield the plug-ins that a scenario selects, those that declare its other parameters, and all metrics."""
    node = scenario.node.model_dump()
    for plugin in config.selected_plugins(node).values():
        yield plugins.PARTS, plugin
    other_parameters = node["parameters"].keys() - config.declared_parameters(node).keys()
    for key in config.PLUGIN_KEYS:
        for choice in config.keys()[key].choices.values():
            if choice.plugin and not other_parameters.isdisjoint(choice.parameters):
                yield plugins.PARTS, choice.plugin
    if isinstance(scenario.mobility, PluginModel):
        yield models.MODELS, models.models()[scenario.mobility.name]
    if (system := registry.selected(scenario)) and system.plugin:
        yield plugins.ADAPTERS, system.plugin
    for plugin in plugins.discover(METRIC_PLUGINS):
        yield METRIC_PLUGINS, plugin


def _as_files(kind: PluginKind, plugin: Plugin) -> tuple[str, str | None, dict[str, bytes]]:
    """Return the name of a file that stands for an entry point, its package's name, and that file with its module."""
    group, _, attribute = kind
    point = next(point for point in metadata.entry_points(group=group, name=plugin.name))
    first, dot, rest = point.attr.partition(".")
    value = f"declared{dot}{rest}"
    if kind == models.MODELS and not isinstance(plugin.value, dict):
        value = f"{{{plugin.name!r}: {value}}}"
    loader = f'"""Stands for an entry point of {plugin.source}."""\n\n'
    loader += f"from {point.module} import {first} as declared\n\n{attribute} = {value}\n"
    # An adapter has the name of its file, but that must not hide the module.
    name = f"{plugin.name}_entry_point.py" if plugin.name in sys.modules else f"{plugin.name}.py"
    module = point.module.replace(".", "/") + ("/__init__.py" if plugin.file.name == "__init__.py" else ".py")
    return name, point.dist.name if point.dist else None, {name: loader.encode(), module: plugin.text()}
