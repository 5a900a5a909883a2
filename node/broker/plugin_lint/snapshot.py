"""Notices during a simulation that a plug-in has changed an object that all hosts share, by whatever way."""

import ast
import operator
import random
import sys
from collections import defaultdict, deque
from collections.abc import Callable, Iterator, Mapping
from functools import cache, partial
from pathlib import Path
from types import FunctionType, ModuleType
from typing import Any
from weakref import WeakKeyDictionary

from roamcast.node.broker.plugin_lint.source import Mistake, Source, closure_of

# A second run in the same process starts from the changed object, and may not change it any further.
_found: WeakKeyDictionary[type, Mistake] = WeakKeyDictionary()


class Snapshot:
    """The variables of a plug-in's modules and classes, and the contents of all that they hold.

    `initializer` is the method that should create a host's state, and `generator` names the host's own generator.
    """

    def __init__(self, source: Source, initializer: str, generator: str) -> None:
        self._source = source
        self._initializer = initializer
        self._generator = generator
        self._is_own: Callable[[type], bool] = cache(source.is_own)
        self._unchanged: list[tuple[str, Callable[[], bool]]] = []  # a test for each name
        self._generators: list[tuple[str, Any, object]] = []  # the name, the generator and its state
        visited = {}  # keeps the objects alive, so that their ids stay unique
        todo: deque[tuple[str, object]] = deque([(source.cls.__name__, source.cls)])
        todo += [("", module) for _, module in source.modules()]
        while todo:
            name, value = todo.popleft()
            if id(value) not in visited:
                visited[id(value)] = value
                todo += self._remember(name, value)

    def mistake(self) -> Mistake | None:
        """Return the mistake of a plug-in that has changed a shared object, in this run or an earlier one."""
        cls = self._source.cls
        if cls not in _found and (mistake := next(self._changes(), None)):
            _found[cls] = mistake
        return _found.get(cls)

    def _changes(self) -> Iterator[Mistake]:
        for name, is_unchanged in self._unchanged:
            if not is_unchanged():
                problem = f"the run has changed {name}, which all simulated hosts share"
                remedy = f"give each host its own, with `self.{_variable(name).lower()} = ...` in {self._initializer}"
                yield self._at_definition(name, f"{problem}; {remedy}")
        for name, generator, state in self._generators:
            if generator.getstate() != state:
                problem = f"the run has drawn from {name}, which ignores the run's seed, so runs do not repeat"
                yield self._at_definition(name, f"{problem}; draw from {self._generator}")

    def _remember(self, name: str, value: Any) -> list[tuple[str, object]]:
        """Remember the state of one object, and return the objects in it, each with the name that leads to it."""
        if value is random or type(value) is random.Random:
            self._generators.append((name, value, value.getstate()))
        elif isinstance(value, defaultdict):  # it also gains keys when it is only read
            return [(name, item) for item in value.values()]
        elif isinstance(value, dict | list | set | deque | tuple):
            items = _items(value)
            self._unchanged.append((name, partial(_has_items, value, items)))
            return [(name, item) for item in items]
        elif isinstance(value, FunctionType) and Path(value.__code__.co_filename).resolve() in self._source.trees:
            parameters = value.__code__.co_varnames[: value.__code__.co_argcount]
            defaults = zip(reversed(parameters), reversed(value.__defaults__ or ()))
            variables = [*defaults, *(value.__kwdefaults__ or {}).items(), *closure_of(value).items()]
            return [*variables, ("", sys.modules.get(value.__module__))]
        elif isinstance(value, ModuleType) and Path(vars(value).get("__file__") or "").resolve() in self._source.trees:
            return self._remember_variables(vars(value), "{}")
        elif isinstance(value, type) and self._is_own(value):
            bases: list[tuple[str, object]] = [(base.__name__, base) for base in value.__bases__]
            return self._remember_variables(vars(value), value.__name__ + ".{}") + bases
        elif self._is_own(type(value)):
            return [(name, type(value)), *self._remember_variables(getattr(value, "__dict__", {}), name)]
        return []

    def _remember_variables(self, namespace: Mapping[str, object], template: str) -> list[tuple[str, object]]:
        variables = []
        for key, value in namespace.items():
            is_pythons = key.startswith("_") and key.endswith("_")  # such as __builtins__, or the tables of an Enum
            if not is_pythons or isinstance(value, FunctionType):
                name = template.format(key)
                self._unchanged.append((name, partial(_holds, namespace, key, value)))
                variables.append((name, value))
        return variables

    def _at_definition(self, name: str, message: str) -> Mistake:
        for file, tree in self._source.trees.items():
            for node in ast.walk(tree):
                match node:
                    case ast.Name(id=word, ctx=ast.Store()) | ast.arg(arg=word) | ast.alias(name=word):
                        if word == _variable(name):
                            return Mistake(file, node.lineno, message)
        return self._source.mistake_in("", message)


def _variable(name: str) -> str:
    return name.rpartition(".")[2]


def _items(container: Any) -> list[object]:
    return [*container, *container.values()] if isinstance(container, dict) else list(container)


def _has_items(container: object, items: list[object]) -> bool:
    now = _items(container)
    return len(now) == len(items) and all(map(operator.is_, now, items))


def _holds(namespace: Mapping[str, object], key: str, value: object) -> bool:
    return namespace.get(key) is value
