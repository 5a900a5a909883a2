"""A mypy plug-in for the build, which refuses `sum` over a generator of floats in a compiled module.

mypyc turns that call into a plain loop, whereas Python compensates for rounding errors.
"""

from collections.abc import Callable

from mypy.nodes import GeneratorExpr
from mypy.plugin import FunctionSigContext, Plugin
from mypy.types import FunctionLike, Instance, flatten_nested_unions, get_proper_type, get_proper_types


def _check_sum(call: FunctionSigContext) -> FunctionLike:
    for argument in call.args[0]:
        if isinstance(argument, GeneratorExpr) and _yields_floats(call, argument):
            call.api.fail("compiled, this sum of floats would round differently; write sum([...])", call.context)
    return call.default_signature


def _yields_floats(call: FunctionSigContext, generator: GeneratorExpr) -> bool:
    generator_type = get_proper_type(call.api.get_expression_type(generator))
    if not isinstance(generator_type, Instance):
        return False
    items = get_proper_types(flatten_nested_unions(generator_type.args[:1]))
    return any(isinstance(item, Instance) and item.type.fullname == "builtins.float" for item in items)


class FloatSums(Plugin):
    def get_function_signature_hook(self, fullname: str) -> Callable[[FunctionSigContext], FunctionLike] | None:
        return _check_sum if fullname == "builtins.sum" else None


def plugin(version: str) -> type[Plugin]:
    """mypy's entry point."""
    return FloatSums
