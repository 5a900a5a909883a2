"""Routing without a tree.

base                                `MeshStrategy`: the envelope, duplicate detection, delivery and records
event, subscribers                  the types that it offers to all these strategies
flooding, mpr                       the baselines
two_hop, node_set                   which neighbors a broadcast has reached, and sets of nodes in messages
mpl                                 pruned flooding with repair by the neighbors
shortest_path                       unicasts to the subscribers, or `mpl`; the default node's routing without a tree
structureless, semi_probabilistic   content-based routing, which uses only what node/strategy.py offers to plug-ins
"""
