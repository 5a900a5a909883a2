"""Rules for a cell in which many nodes hear each other. Our addition to the paper's repair.

If all of them answered a broadcast, or retried at once, congestion would keep breaking further links.
"""

import math

from roamcast.node.core.base.interfaces import LocalNode
from roamcast.node.environment import Runtime

DENSE_CELL = 32  # a cell with more neighbors is dense
DENSE_CELL_REPLIES = 8  # expected number per request
RECEIVERS_PER_TOKEN = 4
MAX_RESPONSE_COST = 8
BACKOFF_SLOT = 0.03  # s
MAX_BACKOFF = 3.0  # s


def response_cost(receivers: int) -> int:
    """Return the rate-limit tokens for responding to a broadcast, all of whose receivers may respond."""
    tokens = math.ceil(max(receivers, 1) / RECEIVERS_PER_TOKEN)
    return min(tokens, MAX_RESPONSE_COST)


def suppresses_reply(node: LocalNode, receivers: int, slowdown: float) -> bool:
    """Return whether to leave a request to its other receivers. A congested cell counts as denser."""
    if receivers * slowdown <= DENSE_CELL:
        return False
    if node.limiter.allow("dense_cell_replies"):  # a lone orphan may hear no other node of the cell
        return False
    return node.env.random.random() * receivers > DENSE_CELL_REPLIES


def random_backoff(contenders: int, env: Runtime) -> float:
    """Return a delay in seconds that spreads out the transmissions of `contenders` nodes."""
    window = min(BACKOFF_SLOT * contenders, MAX_BACKOFF)
    return window * env.random.random()
