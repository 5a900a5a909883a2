"""Layered self-stabilization with colored trees: jaeger-self-managing-thesis, section 4.5.

The section has no evaluation, so the experiments that test its guarantees are ours (thesis/layered.py).
"""

from operator import itemgetter

import numpy as np

from roamcast.experiments.studies.engine import Params
from roamcast.extensions.papers.experiments.evaluation import Claim, Evaluation
from roamcast.extensions.papers.experiments.points import Sample, total
from roamcast.extensions.papers.experiments.runs import Runs
from roamcast.extensions.papers.experiments.thesis.layered import DAMAGE, LONGEST
from roamcast.extensions.papers.experiments.verdicts import NEVER, Condition, each


def count(runs: Runs, name: str, *settings: Params) -> Sample:
    """Return the total of a count over all runs of the settings."""
    return total(np.sum([runs.sample(itemgetter(name), setting) for setting in settings], axis=0))


def heals_in_time(runs: Runs) -> list[Condition]:
    settings = [{"damage": damage, "brokers": brokers} for damage in DAMAGE for brokers in (10, 25)]
    return [Condition("late runs", count(runs, "late", *settings), NEVER)]


def keeps_guarantees(runs: Runs) -> list[Condition]:
    fifo, causal = ({"order": order, "proposals": 4} for order in ("fifo", "causal"))
    counts = {
        "lost": count(runs, "lost", fifo, causal),
        "duplicates": count(runs, "twice", fifo, causal),
        "misordered": count(runs, "fifo", fifo) + count(runs, "causal", causal),
    }
    return each(counts, NEVER)


def has_no_false_timeouts(runs: Runs) -> list[Condition]:
    constant_delay = {"shortest": LONGEST, "events": 20}
    printed = count(runs, "timeouts", constant_delay | {"printed_timeout": True})
    return each(
        {"with the thesis's timeout": printed, "with our timeout": count(runs, "timeouts", constant_delay)}, NEVER
    )


EVALUATION = Evaluation(
    name="layered",
    title="Colored trees",
    source="Jaeger",
    page="self-stabilizing.md",
    seed_key="layered.seed",
    run_time=0.5,
    claims=(
        Claim("healing", "4.5.3", "From any state, the system is legal within the bound (4.3)", heals_in_time),
        Claim("order", "4.5.4, 4.5.5", "Exchanges lose no event, and can keep their order", keeps_guarantees),
        Claim(
            "timeout",
            "4.5.3",
            "No broker times out without a fault",
            has_no_false_timeouts,
            "An exchange can move a broker further down the tree, for which the timeout (4.1) does not allow.",
        ),
    ),
)
