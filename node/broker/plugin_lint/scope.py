"""Traces an expression in a plug-in to the object that it refers to, if that object exists before the node does.

Such an object was created when Python loaded the plug-in, so the hosts of a simulation share it.
"""

from __future__ import annotations

import ast
import inspect
from collections import defaultdict
from collections.abc import Collection, Iterator, Mapping
from contextlib import suppress
from importlib import import_module
from pathlib import Path
from types import ModuleType
from typing import Any, NamedTuple

from roamcast.node.broker.plugin_lint.source import Function, Mistake, closure_of

_IMMUTABLE = (str, bytes, int, float, complex, frozenset, range, type(None))
_ELEMENT_GETTERS = ("get", "setdefault")


class Shared(NamedTuple):
    """An object that exists once per process."""

    value: Any
    name: str  # of the variable that holds the object, or its container
    place: str  # of that variable, as in "in the class body"


class Instance(NamedTuple):
    """A node's own instance of a class, which is the `self` of a method."""

    cls: type
    attributes: dict[str, Shared | None]  # those that methods assign; None stands for an object of the node's own


Referent = Shared | Instance | None


class Scope:
    """The names in one function, including its nested functions, or at the top level of a module.

    Attributes:
        nodes: All nodes of the syntax tree that run when the function does.
        arguments: What the parameters refer to.
        outer_names: The variables of the module or of an enclosing function that this function may assign.
    """

    def __init__(
        self, file: Path, nodes: list[ast.AST], namespace: Mapping[str, Any], arguments: Mapping[str, Referent]
    ) -> None:
        self.file = file
        self.nodes = nodes
        self.arguments = arguments
        self.outer_names: set[str] = set()
        self._namespace = namespace
        self._locals: set[str] = set()

    @classmethod
    def of_function(cls, function: Function, arguments: Mapping[str, Referent]) -> Scope:
        """Return the scope of a call. A parameter that `arguments` omits has its default value."""
        defaults: dict[str, Referent] = {}
        for name, parameter in inspect.signature(function.value, follow_wrapped=False).parameters.items():
            has_default = parameter.default is not parameter.empty
            defaults[name] = Shared(parameter.default, name, "as a default argument") if has_default else None
        body = function.node.body if isinstance(function.node.body, list) else [function.node.body]
        nodes = [node for statement in body for node in ast.walk(statement)]
        closure = closure_of(function.value)
        scope = cls(function.file, nodes, function.value.__globals__ | closure, defaults | dict(arguments))
        for node in nodes:
            if isinstance(node, ast.Global):
                scope.outer_names.update(node.names)
            elif isinstance(node, ast.Nonlocal):
                scope.outer_names.update(closure.keys() & node.names)
            elif isinstance(node, ast.Name) and isinstance(node.ctx, ast.Store):
                scope._locals.add(node.id)
            elif isinstance(node, ast.arg):
                scope._locals.add(node.arg)
        scope._locals -= scope.outer_names
        return scope

    def mistake(self, node: ast.expr | ast.stmt, message: str) -> Mistake:
        """Return a mistake at a node of this scope."""
        return Mistake(self.file, node.lineno, message)

    def value(self, node: ast.AST) -> Any:
        """Return the shared object that an expression refers to, or None."""
        referent = self.resolve(node)
        return referent.value if isinstance(referent, Shared) else None

    def resolve(self, node: ast.AST) -> Referent:
        """Return what an expression refers to, or None if that is unknown or belongs to one node."""
        match node:
            case ast.Name():
                return self._variable(node)
            case ast.Attribute(value=owner, attr=name):
                return _attribute(self.resolve(owner), name)
            case ast.Subscript(value=container, slice=index) if not isinstance(index, ast.Slice):  # a slice is a copy
                return _element(self.resolve(container), index)
            case ast.Call(func=ast.Attribute(value=container, attr=name), args=[key, *_]) if name in _ELEMENT_GETTERS:
                return _element(self.resolve(container), key)
            case ast.Call(func=ast.Name(id="type"), args=[instance]):
                return _attribute(self.resolve(instance), "__class__")
            case ast.BoolOp(values=[first, *_, last]) | ast.IfExp(body=first, orelse=last):
                return self.resolve(first) or self.resolve(last)
        return None

    def assignments(self) -> Iterator[tuple[ast.expr, ast.expr]]:
        """Yield the target and the value of each assignment. A loop assigns an element of its container."""
        for node in self.nodes:
            match node:
                case ast.Assign(targets=targets, value=value):
                    for target in targets:
                        yield from _unpacked(target, value)
                case ast.AnnAssign(target=target, value=ast.expr() as value) | ast.NamedExpr(target, value):
                    yield target, value
                case ast.For(target=target, iter=container):
                    yield from _loop_variable(target, container)

    def assigned_value(self, variable: ast.Name) -> ast.expr | None:
        """Return the value of the last assignment that precedes this use of a local variable."""
        last = None
        for target, value in self.assignments():
            if not isinstance(target, ast.Name) or target.id != variable.id:
                continue
            precedes = _end(value) <= (variable.lineno, variable.col_offset)
            if precedes and (last is None or _end(value) > _end(last)):
                last = value
        return last

    def _variable(self, node: ast.Name) -> Referent:
        name = node.id
        if name in self._locals and (value := self.assigned_value(node)):
            return self.resolve(value)
        if name in self.arguments:
            return self.arguments[name]
        if name in self._locals:
            return None
        namespace = self._namespace if name in self._namespace else self._imports()
        if name in namespace:
            return Shared(namespace[name], name, "outside the class")
        return None

    def _imports(self) -> dict[str, Any]:
        """Return the names that the function's own import statements bind."""
        names = {}
        for node in self.nodes:
            with suppress(Exception):  # the plug-in will raise this itself, if it ever runs the statement
                if isinstance(node, ast.Import):
                    for alias in node.names:
                        module = alias.name if alias.asname else alias.name.partition(".")[0]
                        names[alias.asname or module] = import_module(module)
                elif isinstance(node, ast.ImportFrom) and node.module and not node.level:
                    for alias in node.names:
                        names[alias.asname or alias.name] = getattr(import_module(node.module), alias.name)
        return names


