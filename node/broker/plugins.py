"""Checks plug-ins before a node starts, so that a missing method gives a clear error instead of a later crash."""

from __future__ import annotations

import inspect
import random
from collections.abc import Callable, Iterator
from dataclasses import asdict, replace
from difflib import get_close_matches
from typing import Any

from roamcast.node.broker.broker import Broker
from roamcast.node.config import NodeConfig, implementations
from roamcast.node.environment import Environment, Timer
from roamcast.node.link.auth import signing
from roamcast.node.reconcile import Reconciler
from roamcast.node.routing.strategy import Strategy
from roamcast.node.routing.subscription import SubscriptionForwarding
from roamcast.node.routing.tree_strategy import TreeStrategy
from roamcast.node.schema import encryption
from roamcast.node.schema.config import builtin_keys, keys, selected_plugins
from roamcast.node.schema.plugins import Plugin, PluginError, describe_error
from roamcast.node.storage.memory import Disk, MemoryStorage
from roamcast.node.strategies.strategy import MeshStrategy, SubscriptionStrategy
from roamcast.node.types import Address, NodeId

_INTERFACES: dict[str, type] = {"strategy": Strategy, "reconcile": Reconciler}
_RESERVED = "table", "links", "_seen", "_local", "_delivery", "_env"  # names that a strategy might reuse by accident
_ABSTRACT = Strategy.publish, TreeStrategy.next_hops, MeshStrategy.on_event


def check(config: NodeConfig) -> None:
    """Raise PluginError if a selected plug-in is unusable, or if signatures or encryption lack their library."""
    if config.signatures:
        signing.require_library()
    if config.encryption:
        encryption.require_library()
    for name in (name for name, key in builtin_keys().items() if key.choices):
        implementations(name).get(getattr(config, name))  # import it now, before an emulation forks its nodes
    plugins = selected_plugins(asdict(config))
    if not plugins:
        return
    for key, plugin in plugins.items():
        if problem := next(_interface_errors(key, plugin), None):
            raise PluginError(f"{plugin.source}: {plugin.name}: {problem}")
    try:
        broker = Broker(0, 1, replace(config, signatures=False, encryption=False), _NullEnvironment())
        before = {name: getattr(broker.routing, name, None) for name in _RESERVED}
        broker.start()
        for name in (name for name in _RESERVED if getattr(broker.routing, name, None) is not before[name]):
            raise AttributeError(f"self.{name} belongs to the base class, so choose another name")
    except Exception as error:  # a plug-in may raise anything
        names = ", ".join(f"{plugin.source}: {plugin.name}" for plugin in plugins.values())
        lacks_tables = isinstance(error, AttributeError) and "_handlers" in str(error)
        fix = "call super().__init__ in the constructor" if lacks_tables else "fix the plug-in"
        cause = describe_error(error, [plugin.file for plugin in plugins.values()])
        raise PluginError(f"{names}: the node cannot start ({cause}); {fix}") from None


def _interface_errors(key: str, plugin: Plugin) -> Iterator[str]:
    cls = plugin.value
    interface = _INTERFACES[key]
    interface = next(
        (base for base in (MeshStrategy, SubscriptionStrategy, TreeStrategy) if issubclass(cls, base)), interface
    )
    if not issubclass(cls, interface):
        yield f"{cls.__name__} must derive from {interface.__module__}.{interface.__name__}"
    needs_base = {"tables", "exchangeable"}.intersection(keys()[key].choices[plugin.name].supplies)
    if needs_base and not issubclass(cls, SubscriptionForwarding):
        yield f'{cls.__name__} supplies "{min(needs_base)}", so it must derive from SubscriptionStrategy'
    for name, required in inspect.getmembers(interface):
        if name.startswith("_") or not inspect.isroutine(required):
            continue
        method = getattr(cls, name, None)
        expected = f"expected {name}({_parameters(required)}), as in {interface.__module__}.{interface.__name__}"
        if not callable(method) or method in _ABSTRACT or getattr(method, "__isabstractmethod__", False):
            yield f"{cls.__name__} does not define {name}; {expected}"
            continue
        try:
            inspect.signature(method).bind(*inspect.signature(required).parameters)
        except TypeError:
            yield f"{cls.__name__}.{name} takes ({_parameters(method)}); {expected}"
    unused = [
        name for name in dir(interface) if name.startswith("on_") and getattr(cls, name) is getattr(interface, name)
    ]
    for name in sorted(set(dir(cls)) - set(dir(interface))):
        for meant in get_close_matches(name, unused, 1, cutoff=0.95) if name.startswith("on_") else ():
            yield f"{cls.__name__}.{name} is never called; rename it to {meant}"


def _parameters(method: Callable[..., Any]) -> str:
    return ", ".join(name for name in inspect.signature(method).parameters if name != "self")


class _NullEnvironment(Environment):
    """An Environment that discards all output. It also serves as its own timers, which never fire."""

    def __init__(self) -> None:
        super().__init__(random.Random(0), MemoryStorage(Disk(), self.now, self.call_later))

    def now(self) -> float:
        return 0.0

    def source(self) -> bytes:
        return b""

    def call_later(self, delay: float, action: Callable[[], None]) -> Timer:
        return self

    def cancel(self) -> None: ...
    def broadcast(self, datagram: bytes) -> None: ...
    def unicast(self, destination: NodeId | Address, datagram: bytes) -> None: ...
    def record(self, kind: str, **fields: object) -> None: ...
