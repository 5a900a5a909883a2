"""A node that restarts with its storage, and whose scaled clock starts anew each time."""

from roamcast.node.core.base.group_commit import Database
from roamcast.node.core.link.time_scale import ScaledEnvironment
from roamcast.node.types import Peer
from tests.node.support.lone_node import LoneNode


class RestartingNode(LoneNode):
    """`run` takes real seconds. The storage's clock continues through a restart."""

    def __init__(self, time_scale):
        super().__init__(time_scale=time_scale)
        self._storage = self.env.storage
        self._host = self.env
        self._host.now = lambda: self.time - self._started_at
        self._storage._now = lambda: self.time
        self.boot()

    def boot(self):
        """Begin the next incarnation. The caller creates its components, and then opens `database`."""
        self._started_at = self.time
        self.local = Peer(0, self.local.epoch + 1)
        self.env = ScaledEnvironment(self._host, self.config.time_scale)
        self.database = Database(self.env, 0)
