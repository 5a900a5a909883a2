"""The papers' other routing strategies.

advertisements, location            refinements of subscription forwarding
hierarchical, event                 simpler routing on the tree
structureless, semi_probabilistic   content-based mesh routing, which uses only the interface for plug-ins
"""
