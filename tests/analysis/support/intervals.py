"""Random intervals, and an oracle for the physical bound."""

import heapq

import pandas as pd
from hypothesis import strategies as st

SPAN = st.lists(st.integers(0, 12).map(float), min_size=2, max_size=2).map(sorted)  # few times, so that many touch
FRAME = st.lists(st.tuples(st.integers(0, 2), SPAN), max_size=25).map(
    lambda rows: pd.DataFrame([(node, *span) for node, span in rows], columns=["node", "up", "down"]).astype(
        {"node": int, "up": float, "down": float}
    )
)


def earliest(contacts, hosts, source, start, end):
    """Return the earliest arrival at each host, by Dijkstra's algorithm. Contacts are (tail, head, up, down)."""
    arrival = [float("inf")] * hosts
    queue = [(start, source)]
    while queue:
        t, host = heapq.heappop(queue)
        if t >= arrival[host]:
            continue
        arrival[host] = t
        for tail, head, up, down in contacts:
            if tail == host and down > max(t, up) <= end:
                heapq.heappush(queue, (max(t, up), head))
    return arrival
