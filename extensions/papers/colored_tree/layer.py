"""A broker's pointers in the tree of one color: P^c and C^c in jaeger-self-managing-thesis, section 4.5.3."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import NamedTuple

from roamcast.node.types import LinkId


class Role(NamedTuple):
    """One broker's position in a proposed exchange. The new and the old link cut the cycle into two sides."""

    link_token: int  # of the new link; also identifies the exchange
    first_side: bool  # the initiator's
    towards_new: LinkId  # the next link of the cycle in this direction, or the new link itself
    towards_old: LinkId  # likewise
    is_new_end: bool
    is_old_end: bool


@dataclass
class Layer:
    parent: LinkId | None = None
    children: set[LinkId] = field(default_factory=set)
    exchanged: bool = False  # an exchange anywhere in the network distinguishes this tree from its predecessor

    def links(self) -> list[LinkId]:
        return sorted(self.children if self.parent is None else {self.parent, *self.children})

    def successor(self) -> Layer:
        return Layer(self.parent, self.children - {self.parent})

    def remove(self, link: LinkId) -> None:
        self.children.discard(link)
        if self.parent == link:
            self.parent = None

    def exchange(self, role: Role, first_below: bool) -> None:
        """Apply an exchange (applyReconfig), reversing the pointers on the side below the old link."""
        if role.is_old_end:
            self.remove(role.towards_old)
        if role.first_side == first_below:
            self.children.discard(role.towards_new)
            self.parent = role.towards_new
            if not role.is_old_end:
                self.children.add(role.towards_old)
        elif role.is_new_end:
            self.children.add(role.towards_new)
