"""How much a node relays for each *giver*, the neighbor that hands it a message to pass on.

The sender of a relayed message chooses its route, so one datagram can make many nodes send. The first id of a route is
free, too. But a made-up route must enter the tree somewhere, from a giver that has no link there, and honest routes do
that only a few times per repair. So that rate is low. The rate of a tree neighbor must hold what many routes add up to.

Ids are free, so only the oldest givers have rates of their own, and all others share one. One rate for all would let
a crowd of ids stop every repair. ROUTED has separate rates, so that recovery cannot do that either.
"""

from __future__ import annotations

from collections.abc import Callable, Collection
from itertools import islice

from roamcast.node import wire
from roamcast.node.ids import NodeId
from roamcast.node.quota import Quota, crowds
from roamcast.node.seams import Host, Neighborhood

UNIT = 256  # bytes; a message counts once, and once more for so many
OLDEST = 8  # neighbors, and tree links, that have rates of their own
# At once and per second:
ENTERING = 32, 4  # from a giver without a tree link
ALONG = 512, 128  # from a tree neighbor
RECOVERED = 2048, 768  # ROUTED from a tree neighbor, with a recovery: more than one cache gives (recovery/answers.py)
OFF_THE_TREE = 8, 1  # messages of all givers that neither come nor go along it; it may have changed under them


class Passing:
    def __init__(self, station: Host, neighbors: Neighborhood, linked: Callable[[], Collection[NodeId]]) -> None:
        """`linked()`: the tree neighbors, from the oldest link on."""
        self._me, self._neighbors, self._linked = station.me.node, neighbors, linked
        env, routed = station.env, ALONG if station.config.recovery == "none" else RECOVERED
        self._off_the_tree = Quota(env, "messages relayed past all tree neighbors", *OFF_THE_TREE)
        self._rates = {  # by whether the giver has a link, and whether the message is a ROUTED
            (False, False): Quota(env, "tree messages relayed into the tree", *ENTERING),
            (False, True): Quota(env, "routed messages relayed into the tree", *ENTERING),
            (True, False): Quota(env, "tree messages relayed for a tree neighbor", *ALONG),
            (True, True): Quota(env, "routed messages relayed for a tree neighbor", *routed),
        }

    def allows(self, giver: NodeId, to: NodeId, message: wire.Message) -> bool:
        """Count a message that is to be passed on, if it is within the rates."""
        if type(message) is wire.Activate:  # it turns the link that it comes by, and must not stop halfway
            return True
        linked = self._linked()
        along = giver in linked
        cost = crowds(len(self._neighbors.two_way)) if type(message) is wire.Routed else 1
        if not along and to not in linked and not self._off_the_tree.allows(self._me, cost):
            return False
        account = giver if giver in islice(linked if along else self._neighbors.two_way, OLDEST) else self._me
        return self._rates[along, type(message) is wire.Routed].allows(account, 1 + wire.encoded_size(message) // UNIT)
