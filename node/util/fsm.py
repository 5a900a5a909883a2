"""Finite state machines: an enum of states, and a table of the allowed transitions."""

from __future__ import annotations

from collections.abc import Mapping, Set
from enum import Enum
from typing import TypeVar


class State(Enum):
    """An enum whose members print as their lowercase names."""

    def __str__(self) -> str:
        return self.name.lower()


S = TypeVar("S", bound=State)
Transitions = Mapping[S, Set[S]]


def transition(table: Transitions[S], before: S, after: S) -> S:
    """Return `after`, asserting that the table allows the transition. Staying in a state is always allowed."""
    assert after is before or after in table[before], f"{before} cannot transition to {after}"
    return after
