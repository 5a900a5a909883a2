"""The figures and claims of each evaluation, one package each."""

from __future__ import annotations

from importlib import import_module

from roamcast.emulation.reproduction.evaluation import Evaluation


def load(name: str) -> Evaluation:
    """Import an evaluation by its name on the command line, such as "self-optimizing"."""
    module = name.replace("-", "_")
    evaluation: Evaluation = getattr(import_module(f"{__name__}.{module}"), module.upper())
    return evaluation
