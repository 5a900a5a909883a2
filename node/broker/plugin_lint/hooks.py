"""Checks a plug-in's methods against its base class: the node would never call a hook whose name is wrong."""

import ast
import inspect
import re
from collections.abc import Callable, Container, Iterator, Mapping
from difflib import SequenceMatcher
from typing import Any

from roamcast.node.broker.plugin_lint.source import Function, Mistake, Source
from roamcast.node.core.parts.part import Part
from roamcast.node.core.routing.constructor import signature
from roamcast.node.core.routing.strategy import Strategy
from roamcast.node.core.routing.tree_strategy import TreeStrategy
from roamcast.node.handoff import BrokerSelection, HandoffProtocol
from roamcast.node.reconcile import Reconciler
from roamcast.node.repair import Repair
from roamcast.node.strategies.strategy import MeshStrategy, UnicastStrategy

_ABSTRACT = (
    Strategy.publish,
    TreeStrategy.next_hops,
    MeshStrategy.on_event,
    UnicastStrategy.on_packet,
    Repair.on_parent_lost,
    HandoffProtocol.on_client_arrived,
    BrokerSelection.choose_broker,
)
_OTHER_STRATEGY_HOOKS = ("next_hops", "why_undeliverable")  # beside those that begin with "on_"
_OTHER_HOOKS = (*_OTHER_STRATEGY_HOOKS, "should_rebroadcast", "should_forward_reply", "merge_cost", "choose_broker")
_RESERVED = "table", "links", "_seen", "_local", "_delivery", "_env"  # names that a strategy might reuse by accident
_BUILT_IN_PARTS = ("roamcast.node.repair.", "roamcast.node.handoff.")  # whose methods the reference does not list
_HOOK_PREFIX = re.compile(r"_*[oO]n(_|(?=[A-Z]))")
# From this similarity of two names (0 to 1), one is taken for a misspelling of the other.
_MISSPELLED = 0.85
# From this similarity, an error proposes one hook instead of listing them all.
_RELATED = 0.7


def mistakes(source: Source, interfaces: list[type]) -> Iterator[Mistake]:
    """Yield the misnamed and missing hooks, the wrong signatures, and the attributes that the base class needs.

    `interfaces` are Roamcast's classes from which the plug-in derives.
    """
    hooks = {name: interface for interface in interfaces for name in _hooks(interface)}
    renamed = set()
    for mistake, meant in _misnamed(source, interfaces[0], hooks):
        renamed.add(meant)
        yield mistake
    for interface in interfaces:
        yield from _wrong_signatures(source, interface, renamed)
    yield from _outside_the_class(source, hooks)
    yield from _reserved_attributes(source, _reserved_names(source.cls))


def _wrong_signatures(source: Source, interface: type, renamed: Container[str | None]) -> Iterator[Mistake]:
    for name, required in inspect.getmembers(interface, inspect.isroutine):
        if name.startswith("_") or name in renamed:
            continue
        if problem := _signature_problem(source.cls, name, required):
            expected = f"expected {name}({_parameters(required)}), as in {interface.__module__}.{interface.__name__}"
            yield source.mistake_in(name, f"{problem}; {expected}")


def _signature_problem(cls: type, name: str, required: Callable[..., Any]) -> str | None:
    method = getattr(cls, name, None)
    if method is TreeStrategy.next_hops and getattr(cls, "publish", None) is not TreeStrategy.publish:
        return None  # it routes by itself, as `colored` does
    if not callable(method) or method in _ABSTRACT or getattr(method, "__isabstractmethod__", False):
        return f"{cls.__name__} does not define {name}"
    if inspect.iscoroutinefunction(method):
        return f"{cls.__name__}.{name} is async, but the node awaits nothing, so remove `async`"
    expected = list(signature(required).parameters)
    found = list(signature(method).parameters)
    if not _accepts(method, required):
        if expected[:1] == ["self"] and found[:1] != ["self"]:
            return f"{cls.__name__}.{name} lacks `self` as its first parameter"
        return f"{cls.__name__}.{name} takes ({_parameters(method)})"
    is_reordered = any(one != other and one in expected for one, other in zip(found, expected))
    if is_reordered and found[0] == "self" and name != "replaced":  # there, `lost` is also the reconfiguration's id
        return f"{cls.__name__}.{name} takes ({_parameters(method)}), in the wrong order"
    return None


def _accepts(method: Callable[..., Any], required: Callable[..., Any]) -> bool:
    try:
        signature(method).bind(*signature(required).parameters)
    except TypeError:
        return False
    return True


def _parameters(method: Callable[..., Any]) -> str:
    return ", ".join(name for name in signature(method).parameters if name != "self")


def _hooks(interface: type) -> list[str]:
    public = [name for name, _ in inspect.getmembers(interface, inspect.isroutine) if not name.startswith("_")]
    if interface is Reconciler:
        return public
    return [name for name in public if name.startswith("on_") or name in _OTHER_HOOKS]


