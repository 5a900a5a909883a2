"""Checks plug-ins before a node starts, so that a mistake gives a clear error instead of a crash or a wrong result."""

import ast
import random
from collections.abc import Callable, Iterator, Mapping
from dataclasses import asdict, replace
from typing import Any, NamedTuple

from roamcast.node.broker.broker import Broker
from roamcast.node.broker.plugin_lint import determinism, hooks, shared_state
from roamcast.node.broker.plugin_lint.scope import reachable_scopes
from roamcast.node.broker.plugin_lint.snapshot import Snapshot
from roamcast.node.broker.plugin_lint.source import Mistake, Source
from roamcast.node.config import NodeConfig, implementations
from roamcast.node.core.link.auth import signing
from roamcast.node.core.parts.part import Part
from roamcast.node.core.roaming.node import TOKEN_BYTES
from roamcast.node.core.routing.constructor import signature, takes_context
from roamcast.node.core.routing.strategy import Strategy
from roamcast.node.core.routing.subscription import SubscriptionForwarding
from roamcast.node.core.routing.tree_strategy import TreeStrategy
from roamcast.node.environment import Environment, Timer
from roamcast.node.handoff import BrokerSelection, HandoffProtocol
from roamcast.node.parts import DropPolicy
from roamcast.node.reconcile import Reconciler
from roamcast.node.repair import Repair
from roamcast.node.roaming_node import RoamingNode
from roamcast.node.schema import encryption
from roamcast.node.schema.config import builtin_keys, keys, selected_plugins
from roamcast.node.schema.plugins import Plugin, PluginError, describe_error
from roamcast.node.storage.memory import Disk, MemoryStorage
from roamcast.node.strategies.strategy import BaseStrategy, MeshStrategy, SubscriptionStrategy, UnicastStrategy
from roamcast.node.types import Address, NodeId


class _Kind(NamedTuple):
    """A kind of plug-in, with the words for the remedies of its mistakes."""

    interface: type
    usual_base: str
    initializer: str
    constructor: str
    services: determinism.Services


def _plain_kind(interface: type[Part], module: str) -> _Kind:
    """Return a kind whose parts have their services before their `__init__` runs."""
    constructor = "write `def __init__(self):`, and read settings from self.parameters"
    services = determinism.Services(random="self.random", clock="self")
    return _Kind(interface, f"{module}.{interface.__name__}", "on_start", constructor, services)


_KINDS = {
    "strategy": _Kind(
        Strategy,
        "MeshStrategy, UnicastStrategy or SubscriptionStrategy, in roamcast.node.strategies.strategy",
        "on_start",
        "write `def on_start(self):` instead, and read settings from self.parameters",
        determinism.Services(random="self.random", clock="self"),
    ),
    "reconcile": _Kind(
        Reconciler,
        "roamcast.node.reconcile.Reconciler",
        "__init__",
        "write `def __init__(self, ctx):`, and call super().__init__ in the constructor",
        determinism.Services(random="ctx.endpoint.env.random", clock="ctx.endpoint.env"),
    ),
    "parent_selection": _plain_kind(Repair, "roamcast.node.repair"),
    "handoff_protocol": _plain_kind(HandoffProtocol, "roamcast.node.handoff"),
    "broker_selection": _plain_kind(BrokerSelection, "roamcast.node.handoff"),
    "cache_eviction": _plain_kind(DropPolicy, "roamcast.node.parts"),
}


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
    mistakes = [mistake for key, plugin in plugins.items() for mistake in _mistakes(key, plugin)]
    if mistakes:
        raise PluginError("\n".join(map(str, mistakes)))
    without_keys = replace(config, signatures=False, encryption=False)
    try:
        Broker(0, 1, without_keys, _NullEnvironment()).start()
        if "broker_selection" in plugins:
            RoamingNode(1, 1, without_keys, _NullEnvironment(), token=bytes(TOKEN_BYTES)).start()
    except PluginError:
        raise
    except Exception as error:  # a plug-in may raise anything
        names = ", ".join(f"{plugin.source}: {plugin.name}" for plugin in plugins.values())
        cause = describe_error(error, [plugin.file for plugin in plugins.values()])
        raise PluginError(f"{names}: the node cannot start ({cause}); correct the plug-in") from None


def snapshots(values: Mapping[str, Any]) -> list[Snapshot]:
    """Return a snapshot of each plug-in that the keys of `[node]` select."""
    return [
        Snapshot(Source(plugin), _KINDS[key].initializer, _KINDS[key].services.random)
        for key, plugin in selected_plugins(values).items()
    ]


def _mistakes(key: str, plugin: Plugin) -> list[Mistake]:
    """Return the mistakes in a plug-in's source, in the order of their lines."""
    cls = plugin.value
    kind = _KINDS[key]
    source = Source(plugin)
    if not issubclass(cls, kind.interface):
        return [source.mistake_in("", f"{cls.__name__} must derive from {kind.usual_base}")]
    needs_base = {"tables", "exchangeable"}.intersection(keys()[key].choices[plugin.name].supplies)
    if needs_base and not issubclass(cls, SubscriptionForwarding):
        message = f'{cls.__name__} supplies "{min(needs_base)}", so it must derive from SubscriptionStrategy'
        return [source.mistake_in("", message)]
    bases = (MeshStrategy, UnicastStrategy, SubscriptionStrategy, TreeStrategy, kind.interface)
    interfaces: list[type] = [next(base for base in bases if issubclass(cls, base))]
    if issubclass(cls, Part) and not issubclass(interfaces[0], Part):
        interfaces.append(Part)
    scopes = reachable_scopes(source)
    found = {
        *hooks.mistakes(source, interfaces),
        *_constructor_mistakes(source, kind),
        *shared_state.mistakes(scopes, kind.initializer),
        *determinism.mistakes(source, scopes, kind.services),
    }
    return sorted(found)


def _constructor_mistakes(source: Source, kind: _Kind) -> Iterator[Mistake]:
    """Yield a mistake if the node cannot call `__init__`, or if that leaves the base class uninitialized."""
    cls: Any = source.cls
    if not issubclass(cls, Strategy | Reconciler):
        if takes_context(cls):
            yield source.mistake_in("__init__", f"the node passes no arguments to __init__; {kind.constructor}")
        return
    if not takes_context(cls):
        if not issubclass(cls, BaseStrategy):
            yield source.mistake_in("__init__", f"{cls.__name__} needs the node's context; {kind.constructor}")
        return
    constructor = source.function(cls.__init__)
    if constructor is None:
        return
    try:
        signature(cls.__init__).bind("self", "ctx")
    except TypeError:
        yield source.mistake_in("__init__", f"the node cannot pass these arguments to __init__; {kind.constructor}")
        return
    if not any(isinstance(node, ast.Attribute) and node.attr == "__init__" for node in ast.walk(constructor.node)):
        yield source.mistake_in("__init__", f"this __init__ does not initialize its base class; {kind.constructor}")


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
