"""The backends of the evaluations. The name of a run's seed parameter selects its backend."""

import time
from collections.abc import Callable
from functools import partial

from roamcast.emulation.worlds.sim.garbage_collection import reduced_gc
from roamcast.experiments.studies.backends import MEASURE, Backend
from roamcast.experiments.studies.engine import Params, Result
from roamcast.extensions.papers.experiments import overlay
from roamcast.extensions.papers.experiments.thesis import exchanges, hierarchy, layered, optimizing

_OVERLAY_PACKAGES = ("node", "extensions/papers/experiments/overlay")
_THESIS_PACKAGES = (
    *_OVERLAY_PACKAGES,
    "extensions/papers/experiments/thesis",
    "extensions/papers/experiments/markov",
    "emulation/scheduler.py",
    "emulation/radio/keyed_random.py",
    "analysis/delivery/ordering.py",
)


def _run_overlay(params: Params) -> Result:
    return overlay.run(overlay.Parameters.of(params))


def _run_experiment(run: Callable[..., Result], params: Params) -> Result:
    """Call `run` with the parameters as keywords, such as "layered.seed" as `seed`."""
    start = time.process_time()
    with reduced_gc():
        result = run(**{key.rpartition(".")[2]: value for key, value in params.items()})
    return {"parameters": params, **result, "cpu": round(time.process_time() - start, 3)}


OVERLAY = Backend(_run_overlay, _OVERLAY_PACKAGES)
BACKENDS = {
    "run.seed": MEASURE,
    "seed": OVERLAY,
    "exchanges.seed": Backend(partial(_run_experiment, exchanges.run), _THESIS_PACKAGES),
    "hierarchy.seed": Backend(partial(_run_experiment, hierarchy.run), _THESIS_PACKAGES),
    "layered.seed": Backend(partial(_run_experiment, layered.run), _THESIS_PACKAGES),
    "optimizing.seed": Backend(partial(_run_experiment, optimizing.run), _THESIS_PACKAGES),
}


def backend_for(params: Params) -> Backend:
    """Return the backend of a run. Raises ValueError unless the run has exactly one seed parameter."""
    [seed] = BACKENDS.keys() & params.keys()
    return BACKENDS[seed]


def execute(params: Params) -> Result:
    """Execute one run with its backend; see `Backend.execute`."""
    return backend_for(params).execute(params)
