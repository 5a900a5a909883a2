"""The setting `selfish`: a node that takes part in routing, but passes on no events of other nodes.

Source: the first model of Michiardi and Molva, "Simulation-based analysis of security exposures in mobile ad hoc
networks" (2002). Its neighbors do not detect such a node.
"""

from roamcast.node.core.base.interfaces import LocalNode
from roamcast.node.wire.events import AnyEvent, record_fields


def withholds(node: LocalNode, event: AnyEvent) -> bool:
    """Return whether the node refuses to send an event to another node, and record a refusal."""
    if not node.config.selfish or event.hop_count == 0:
        return False
    node.env.record("event_withheld", **record_fields(event))
    return True
