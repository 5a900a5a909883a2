"""The selection of a backend."""

import pytest

from roamcast.extensions.papers.experiments import simulators


@pytest.mark.parametrize("given", [{}, {"hosts.count": 3}, {"seed": 1, "run.seed": 1}])
def test_parameters_without_a_backend_are_refused(given):
    with pytest.raises(ValueError):
        simulators.backend_for(given)
