"""Finds changes to objects that all hosts of a simulation share, because they run in one process.

Hosts would then exchange knowledge without a message. An object that is only read, such as a table, is harmless.
"""

import ast
import bisect
import heapq
from collections import defaultdict
from collections.abc import Iterator, MutableMapping, MutableSequence, MutableSet
from queue import Queue

from roamcast.node.broker.plugin_lint.scope import Scope, Shared
from roamcast.node.broker.plugin_lint.source import Mistake

_CONTAINERS = (MutableMapping, MutableSequence, MutableSet, Queue)
MUTATING_METHODS = frozenset(
    "add append appendleft clear difference_update discard extend extendleft insert intersection_update move_to_end "
    "pop popitem popleft put put_nowait remove reverse rotate setdefault sort subtract symmetric_difference_update "
    "update".split()
)
# These functions change their first argument.
_MUTATING_BUILTINS = ("next", "setattr", "delattr")
_MUTATING_FUNCTIONS = (
    heapq.heapify,
    heapq.heappop,
    heapq.heappush,
    heapq.heappushpop,
    heapq.heapreplace,
    bisect.insort_left,
    bisect.insort_right,
)


def mistakes(scopes: list[Scope], initializer: str) -> Iterator[Mistake]:
    """Yield the first change of each shared object. `initializer` is the method that should create a host's state."""
    reported = set()
    for scope in scopes:
        for node in scope.nodes:
            if not isinstance(node, ast.expr | ast.stmt):
                continue
            shared = _changed_object(scope, node)
            if shared is None or shared.name in reported:
                continue
            reported.add(shared.name)
            attribute = shared.name.rpartition(".")[2].lower()
            yield scope.mistake(
                node,
                f"this line changes {shared.name}, which is defined {shared.place}, so all simulated hosts share it; "
                f"give each host its own, with `self.{attribute} = ...` in {initializer}",
            )


def _changed_object(scope: Scope, node: ast.AST) -> Shared | None:
    match node:
        case ast.Global(names=names):
            assigned = [name for name in names if name not in scope.namespace]
            return Shared(None, assigned[0], "outside the class") if assigned else None
        case ast.Subscript(value=container, ctx=ast.Store() | ast.Del()):
            return _shared(scope, container)
        case ast.Attribute(value=owner, attr=name, ctx=ast.Store() | ast.Del()):
            shared = _shared(scope, owner)
            if shared and isinstance(shared.value, type):
                return Shared(None, f"{shared.value.__name__}.{name}", "on the class")
            return shared
        case ast.Attribute(value=ast.Subscript(value=owner), attr=name) if name in MUTATING_METHODS:
            return _shared(scope, owner) if isinstance(scope.value(owner), defaultdict) else None
        case ast.Attribute(value=owner, attr=name) if name in MUTATING_METHODS:
            return _shared(scope, owner) if isinstance(scope.value(owner), _CONTAINERS) else None
        case ast.Call(func=function, args=[first, *_]) if _changes_its_argument(scope, function):
            return _shared(scope, first)
    return None


def _changes_its_argument(scope: Scope, function: ast.expr) -> bool:
    if isinstance(function, ast.Name) and function.id in _MUTATING_BUILTINS:
        return True
    value = scope.value(function)
    return any(value is known for known in _MUTATING_FUNCTIONS)


def _shared(scope: Scope, node: ast.expr) -> Shared | None:
    """Return the shared data that an expression refers to. A property or a slot yields data of each instance."""
    referent = scope.resolve(node)
    if referent is None or referent.value is None or hasattr(type(referent.value), "__set_name__"):
        return None
    return None if hasattr(type(referent.value), "__set__") else referent
