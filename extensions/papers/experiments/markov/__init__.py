"""The message rates of self-stabilizing identity routing in equilibrium, from birth-death Markov chains.

jaeger-self-managing-thesis, section 3.5. Subscriptions arrive as Poisson processes and have exponential lifetimes, and
each event matches exactly one filter class. A message is one event or one filter on one link.

    closed.py       complete trees with subscribers at the leaves, equations (3.12) to (3.34)
    recursive.py    any tree, with rates per broker and class, equations (3.35) to (3.57)
"""

from roamcast.extensions.papers.experiments.markov.closed import CompleteTree
from roamcast.extensions.papers.experiments.markov.recursive import Tree

__all__ = ["CompleteTree", "Tree"]
