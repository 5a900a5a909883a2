"""The transition tables of all state machines in the node."""

import importlib
import pkgutil

import pytest

from roamcast import node
from roamcast.node.util.fsm import State, transition


def tables() -> dict[str, dict[State, set[State]]]:
    """Return the transition tables by module name."""
    found = {}
    for module in pkgutil.walk_packages(node.__path__, "roamcast.node."):
        if module.name.startswith("roamcast.extensions.deployment.mqtt."):  # needs an optional extra, and has no table
            continue
        table = getattr(importlib.import_module(module.name), "TRANSITIONS", None)
        if isinstance(table, dict) and all(isinstance(state, State) for state in table):
            found[module.name] = table
    return found


def test_every_state_is_listed_and_reachable():
    assert len(tables()) >= 5
    for name, table in tables().items():
        states = list(type(next(iter(table))))
        assert list(table) == states, name
        reached = [states[0]]
        for state in reached:
            reached += [after for after in table[state] if after not in reached]
        assert set(reached) == set(states), name


def test_an_unlisted_transition_fails():
    for table in tables().values():
        for before, allowed in table.items():
            for after in table:
                if after in allowed or after is before:
                    assert transition(table, before, after) is after
                else:
                    with pytest.raises(AssertionError, match=f"{before} cannot transition to {after}"):
                        transition(table, before, after)
