"""What the colored tree tells its routing."""

from collections.abc import Sequence
from typing import NamedTuple

from roamcast.node.types import LinkId

COLORS = 3


class Coloring(NamedTuple):
    """The three trees of tree.py at one broker."""

    turn: int  # grows by one at each RECOLOR, and by COLORS when all three trees are reset
    color: int  # of the new tree
    links: Sequence[Sequence[LinkId]]  # of the old, the current and the new tree
    exchanged: bool  # somewhere, the current tree differs from the old one
