"""When leased routing is cheaper than flooding: jaeger-self-managing-thesis, sections 3.3.3 and 3.5.

Figures 3.2 and 3.3 are simulated (thesis/hierarchy.py); the others come from the analysis (analysis/markov/).
"""

from __future__ import annotations

from roamcast.emulation.reproduction.evaluation import Evaluation, Quantities
from roamcast.emulation.reproduction.papers.self_stabilizing.claims import CLAIMS, RULE
from roamcast.emulation.reproduction.papers.self_stabilizing.figures import PANELS, scalar

SELF_STABILIZING = Evaluation(
    name="self-stabilizing",
    title="Self-stabilizing routing compared with flooding",
    section="the evaluation",
    panels=PANELS,
    quantities=Quantities(scalar, ("leasing", "toggling", "control")),
    claims=CLAIMS,
    styles={},
    run_time=lambda given: 0.2,
    rule=RULE,
)
