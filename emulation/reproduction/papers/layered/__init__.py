"""Layered self-stabilization with colored trees: jaeger-self-managing-thesis, section 4.5.

The section has no evaluation, so the figures are ours. They test its claims in the overlay (thesis/layered.py).
"""

from __future__ import annotations

from roamcast.emulation.reproduction.evaluation import Evaluation, Quantities, Style
from roamcast.emulation.reproduction.papers.layered.claims import CLAIMS, RULE
from roamcast.emulation.reproduction.papers.layered.figures import PANELS, scalar

LAYERED = Evaluation(
    name="layered",
    title="Layered self-stabilization with colored trees",
    section="the evaluation",
    panels=PANELS,
    quantities=Quantities(scalar, ()),
    claims=CLAIMS,
    styles={
        **dict.fromkeys(("everything", "causal"), Style("#dc2626", "o")),
        **dict.fromkeys(("the tree", "fifo"), Style("#2563eb", "s")),
        **dict.fromkeys(("the tables", "none"), Style("#059669", "^")),
    },
    run_time=lambda given: 0.3,
    rule=RULE,
)
