"""The transition tables of all state machines in the node."""

import importlib
import re

import pytest

from roamcast.node.util.fsm import State, transition
from tests.support.checkout import node_modules, relative


def tables() -> dict[str, dict[State, set[State]]]:
    """Return the transition tables by module name."""
    found = {}
    for path in node_modules():
        if re.search("^TRANSITIONS", path.read_text(), re.MULTILINE) is None:
            continue
        name = "roamcast." + relative(path).removesuffix(".py").replace("/", ".")
        table = importlib.import_module(name).TRANSITIONS
        if isinstance(table, dict) and all(isinstance(state, State) for state in table):
            found[name] = table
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
