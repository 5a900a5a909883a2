"""Routing without a tree.

base                 `MeshStrategy`: the envelope, duplicate detection, delivery and records of all these strategies
event, subscribers   the types that it offers to them
flooding, mpr        the baselines
mpl                                 flooding with repair by the neighbors
structureless, semi_probabilistic   content-based routing, which uses only what node/strategy.py offers to plug-ins
"""
