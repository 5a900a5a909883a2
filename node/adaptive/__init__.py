"""The default strategy: the tree where it keeps up, and broadcast with local repair elsewhere.

Our addition; docs/concepts/adaptive.md describes it.

    strategy      forwards events by the tree, by `mpl` or by both
    handover      runs `mpl`, and floods the events that the tree may not have delivered
    mode          selects the mode, and exchanges reports with the neighbors
    trigger       decides that the tree cannot keep up here
    conditions    the measurements behind that decision
    offered_load  the bytes that all hosts publish
"""
