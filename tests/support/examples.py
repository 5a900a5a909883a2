"""The number of examples in property tests, by tier."""

from hypothesis import settings


def examples(thorough: int) -> int:
    """Return `thorough` under Hypothesis's profile of that name, and a share of it in the default tier."""
    return max(2, thorough * settings().max_examples // settings.get_profile("thorough").max_examples)
