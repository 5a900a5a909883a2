"""A pytest plug-in for runs on a mutant: Hypothesis draws fixed examples and does not shrink failures."""

import pytest
from hypothesis import HealthCheck, Phase, settings


@pytest.hookimpl(trylast=True)  # after the tier's profile is loaded
def pytest_configure() -> None:
    settings.register_profile(
        "mutants",
        settings(),
        phases=[Phase.explicit, Phase.generate],
        database=None,
        derandomize=True,
        suppress_health_check=list(HealthCheck),
    )
    settings.load_profile("mutants")
