"""The claims, charts and tables of each evaluation, one module each."""

from importlib import import_module

from roamcast.extensions.papers.experiments.evaluation import Evaluation


def load(name: str) -> Evaluation:
    """Import an evaluation by its name on the command line, such as "self-optimizing"."""
    evaluation: Evaluation = import_module(f"{__name__}.{name.replace('-', '_')}").EVALUATION
    return evaluation
