"""The simulator of the papers' evaluations: dispatchers on a given tree, links replaced on a schedule.

cugola-frey-murphy-picco-dynamic-topology, section V. No radio and no datagrams: FIFO links pass message objects.
Routing, reconciliation and forwarding are the node's own code, unchanged. hierarchy.py is the counterpart for the
thesis's evaluation of leases, and optimizing.py for that of trees that optimize themselves.
"""

from __future__ import annotations

from roamcast.emulation.reproduction.overlay.parameters import OverlayError, Parameters
from roamcast.emulation.reproduction.overlay.simulation import run

__all__ = ["OverlayError", "Parameters", "run"]
