"""Finds the functions that a node can run, and looks up the dotted names in them, such as `np.random` or `self.seen`.

The objects found were created when Python loaded the plug-in, so the hosts of a simulation share them. Local variables
and arguments are not followed; snapshot.py notices what a run changes through them.
"""

import ast
import inspect
from collections.abc import Mapping
from contextlib import suppress
from importlib import import_module
from pathlib import Path
from types import ModuleType
from typing import Any, NamedTuple

from roamcast.node.broker.plugin_lint.source import Function, Mistake, Source, closure_of

_RUN_AT_IMPORT = ("__init_subclass__", "__class_getitem__", "__set_name__")


class Shared(NamedTuple):
    """An object that exists once per process."""

    value: Any
    name: str  # of the variable that holds the object
    place: str  # of that variable, as in "in the class body"


class Owner(NamedTuple):
    """The class whose instance `self` is."""

    cls: type
    assigned: set[str]  # the attributes that its methods assign, which hide those of the class


class Scope(NamedTuple):
    """The code of one function, including its nested functions, or of the top level of a module."""

    file: Path
    nodes: list[ast.AST]
    namespace: Mapping[str, Any]  # without the names that local variables hide
    owner: Owner | None = None

    def mistake(self, node: ast.expr | ast.stmt, message: str) -> Mistake:
        """Return a mistake at a node of this scope."""
        return Mistake(self.file, node.lineno, message)

    def value(self, node: ast.AST) -> Any:
        """Return the shared object that an expression names, or None."""
        shared = self.resolve(node)
        return shared.value if shared else None

    def resolve(self, node: ast.AST) -> Shared | None:
        """Return what an expression names, or None if that is unknown or belongs to one node."""
        match node:
            case ast.Name(id=name) if name in self.namespace:
                return Shared(self.namespace[name], name, "outside the class")
            case ast.Attribute(value=ast.Name(id="self"), attr=name) if self.owner and name not in self.owner.assigned:
                return _attribute(self.owner.cls, name)
            case ast.Attribute(value=parent, attr=name):
                return _attribute(self.value(parent), name)
        return None


def reachable_scopes(source: Source) -> list[Scope]:
    """Return the scopes of the plug-in's methods, and of the author's functions and classes that they name.

    Other code in the same files, such as a function that fills a constant table at import, may do as it likes.
    """
    scopes: dict[object, Scope] = {}
    todo: list[object] = [source.cls]
    classes = set()
    while todo:
        value = todo.pop()
        owner = None
        functions = source.functions(value)
        if isinstance(value, type) and value not in classes:
            classes.add(value)
            functions = [function for name, function in source.methods(value) if name not in _RUN_AT_IMPORT]
            owner = Owner(value, _assigned_attributes(functions))
        for function in functions:
            if function.value not in scopes:
                scope = scopes[function.value] = _scope_of(function, owner)
                todo += map(scope.value, scope.nodes)
    return list(scopes.values())


def _scope_of(function: Function, owner: Owner | None) -> Scope:
    body = function.node.body if isinstance(function.node.body, list) else [function.node.body]
    nodes = [node for statement in body for node in ast.walk(statement)]
    namespace = function.value.__globals__ | closure_of(function.value)
    for node in (*ast.walk(function.node.args), *nodes):
        match node:
            case ast.Name(id=name, ctx=ast.Store()) | ast.arg(arg=name) | ast.FunctionDef(name=name):
                namespace.pop(name, None)
            case ast.Import() | ast.ImportFrom():
                with suppress(Exception):  # the plug-in will raise this itself, if it ever runs the statement
                    namespace |= _imported_names(node)
    return Scope(function.file, nodes, namespace, owner)


def _imported_names(statement: ast.Import | ast.ImportFrom) -> dict[str, object]:
    names: dict[str, object] = {}
    for alias in statement.names:
        if isinstance(statement, ast.Import):
            module = alias.name if alias.asname else alias.name.partition(".")[0]
            names[alias.asname or module] = import_module(module)
        elif statement.module and not statement.level:
            names[alias.asname or alias.name] = getattr(import_module(statement.module), alias.name)
    return names


def _assigned_attributes(methods: list[Function]) -> set[str]:
    names = set()
    for method in methods:
        for node in ast.walk(method.node):
            if isinstance(node, ast.Attribute) and isinstance(node.ctx, ast.Store):
                names.add(node.attr)
    return names


def _attribute(parent: object, name: str) -> Shared | None:
    with suppress(AttributeError):
        if isinstance(parent, ModuleType):  # NumPy loads its submodules on first use
            return Shared(getattr(parent, name), f"{parent.__name__}.{name}", "outside the class")
        if isinstance(parent, type):
            return Shared(inspect.getattr_static(parent, name), f"{parent.__name__}.{name}", "in the class body")
    return None
