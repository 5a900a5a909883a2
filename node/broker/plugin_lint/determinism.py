"""Finds random numbers and clocks that the run does not control, so that one seed would give different results."""

import ast
import os
import random
from collections.abc import Iterator
from typing import NamedTuple

from roamcast.node.broker.plugin_lint.scope import Scope
from roamcast.node.broker.plugin_lint.source import Mistake, Source

_CLOCKS = ("time", "time_ns", "monotonic", "monotonic_ns", "perf_counter", "sleep")  # of the module `time`
_NUMPY_CONSTRUCTORS = ("default_rng", "RandomState", "SeedSequence", "PCG64", "MT19937", "Philox", "SFC64")


class Services(NamedTuple):
    """The expressions with which a kind of plug-in reaches its node's generator and clock."""

    random: str
    clock: str


def mistakes(source: Source, scopes: list[Scope], services: Services) -> Iterator[Mistake]:
    """Yield each use of a global, unseeded or shared generator, and of the machine's clock."""
    remedy = f"draw from {services.random}, which is seeded for each host, as in {services.random}.uniform(0, 1)"
    for scope in (*_top_levels(source), *scopes):
        for node in scope.nodes:
            is_unseeded = isinstance(node, ast.Call) and _creates_unseeded_generator(scope, node)
            is_global = isinstance(node, ast.Name | ast.Attribute) and _is_global_generator(scope.value(node))
            if isinstance(node, ast.expr) and (is_unseeded or is_global):
                problem = f"{ast.unparse(node)} ignores the run's seed, so runs do not repeat"
                yield scope.mistake(node, f"{problem}; {remedy}")
    for scope in scopes:
        for node in scope.nodes:
            if isinstance(node, ast.Call) and _creates_generator(scope, node) and _has_constant_seed(node):
                problem = f"{ast.unparse(node)} gives every host and every run the same numbers"
                yield scope.mistake(node, f"{problem}; {remedy}")
            if not isinstance(node, ast.Name | ast.Attribute):
                continue
            if _is_generator(scope.value(node)):
                generator = ast.unparse(node)
                yield scope.mistake(node, f"all simulated hosts and runs share the generator {generator}; {remedy}")
            elif _is_clock(scope.value(node)) or _reads_date(scope, node):
                yield scope.mistake(
                    node,
                    f"{ast.unparse(node)} uses the machine's clock, which a simulation does not follow; "
                    f"read the time with {services.clock}.now(), and wait with {services.clock}.call_later",
                )


def _top_levels(source: Source) -> Iterator[Scope]:
    """Yield the statements that run at import, including those in class bodies."""
    for file, module in source.modules():
        nodes: list[ast.AST] = []
        todo: list[ast.AST] = [source.trees[file]]
        while todo:
            node = todo.pop()
            is_script = isinstance(node, ast.If) and "__name__" in ast.unparse(node.test)
            if not is_script and not isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef | ast.Lambda):
                nodes.append(node)
                todo += ast.iter_child_nodes(node)
        yield Scope(file, nodes, vars(module))


def _module_of(value: object) -> str:
    return str(getattr(value, "__module__", ""))


def _is_clock(value: object) -> bool:
    return _module_of(value) == "time" and getattr(value, "__name__", "") in _CLOCKS


def _reads_date(scope: Scope, node: ast.AST) -> bool:
    if not isinstance(node, ast.Attribute) or node.attr not in ("now", "utcnow", "today"):
        return False
    owner = scope.value(node.value)
    return isinstance(owner, type) and _module_of(owner) == "datetime"


def _is_generator(value: object) -> bool:
    return isinstance(value, random.Random) or _module_of(type(value)).startswith("numpy.random")


def _is_global_generator(value: object) -> bool:
    """Return whether a value is a function that draws from the process's generator, or from the system's."""
    name = getattr(value, "__name__", "")
    if value is os.urandom or (_module_of(value), name) == ("random", "SystemRandom"):
        return True
    if not callable(value) or isinstance(value, type):
        return False
    if _is_generator(getattr(value, "__self__", None)) or _module_of(value) == "secrets":
        return True
    if _module_of(value).startswith("numpy.random"):
        return name not in _NUMPY_CONSTRUCTORS
    return (_module_of(value), name) == ("uuid", "uuid4")


def _creates_generator(scope: Scope, call: ast.Call) -> bool:
    function = scope.value(call.func)
    from_numpy = _module_of(function).startswith("numpy.random")
    return function is random.Random or (from_numpy and getattr(function, "__name__", "") in _NUMPY_CONSTRUCTORS)


def _creates_unseeded_generator(scope: Scope, call: ast.Call) -> bool:
    is_unseeded = all(isinstance(seed, ast.Constant) and seed.value is None for seed in _arguments(call))
    return is_unseeded and _creates_generator(scope, call)


def _has_constant_seed(call: ast.Call) -> bool:
    seeds = _arguments(call)
    return bool(seeds) and all(isinstance(seed, ast.Constant) and seed.value is not None for seed in seeds)


def _arguments(call: ast.Call) -> list[ast.expr]:
    return [*call.args, *(keyword.value for keyword in call.keywords)]
