"""A broker's pointers in the tree of one color, and how an exchange changes them.

jaeger-self-managing-thesis, section 4.5.3: P^c, C^c and applyReconfig.
"""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import NamedTuple

from roamcast.node.types import LinkId


class Share(NamedTuple):
    """One broker's part in a proposed exchange. The new and the old link cut the cycle into two sides."""

    link_token: int  # of the new link; also names the exchange
    first_side: bool  # the initiator's
    towards_new: LinkId  # the next link of the cycle in this direction, or the new link itself
    towards_old: LinkId  # likewise
    ends_new: bool  # this broker is an end of the new link
    ends_old: bool  # likewise


@dataclass
class Layer:
    parent: LinkId | None = None
    children: set[LinkId] = field(default_factory=set)
    exchanged: bool = False  # somewhere, this tree differs from the one before it

    def links(self) -> list[LinkId]:
        return sorted(self.children if self.parent is None else {self.parent, *self.children})

    def successor(self) -> Layer:
        return Layer(self.parent, self.children - {self.parent})

    def remove(self, link: LinkId) -> None:
        self.children.discard(link)
        if self.parent == link:
            self.parent = None

    def exchange(self, share: Share, first_below: bool) -> None:
        """The side that hung from the old link now hangs from the new one, so its pointers turn around."""
        if share.ends_old:
            self.remove(share.towards_old)
        if share.first_side == first_below:
            self.children.discard(share.towards_new)
            self.parent = share.towards_new
            if not share.ends_old:
                self.children.add(share.towards_old)
        elif share.ends_new:
            self.children.add(share.towards_new)
