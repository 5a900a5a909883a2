"""The planned exchange of links compared with the strawman: jaeger-self-managing-thesis, section 4.4.3.

thesis/exchanges.py does the runs.
"""

from __future__ import annotations

from roamcast.emulation.reproduction.evaluation import Evaluation
from roamcast.emulation.reproduction.papers.planned.claims import CLAIMS, RULE
from roamcast.emulation.reproduction.papers.planned.figures import PANELS, QUANTITIES, STYLES

PLANNED = Evaluation(
    name="planned",
    title="The planned exchange of links compared with the strawman",
    section="section 4.4.3",
    panels=PANELS,
    quantities=QUANTITIES,
    claims=CLAIMS,
    styles=STYLES,
    run_time=lambda given: 3.0,
    options={"events": "sample"},
    rule=RULE,
)
