"""The planned exchange: replace a working tree link by another, without losing or duplicating events.

Source: jaeger-self-managing-thesis, section 4.4.2 (advanced coordinated reconfiguration).

    coordinator        accepts requests, grants locks and dispatches messages
    participant        one broker's state machine, from LOCK to UNLOCK or the fallback
    colors             decides which link an event may cross, and queues events to keep their order
    reroot             reverses the parent pointers of the MAODV tree (TURN)
    spare_search       finds a radio link that can replace the link to the parent
    make_before_break  replaces a link that is fading
    drain_links        replaces the links of a broker that is about to stop
"""

from dataclasses import dataclass

from roamcast.extensions.papers.exchange.interfaces import ExchangeableTree, ExchangeListener
from roamcast.node.core.base.interfaces import LocalNode, ManagedChannels
from roamcast.node.core.routing.interceptor import Interceptor
from roamcast.node.core.routing.subscription import SubscriptionForwarding
from roamcast.node.core.routing.table import SubscriptionTable


@dataclass(frozen=True, kw_only=True)
class Context:
    """The components that an exchange may call. The table is read-only."""

    endpoint: LocalNode
    channels: ManagedChannels
    interceptor: Interceptor  # passes the routing's outgoing messages to the participant (algorithm 8, sendMsg)
    tree: ExchangeableTree
    routing: SubscriptionForwarding
    table: SubscriptionTable
    listener: ExchangeListener
    order: str  # a choice of the setting `order`
