"""The simulator of the papers' evaluations: dispatchers on a given tree, with links replaced on a schedule.

cugola-frey-murphy-picco-dynamic-topology, section V. FIFO links pass message objects, without a radio or datagrams.
Routing, reconciliation and forwarding are the node's own code.
"""

from roamcast.extensions.papers.experiments.overlay.parameters import OverlayError, Parameters
from roamcast.extensions.papers.experiments.overlay.simulation import run

__all__ = ["OverlayError", "Parameters", "run"]
