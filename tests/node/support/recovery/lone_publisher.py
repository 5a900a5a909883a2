"""A publisher's log with its server, whose subscribers are played by the test."""

import random

from roamcast.node import wire
from roamcast.node.core.base.group_commit import Database
from roamcast.node.filters import parse
from roamcast.node.layers.durable.chain_table import ChainTable
from roamcast.node.layers.durable.log import PublicationLog
from roamcast.node.layers.durable.log_server import LogServer
from roamcast.node.types import Peer
from tests.node.support.lone_node import LoneNode
from tests.node.support.recovery.lone_subscriber import PUBLISHER


def random_kinds(count, seed=0):
    """Return values of the attribute `kind` that hardly compress."""
    rng = random.Random(seed)
    return [rng.randbytes(16).hex() for _ in range(count)]


def filter_for(kind):
    return parse(f"kind = '{kind}'")


class LonePublisher(LoneNode):
    """The node PUBLISHER.

    Attributes:
        stamped: The latest event, with its silences.
    """

    def __init__(self, log_bytes=1 << 20):
        super().__init__()
        self.log_bytes = log_bytes
        self.stamped = None
        self.boot(epoch=1)

    def boot(self, epoch):
        self.local = Peer(PUBLISHER, epoch)
        self.database = Database(self.env, 1)
        self.log = PublicationLog(self.database, epoch, self.log_bytes)
        self.chains = ChainTable(self.limiter)
        self.server = LogServer(self.local, self.database, self.log, self.chains, None)
        self.database.open()
        self.chains.restore(self.log.previous_events())

    def publish(self, kinds="a", size=0, wait=1.0):
        """Log an event of each kind, and return the encoding of the last one."""
        for kind in kinds:
            event = wire.Event(PUBLISHER, self.local.epoch, self.log.sequence + 1, 0.0, 1, {"kind": kind}, bytes(size))
            self.log.append(event, self.time)
            self.stamped = self.chains.stamp(event, self.time)
            self.run(wait)
        return wire.encode_message(event)

    def answer(self, request):
        """Return the reply to a request. Both pass through their encoding."""
        reply = self.server.reply(wire.decode_message(wire.encode_message(request)), self.log.end)
        return wire.decode_message(wire.encode_message(reply))
