"""The default strategy: the tree where it keeps up, and `shortest_path` elsewhere.

Our addition; docs/concepts/adaptive.md describes it.

    strategy      forwards events by the tree, by `shortest_path` or by both
    replay        runs `shortest_path`, and sends again the events that the tree may not have delivered
    mode          selects the mode, and exchanges reports with the neighbors
    conditions    the measurements behind that choice
    damping       delays the return of a node that keeps leaving the tree
"""
