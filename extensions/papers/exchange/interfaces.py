"""The plan of an exchange, and what it needs from the tree and offers to others."""

from collections.abc import Callable
from typing import NamedTuple, Protocol

from roamcast.node import wire
from roamcast.node.types import LinkId, NodeId, Route


class Plan(NamedTuple):
    """A planned exchange, as seen by one broker of its cycle.

    The old link splits the cycle into two sides. On each, *inward* leads to the old link and *outward* to the new one.
    """

    new: LinkId  # joins cycle[0], the initiator, and cycle[-1]
    cycle: Route  # the tree path between them before the exchange
    old: int  # the old link joins cycle[old] and cycle[old + 1]
    at: int  # this broker is cycle[at]

    @property
    def left(self) -> bool:
        """Whether this broker is on the initiator's side."""
        return self.at <= self.old

    @property
    def is_old_end(self) -> bool:
        return self.at in (self.old, self.old + 1)

    @property
    def is_new_end(self) -> bool:
        return self.at in (0, len(self.cycle) - 1)

    @property
    def inward(self) -> NodeId:
        """The next broker towards the old link, or across it."""
        return self.cycle[self.at + 1 if self.left else self.at - 1]

    @property
    def outward(self) -> NodeId:
        """The next broker towards the new link, or across it."""
        return self.cycle[self.at - 1 if self.left else (self.at + 1) % len(self.cycle)]


class ExchangeableTree(Protocol):
    """The tree operations that a planned exchange needs. A broker holds one plan at a time.

    Each side removes the old link before it adds the new one, so the tree never has both. A fault can at worst
    leave neither, which the tree repairs like any other break.
    """

    def link_to(self, node: NodeId) -> LinkId | None:
        """Return the tree link to `node`, if any."""

    def may_link(self, node: NodeId) -> bool:
        """Return whether a new link to `node` is possible."""

    def hold(self, plan: Plan) -> bool:
        """Block all changes after which the new link would close a cycle. Return False to refuse the LOCK."""

    def commit(self, plan: Plan) -> bool:
        """Apply the plan locally, without reporting `lost` or `gained`. Return False if it no longer applies.

        The two sides commit independently, each from its old end outward. On the side below the old link,
        `plan.outward` becomes the parent.
        """

    def release(self, plan: Plan) -> None:
        """End a successful `hold`, whether or not the plan was committed."""

    def missed(self, plan: Plan) -> None:
        """Clean up after `plan.inward` has committed a plan that this broker released without committing."""

    def link_failed(self, link: LinkId, reason: str) -> None:
        """Close a new link that only this end has committed."""


class Exchanger(Protocol):
    """The planned exchange of one tree link by another."""

    @property
    def busy(self) -> bool:
        """Whether this node is locked for an exchange, or waits to retry its own."""

    def exchange(self, cycle: Route, old: int, done: Callable[[str], None] | None = None) -> None:
        """Link this node, `cycle[0]`, to `cycle[-1]`, and remove the link between `cycle[old]` and `cycle[old + 1]`.

        `cycle` is the tree path, of 3 to 128 nodes. `done` is called once, and never from within this call, with one
        of: done; busy (other exchanges held the cycle at every attempt); no_path (`cycle` is not a path of the tree);
        refused (by the tree); link_lost, timeout or overflow (the exchange fell back).
        """


class ExchangeListener(Protocol):
    """Receives planned link changes. The exchange updates channels and routing itself, without a reconciler."""

    def retired(self, link: LinkId) -> None:
        """The old link has left the tree."""

    def adopted(self, link: LinkId) -> None:
        """The new link has joined the tree."""

    def link_message(self, link: LinkId, message: wire.Message) -> None:
        """Handle a message of the tree that came over the new link before it was adopted here."""
