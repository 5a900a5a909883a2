"""Notices a network that violates the assumptions of self-stabilization, which no tree enforces."""

from roamcast.node import wire
from roamcast.node.core.base.interfaces import LocalNode, TreeView
from roamcast.node.core.base.layer import Layer
from roamcast.node.core.settings_check import SettingsCheck
from roamcast.node.types import Peer
from roamcast.node.wire.events import AnyEvent


class AssumptionCheck(Layer):
    """Records `diameter_exceeded` for each new longest path, and has a neighbor with another `root` reported."""

    def __init__(self, endpoint: LocalNode, tree: TreeView, settings: SettingsCheck) -> None:
        super().__init__()
        self._endpoint = endpoint
        self._tree = tree
        self._settings = settings
        self._longest_path = endpoint.config.diameter  # hops; 0 turns the check off

    def hello_received(self, peer: Peer, hello: wire.Hello) -> None:
        config = self._endpoint.config
        if config.tree == "colored" and not hello.seeking:
            self._settings.compare(peer.node, "root", str(config.root), str(hello.leader))

    def tree_changed(self) -> None:
        self._path_observed(self._tree.status().depth)

    def delivering(self, event: AnyEvent, published_at: float | None) -> None:
        if published_at is None:  # a late event may have crossed several trees
            self._path_observed(event.hop_count)

    def _path_observed(self, hops: int) -> None:
        if 0 < self._longest_path < hops:
            self._longest_path = hops
            self._endpoint.env.record("diameter_exceeded", hops=hops)
