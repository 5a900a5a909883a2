"""Finding a scenario's adapter, and checking its settings and prerequisites."""

import inspect
from importlib import import_module, metadata
from typing import NamedTuple

from pydantic import ValidationError

from roamcast import installed
from roamcast.emulation.linux import programs
from roamcast.emulation.middleware.adapter import Adapter, Settings
from roamcast.emulation.workload.validation import WorkloadError
from roamcast.node.schema import plugins
from roamcast.node.schema.plugins import ADAPTERS
from roamcast.topologies import Scenario
from roamcast.topologies.scenario.errors import show
from roamcast.topologies.scenario.schema_errors import from_validation


class System(NamedTuple):
    """An adapter with its validated settings."""

    name: str
    adapter: type[Adapter]
    settings: Settings
    plugin: plugins.Plugin | None

    def missing(self) -> list[str]:
        """Return a message, with its fix, for missing programs and for each missing library.

        This imports the libraries, so the hosts' processes inherit them and start quickly.
        """
        problems = programs.missing(self.adapter.programs, f"middleware {self.name}")
        for module, package in self.adapter.libraries.items():
            try:
                import_module(module)
            except ImportError as error:
                problems.append(f"middleware {self.name} needs {package} ({error}); run pip install {package}")
        return problems

    def manifest_entry(self) -> dict[str, object]:
        """Return the name, all settings and the libraries' versions."""
        versions = {
            package: found.version
            for package in self.adapter.libraries.values()
            for found in metadata.distributions(name=package)
        }
        return {"system": self.name, "settings": self.settings.model_dump(mode="json"), "libraries": versions}


def built_in() -> dict[str, type[Adapter]]:
    """Return the adapters of the extensions, by name."""
    return {name: import_module(module).ADAPTER for name, module in installed.members("adapters").items()}


def missing_programs() -> list[str]:
    """Return a message, with its fix, for each built-in system that lacks a program."""
    return [
        problem
        for name, adapter in built_in().items()
        for problem in programs.missing(adapter.programs, f"middleware {name}")
    ]


def selected(scenario: Scenario) -> System | None:
    """Return the system of [middleware], or None without that table. Raises WorkloadError and PluginError."""
    if scenario.middleware is None:
        return None
    name = scenario.middleware.system
    users = {plugin.name: plugin for plugin in plugins.discover(ADAPTERS)}
    if plugin := users.get(name):
        adapter = plugin.value
        if not (isinstance(adapter, type) and issubclass(adapter, Adapter)) or inspect.isabstract(adapter):
            raise plugins.PluginError(
                f"{plugin.source}: found {adapter!r}; expected a subclass of Adapter with start, subscribe and publish"
            )
    elif not (adapter := built_in().get(name)):
        if remedy := installed.why_missing("adapters", name):
            raise WorkloadError(f"middleware.system: found {show(name)}; {remedy}")
        known = ", ".join(map(show, [*built_in(), *users]))
        raise WorkloadError(f"middleware.system: found {show(name)}; expected {known}, or an adapter in {ADAPTERS[1]}")
    try:
        settings = adapter.settings_model.model_validate(scenario.middleware.settings, context=scenario.naming)
    except ValidationError as error:
        problems, _, _ = from_validation("", error, adapter.settings_model)
        raise WorkloadError("\n".join(f"middleware.settings.{line.removeprefix(': ')}" for line in problems)) from None
    return System(name, adapter, settings, plugin)
