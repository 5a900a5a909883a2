"""Finds an action that is called where it should be passed, as in `call_later(1, self.repeat(event))`.

The action would run at once, and nothing would happen later.
"""

import ast
import inspect
from collections.abc import Iterator

from roamcast.node.broker.plugin_lint.scope import Scope
from roamcast.node.broker.plugin_lint.shared_state import MUTATING_METHODS
from roamcast.node.broker.plugin_lint.source import Mistake, Source

# For each method that takes an action: the position and the name of that parameter, and how a lambda for it begins.
_TAKES_ACTION = {
    "call_later": (1, "action", "lambda"),
    "call_every": (1, "action", "lambda"),
    "set_timer": (1, "action", "lambda"),
    "switch_parent": (1, "done", "lambda outcome"),
    "send": (3, "on_failure", "lambda failure"),
    "send_event": (4, "on_failure", "lambda failure"),
}
_RETURN_NO_FUNCTION = (MUTATING_METHODS - {"pop", "popleft", "setdefault"}) | {"cancel", "print"}


def mistakes(source: Source, scopes: list[Scope]) -> Iterator[Mistake]:
    """Yield each action that is called too early, or never."""
    for scope in scopes:
        for node in scope.nodes:
            if not isinstance(node, ast.Call) or not isinstance(node.func, ast.Attribute):
                continue
            method = node.func.attr
            if method not in _TAKES_ACTION:
                continue
            position, keyword, prefix = _TAKES_ACTION[method]
            action = _argument(node, position, keyword)
            if isinstance(action, ast.Call) and _returns_no_function(source, scope, action):
                call = ast.unparse(action)
                yield scope.mistake(
                    action, f"{call} runs at once, and {method} gets only its result; write `{prefix}: {call}`"
                )
            elif isinstance(action, ast.Lambda) and source.functions(scope.value(action.body)):
                name = ast.unparse(action.body)
                yield scope.mistake(action, f"this lambda never calls {name}; write `{prefix}: {name}(...)`")


def _argument(call: ast.Call, position: int, name: str) -> ast.expr | None:
    if position < len(call.args):
        return call.args[position]
    return next((keyword.value for keyword in call.keywords if keyword.arg == name), None)


def _returns_no_function(source: Source, scope: Scope, call: ast.Call) -> bool:
    """Return whether a call certainly gives no function. It may well return one, as `partial` does."""
    callee = scope.value(call.func)
    function = source.function(callee)
    if function is None:
        owner, _, name = ast.unparse(call.func).rpartition(".")
        is_service = owner == "self" and inspect.isroutine(callee) and not source.functions(callee)
        return is_service or name in _RETURN_NO_FUNCTION
    if isinstance(function.node, ast.Lambda):
        return False
    return not any(isinstance(node, ast.Return) and node.value for node in ast.walk(function.node))
