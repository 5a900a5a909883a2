"""When leased routing is cheaper than flooding: jaeger-self-managing-thesis, sections 3.3.3 and 3.5.

Figures 3.2 and 3.3 are simulated (overlay/hierarchy.py); the others come from the analysis (analysis/markov/).
"""

from __future__ import annotations

from emulation.studies.evaluation import Evaluation, Given, Quantities
from emulation.studies.self_stabilizing.claims import CLAIMS, RULE
from emulation.studies.self_stabilizing.figures import PANELS, scalar


def expense(given: Given) -> float:
    """A rough run time in seconds, which grows with the number of subscriptions that the run creates."""
    return float(6e-8 * given["subscriptions"] * given["classes"] * (1 + 3 * given["refresh"] / given["lifetime"]))


SELF_STABILIZING = Evaluation(
    name="self-stabilizing",
    title="Self-stabilizing routing compared with flooding",
    place="the evaluation",
    panels=PANELS,
    quantities=Quantities(scalar, ("leasing", "toggling", "control")),
    claims=CLAIMS,
    looks={},
    expense=expense,
    readings={},
    rule=RULE,
)