def is_mutable(value: object) -> bool:
    """Return whether a value, or one that it contains, might be changed in place."""
    if isinstance(value, tuple):
        return any(map(is_mutable, value))
    return not isinstance(value, _IMMUTABLE)


def _attribute(owner: Referent, name: str) -> Referent:
    if owner is None:
        return None
    if isinstance(owner, Instance):
        if name in owner.attributes:
            return owner.attributes[name]
        owner = Shared(owner.cls, owner.cls.__name__, "outside the class")
        if name == "__class__":
            return owner
    try:
        if isinstance(owner.value, ModuleType):  # NumPy loads its submodules on first use
            return Shared(getattr(owner.value, name), f"{owner.name}.{name}", "outside the class")
        if isinstance(owner.value, type):
            value = inspect.getattr_static(owner.value, _mangled(owner.value, name))
            return Shared(value, f"{owner.value.__name__}.{name}", "in the class body")
        return owner._replace(value=inspect.getattr_static(owner.value, name))
    except AttributeError:
        return None


def _mangled(cls: type, name: str) -> str:
    """Return the name under which Python stores a private attribute, such as `__seen`."""
    candidates = (f"_{base.__name__.lstrip('_')}{name}" for base in cls.__mro__ if name.startswith("__"))
    return next((candidate for candidate in candidates if hasattr(cls, candidate)), name)


def _element(container: Referent, key: ast.expr) -> Shared | None:
    """Return a mutable element of a shared container. Unless `key` is a literal, any element will do."""
    if not isinstance(container, Shared) or not isinstance(container.value, Collection):
        return None
    value = container.value
    if isinstance(value, defaultdict) and value.default_factory:
        elements: Collection[Any] = [value.default_factory()]
    elif isinstance(value, Mapping) and isinstance(key, ast.Constant):
        elements = [value.get(key.value)]
    elif isinstance(value, Mapping):
        elements = value.values()
    elif isinstance(value, list | tuple):
        elements = value
    else:
        return None
    for element in filter(is_mutable, elements):
        return container._replace(value=element)
    return None


def _unpacked(target: ast.expr, value: ast.expr) -> Iterator[tuple[ast.expr, ast.expr]]:
    """Yield the single assignments in `a, b = x, y`."""
    if not isinstance(target, ast.Tuple):
        yield target, value
    elif isinstance(value, ast.Tuple) and len(value.elts) == len(target.elts):
        yield from zip(target.elts, value.elts, strict=True)
    else:
        for element in target.elts:
            yield element, ast.copy_location(ast.Constant(None), value)


def _loop_variable(target: ast.expr, iterable: ast.expr) -> Iterator[tuple[ast.expr, ast.expr]]:
    """Yield the variable of a `for` loop that takes the elements of a container, with an expression for them."""
    container = iterable
    match iterable, target:
        case ast.Call(func=ast.Attribute(value=mapping, attr="values")), _:
            container = mapping
        case ast.Call(func=ast.Attribute(value=mapping, attr="items")), ast.Tuple(elts=[_, second]):
            container, target = mapping, second
    element = ast.Subscript(container, target, ast.Load())
    yield from _unpacked(target, ast.copy_location(element, iterable))


def _end(node: ast.expr) -> tuple[int, int]:
    return node.end_lineno or 0, node.end_col_offset or 0
