"""The number of examples in property tests, by tier."""

import pytest
from hypothesis import settings


def examples(thorough: int) -> int:
    """Return `thorough` under Hypothesis's profile of that name, and a share of it in the default tier."""
    return max(2, thorough * settings().max_examples // settings.get_profile("thorough").max_examples)


def history_counts(default: int, extended: int, slow: int = 1000) -> pytest.MarkDecorator:
    """Parametrize `count` with the number of random histories in each tier."""
    larger = pytest.param(extended, marks=pytest.mark.extended), pytest.param(slow, marks=pytest.mark.slow)
    return pytest.mark.parametrize("count", [default, *larger])
