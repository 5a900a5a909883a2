"""Trees without a maintenance protocol."""

from __future__ import annotations

from roamcast.node import wire
from roamcast.node.interfaces import HopHandlers, LinkHandlers, TreeStatus
from roamcast.node.overlay import Context
from roamcast.node.types import LinkId, Peer


class StaticTree:
    """Base for a `Tree` that ignores all inputs. Subclasses supply `status` and `root_path`."""

    def __init__(self) -> None:
        self.hop_handlers: HopHandlers = {}
        self.relay_handlers: HopHandlers = {}
        self.link_handlers: LinkHandlers = {}

    def start(self) -> None: ...
    def neighbor_up(self, peer: Peer) -> None: ...
    def neighbor_down(self, peer: Peer, reason: str) -> None: ...
    def suspected(self, peer: Peer, tries: int) -> None: ...
    def hello_received(self, peer: Peer, hello: wire.Hello) -> None: ...
    def link_failed(self, link: LinkId, reason: str) -> None: ...
    def confirm_pending_link(self, link: LinkId) -> None: ...
    def link_pending(self, link: LinkId) -> bool:
        return False


class NoTree(StaticTree):
    """A single-node tree, for routing that needs no overlay (flooding)."""

    def __init__(self, ctx: Context) -> None:
        super().__init__()
        self.root_path = (ctx.endpoint.local.node,)

    def status(self) -> TreeStatus:
        return TreeStatus(self.root_path[0], 0, None, False)
