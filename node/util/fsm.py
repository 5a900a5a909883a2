"""Finite state machines: an enum of states, and a table of the allowed transitions."""

from collections.abc import Mapping, Set
from enum import Enum


class State(Enum):
    """An enum whose members print as their lowercase names."""

    def __str__(self) -> str:
        return self.name.lower()


type Transitions[S: State] = Mapping[S, Set[S]]


def transition[S: State](table: Transitions[S], before: S, after: S) -> S:
    """Return `after`, asserting that the table allows the transition. Staying in a state is always allowed."""
    assert after is before or after in table[before], f"{before} cannot transition to {after}"
    return after
