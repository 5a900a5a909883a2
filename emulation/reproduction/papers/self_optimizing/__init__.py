"""Trees that optimize themselves: jaeger-self-managing-thesis, section 5.6, and associativity on the same work.

The runs are in thesis/optimizing.py.
"""

from __future__ import annotations

from roamcast.emulation.reproduction.evaluation import Evaluation
from roamcast.emulation.reproduction.papers.self_optimizing.claims import CLAIMS
from roamcast.emulation.reproduction.papers.self_optimizing.figures import PANELS, STYLES, next_cache, normalize
from roamcast.emulation.reproduction.papers.self_optimizing.quantities import QUANTITIES

SELF_OPTIMIZING = Evaluation(
    name="self-optimizing",
    title="Trees that optimize themselves",
    section="the evaluation",
    panels=PANELS,
    quantities=QUANTITIES,
    claims=CLAIMS,
    styles=STYLES,
    run_time=lambda given: 50.0,
    baseline=next_cache,
    normalize=normalize,
)
