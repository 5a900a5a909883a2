"""Creates a strategy, also from a plug-in's class whose `__init__` takes no context."""

import inspect
import sys
from collections.abc import Callable
from typing import Any, cast

from roamcast.node.core.routing.strategy import Context, Strategy


def create_strategy(cls: Any, ctx: Context) -> Strategy:
    """Return an instance of `cls`. A plain `__init__(self)` runs after the base class has been initialized."""
    if not isinstance(cls, type) or takes_context(cls):
        return cast(Strategy, cls(ctx))
    base: Any = next(base for base in cls.__mro__ if "__init__" in vars(base) and takes_context(base))
    plugin: Any = cls
    strategy = plugin.__new__(plugin)
    base.__init__(strategy, ctx)
    plugin.__init__(strategy)
    return cast(Strategy, strategy)


def takes_context(cls: Any) -> bool:
    """Return whether a class's `__init__` expects an argument. An optional one counts only if it is named `ctx`."""
    if cls.__init__ is object.__init__:
        return False
    _, *parameters = signature(cls.__init__).parameters.values()
    for parameter in parameters:
        is_required = parameter.default is parameter.empty and parameter.kind is not parameter.VAR_KEYWORD
        if is_required or parameter.name == "ctx":
            return True
    return False


def signature(function: Callable[..., Any]) -> inspect.Signature:
    """Return a plug-in's signature, also if its annotations name types that are imported only for type checkers."""
    if sys.version_info >= (3, 14):
        from annotationlib import Format

        return inspect.signature(function, annotation_format=Format.FORWARDREF)
    return inspect.signature(function)
