"""Finds the functions that a node can run: the plug-in's methods, and the author's code that they refer to.

Other code in the same files, such as a function that fills a constant table at import, may do as it likes.
"""

from __future__ import annotations

import ast
import inspect
from collections.abc import Iterator

from roamcast.node.broker.plugin_lint.scope import Instance, Referent, Scope, Shared, is_mutable
from roamcast.node.broker.plugin_lint.source import Function, Source

# These methods run before any other, so an attribute that they assign hides the class attribute of that name.
_INITIALIZERS = ("__init__", "__post_init__", "start", "on_start")
# These methods run at import.
_CLASS_HOOKS = ("__init_subclass__", "__class_getitem__", "__set_name__")

Call = tuple[Function, dict[str, Referent]]


def reachable_scopes(source: Source) -> list[Scope]:
    """Return a scope for each reachable function, and another for each shared object that it gets as an argument."""
    graph = _CallGraph(source)
    scopes = []
    visited = set()
    todo = list(graph.methods(source.cls))
    while todo:
        function, arguments = todo.pop(0)
        key = function.value, tuple((name, _identity(referent)) for name, referent in arguments.items())
        if key in visited:
            continue
        visited.add(key)
        scope = Scope.of_function(function, arguments)
        scopes.append(scope)
        todo += graph.callees(scope)
    return scopes


class _CallGraph:
    def __init__(self, source: Source) -> None:
        self._source = source
        self._instances: dict[type, Instance] = {}

    def methods(self, cls: type) -> Iterator[Call]:
        """Yield a call of each method on a node's own instance."""
        instance = self._instance(cls)
        for name, function in self._source.methods(cls):
            if name not in _CLASS_HOOKS:
                receivers = _receivers(instance, inspect.getattr_static(cls, name))
                yield function, dict(zip(_parameters(function), receivers))

    def callees(self, scope: Scope) -> Iterator[Call]:
        """Yield a call of each function that a scope mentions, and of each method of the classes that it mentions."""
        calls = {node.func: node for node in scope.nodes if isinstance(node, ast.Call)}
        for node in scope.nodes:
            if not isinstance(node, ast.Name | ast.Attribute | ast.Subscript):
                continue
            value = scope.value(node)
            if isinstance(value, type):
                yield from self.methods(value)
                continue
            owner = scope.resolve(node.value) if isinstance(node, ast.Attribute) else None
            positional = _receivers(owner, value)
            keywords = {}
            if call := calls.get(node):
                positional += [scope.resolve(argument) for argument in call.args]
                keywords = {keyword.arg: scope.resolve(keyword.value) for keyword in call.keywords if keyword.arg}
            for function in self._source.functions(value):
                yield function, dict(zip(_parameters(function), positional)) | keywords

    def _instance(self, cls: type) -> Instance:
        """Return an instance with the attributes that it initializes, and those that it binds to shared objects."""
        if cls in self._instances:
            return self._instances[cls]
        instance = self._instances[cls] = Instance(cls, {})
        scopes: dict[str, list[Scope]] = {}
        for name, function in self._source.methods(cls):
            arguments = dict(zip(_parameters(function), _receivers(instance, inspect.getattr_static(cls, name))))
            scopes.setdefault(name, []).append(Scope.of_function(function, arguments))
        initializers = _initializers(scopes)
        for name in sorted(scopes, key=lambda name: name not in initializers):
            for scope in scopes[name]:
                _add_attributes(instance, scope, name in initializers)
        return instance


def _initializers(scopes: dict[str, list[Scope]]) -> set[str]:
    """Return the names of the methods that initialize an instance, including the helpers that they call."""
    found = set()
    todo = list(_INITIALIZERS)
    while todo:
        name = todo.pop()
        if name in found or name not in scopes:
            continue
        found.add(name)
        for scope in scopes[name]:
            callees = [node.func for node in scope.nodes if isinstance(node, ast.Call)]
            todo += [callee.attr for callee in callees if isinstance(callee, ast.Attribute)]
    return found


def _add_attributes(instance: Instance, scope: Scope, initializes: bool) -> None:
    for target, value in sorted(scope.assignments(), key=lambda assignment: assignment[0].lineno):
        if not isinstance(target, ast.Attribute) or scope.resolve(target.value) is not instance:
            continue
        referent = scope.resolve(value)
        if isinstance(referent, Shared) and is_mutable(referent.value):
            instance.attributes[target.attr] = referent
        elif initializes:
            instance.attributes[target.attr] = None


def _receivers(owner: Referent, member: object) -> list[Referent]:
    """Return the argument that Python inserts when it calls a member of `owner`, if there is one."""
    if owner is None or isinstance(member, staticmethod):
        return []
    if isinstance(owner, Instance):
        cls = owner.cls
    elif isinstance(owner.value, type):
        cls = owner.value
    else:
        cls = type(owner.value)
    if isinstance(member, classmethod):
        return [Shared(cls, cls.__name__, "outside the class")]
    if isinstance(owner, Shared) and (inspect.isclass(owner.value) or inspect.ismodule(owner.value)):
        return []
    return [owner]


def _parameters(function: Function) -> list[str]:
    arguments = function.node.args
    return [argument.arg for argument in (*arguments.posonlyargs, *arguments.args)]


def _identity(referent: Referent) -> object:
    """Return a key that tells arguments apart, and has finitely many values even in a recursion."""
    if isinstance(referent, Shared):
        return referent.name, type(referent.value)
    return referent and referent.cls