def _misnamed(source: Source, interface: type, hooks: Mapping[str, type]) -> Iterator[tuple[Mistake, str | None]]:
    """Yield each method that looks like a hook although nothing calls it, with the hook that was probably meant."""
    cls = source.cls
    methods = dict(source.methods(cls))
    undefined = [hook for hook in hooks if hook not in methods]
    inherited = {name for base in cls.__mro__ if not source.is_own(base) for name in vars(base)}
    for name, function in methods.items():
        if name in inherited or isinstance(inspect.getattr_static(cls, name), property):
            continue
        similarity, closest = max(((_similarity(name, hook), hook) for hook in undefined), default=(0.0, ""))
        has_prefix = _HOOK_PREFIX.match(name) is not None
        is_misspelled = similarity >= _MISSPELLED and _accepts(function.value, getattr(hooks[closest], closest))
        is_foreign_hook = name in _OTHER_STRATEGY_HOOKS
        if not (has_prefix or is_misspelled or is_foreign_hook) or _is_mentioned(source, name, function):
            continue
        if not is_misspelled and _may_be_dispatched(source, name, function):
            continue
        meant = closest if similarity >= _RELATED else None
        remedy = f"rename it to {meant}" if meant else f"the hooks of {interface.__name__} are {', '.join(hooks)}"
        yield source.mistake_in(name, f"{cls.__name__}.{name} is never called; {remedy}"), meant


def _similarity(name: str, hook: str) -> float:
    """Compare two names without their case, underscores and prefixes, so that `handleEvent` equals `on_event`."""
    first, second = (re.sub("^(on|handle)", "", one.lower().replace("_", "")) for one in (name, hook))
    return SequenceMatcher(None, first, second).ratio()


def _is_mentioned(source: Source, name: str, function: Function) -> bool:
    """Return whether the author's code refers to a method, outside that method itself."""
    inside = set(ast.walk(function.node))
    for tree in source.trees.values():
        for node in ast.walk(tree):
            match node:
                case ast.Attribute(attr=word) | ast.Name(id=word, ctx=ast.Load()) | ast.Constant(value=str(word)):
                    if word == name and node not in inside:
                        return True
    return False


def _may_be_dispatched(source: Source, name: str, function: Function) -> bool:
    """Return whether a decorator may have registered a method, or `getattr(self, "on_" + kind)` may find it."""
    if getattr(function.node, "decorator_list", None):
        return True
    for tree in source.trees.values():
        for node in ast.walk(tree):
            if isinstance(node, ast.Constant) and isinstance(node.value, str):
                prefix = re.split("[{%]", node.value)[0]
                if prefix.lstrip("_").startswith("on") and name.startswith(prefix):
                    return True
    return False


def _outside_the_class(source: Source, hooks: Mapping[str, type]) -> Iterator[Mistake]:
    """Yield the hooks that a wrong indentation has moved to the module, or into another method."""
    undefined = hooks.keys() - dict(source.methods(source.cls)).keys()
    for file, tree in source.trees.items():
        for parent in ast.walk(tree):
            if not isinstance(parent, ast.Module | ast.FunctionDef):
                continue
            for node in parent.body:
                if not isinstance(node, ast.FunctionDef) or node.name not in undefined:
                    continue
                if [argument.arg for argument in node.args.args[:1]] == ["self"]:
                    message = f"{node.name} is never called; indent it as a method of {source.cls.__name__}"
                    yield Mistake(file, node.lineno, message)


def _reserved_names(cls: type) -> set[str]:
    """Return the attributes that a plug-in must not assign: read-only ones, and those that a built-in base uses."""
    names = set(_RESERVED) if issubclass(cls, Strategy) else set()
    if issubclass(cls, Part):
        for name, member in inspect.getmembers(cls):
            if isinstance(member, property) and member.fset is None:
                names.add(name)
            elif inspect.isfunction(member) and member.__module__.startswith(_BUILT_IN_PARTS):
                names.add(name)
    return names


def _reserved_attributes(source: Source, reserved: set[str]) -> Iterator[Mistake]:
    for _, function in source.methods(source.cls):
        for node in ast.walk(function.node):
            match node:
                case ast.Assign(value=value) if ast.unparse(value).startswith("ctx."):
                    continue  # the base class has assigned the same collaborator
                case ast.Assign() | ast.AnnAssign():
                    yield from _reserved_targets(function, node, reserved)


def _reserved_targets(function: Function, assignment: ast.stmt, reserved: set[str]) -> Iterator[Mistake]:
    for node in ast.walk(assignment):
        match node:
            case ast.Attribute(value=ast.Name(id="self"), attr=name, ctx=ast.Store()) if name in reserved:
                message = f"self.{name} belongs to the base class, so choose another name"
                yield Mistake(function.file, node.lineno, message)
