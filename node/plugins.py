"""Whether parts from outside the checkout do what their place needs: asked of their classes, then of a broker made of
them.

The checkout's own parts have mypy and tests for this. One from outside is looked at before a run or a life begins, so
that what it lacks is a sentence and not a node that ends midway.
"""

from __future__ import annotations

import inspect
import random
from collections.abc import Callable, Iterator
from dataclasses import asdict, replace
from pathlib import Path
from typing import Any

from roamcast.node.auth import signing
from roamcast.node.broker import Broker
from roamcast.node.config import NodeConfig
from roamcast.node.environment import Timer
from roamcast.node.reconcile import LinkRouting, Reconciler, Routing
from roamcast.node.routing.strategy import Strategy
from roamcast.node.schema.config import keys, selected_plugins
from roamcast.node.schema.plugins import Plugin, PluginError
from roamcast.node.types import NodeId

_PLACES: dict[str, type] = {"strategy": Strategy, "reconcile": Reconciler}
_MESSAGES = {"strategy": ("link_handlers", "hop_handlers"), "reconcile": ("link_handlers", "routed_handlers")}


def check(config: NodeConfig) -> None:
    """Raises PluginError, one sentence, for a part that does not fit, or if the library for signatures is missing."""
    if config.signatures:
        signing.require_library()
    found = selected_plugins(asdict(config))
    for key, part in found.items():
        where = f"{part.source}: {part.name}"
        if lack := next(_lacks(key, part), None):
            raise PluginError(f"{where}: {lack}")
    if not found:
        return
    where = ", ".join(f"{part.source}: {part.name}" for part in found.values())
    try:
        broker = Broker(0, 1, replace(config, signatures=False), _Nowhere())
        broker.start()
    except Exception as error:  # other people's code
        raise PluginError(
            f"{where}: a node with it cannot start ({type(error).__name__}: {error}); correct it"
        ) from None
    made = {"strategy": broker.routing, "reconcile": broker.reconciler}
    for key, part in found.items():
        if key == "reconcile" and type(made[key]) is not part.value:
            continue  # without tables there is nothing to reconcile: node.strategy says so, and a note of the scenario
        for name in _MESSAGES[key]:
            if not isinstance(getattr(made[key], name, None), dict):
                raise PluginError(
                    f"{part.source}: {part.name}: {part.value.__name__} has no {name}; give each instance a dict "
                    "from message class to handler"
                )


def _lacks(key: str, part: Plugin) -> Iterator[str]:
    """What the class has not that it needs in its place."""
    for place in (_PLACES[key], *((Routing, LinkRouting) if _has_tables(key, part) else ())):
        for name, operation in _operations(place):
            own = getattr(part.value, name, None)
            call = f"{name}{_call(operation)}"
            if not callable(own):
                yield f"{part.value.__name__} has no {name}; it needs {call} ({_page(place)})"
            elif key == "strategy" and own is Strategy.next_hops:
                yield f"{part.value.__name__} does not define {name}; it needs {call} ({_page(place)})"
            elif not _takes(own, operation):
                yield f"{part.value.__name__}.{name} takes {_call(own)}; it needs {call} ({_page(place)})"


def _has_tables(key: str, part: Plugin) -> bool:
    return key == "strategy" and "tables" in keys()["strategy"].choices[part.name].supplies


def _operations(place: type) -> Iterator[tuple[str, Callable[..., Any]]]:
    return (
        (name, value) for name, value in vars(place).items() if inspect.isfunction(value) and not name.startswith("_")
    )


def _takes(own: Callable[..., Any], operation: Callable[..., Any]) -> bool:
    """Whether it can be called as the operation of the place is."""
    try:
        inspect.signature(own).bind(*inspect.signature(operation).parameters)
    except (TypeError, ValueError):
        return False
    return True


def _call(operation: Callable[..., Any]) -> str:
    names = [name for name in inspect.signature(operation).parameters if name != "self"]
    return f"({', '.join(names)})"


def _page(place: type) -> str:
    return f"{place.__name__} in node/{Path(inspect.getfile(place)).relative_to(Path(__file__).parent).as_posix()}"


class _Nowhere:
    """An Environment in which nothing happens: the node starts in it and hears nobody."""

    random = random.Random(0)

    def now(self) -> float:
        return 0.0

    def broadcast(self, datagram: bytes) -> None:
        """Nobody is in range."""

    def unicast(self, to: NodeId, datagram: bytes) -> None:
        """Likewise."""

    def source(self) -> bytes:
        return b""

    def call_later(self, delay: float, action: Callable[[], None]) -> Timer:
        return _Never()

    def record(self, kind: str, **fields: object) -> None:
        """Nobody reads it."""


class _Never:
    def cancel(self) -> None:
        """It never fires."""
