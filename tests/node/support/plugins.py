"""Loads plug-ins into the running process, for tests of whole brokers."""

import os
from contextlib import contextmanager
from unittest.mock import patch

from roamcast.node.config import implementations
from roamcast.node.core import routing_core as core
from roamcast.node.schema import config
from tests.support.checkout import ROOT

PROPHET = ROOT / "docs/examples/prophet/roamcast_prophet.py"
OWN_PARTS = ROOT / "docs/examples/own-parts"


@contextmanager
def loaded(path):
    """Make the parts of a file available to `NodeConfig` and `Broker`."""
    try:
        with patch.dict(os.environ, ROAMCAST_ROUTING_PLUGINS=str(path)):
            config.keys.cache_clear()
            config._users.cache_clear()
            with (
                patch.object(core, "STRATEGIES", implementations("strategy")),
                patch.object(core, "RECONCILERS", implementations("reconcile")),
            ):
                yield
    finally:
        config.keys.cache_clear()
        config._users.cache_clear()


def selecting(scenario, **settings):
    """Return the scenario with settings that name plug-ins. This process has fixed the choices of its schema."""
    return scenario.model_copy(update={"node": scenario.node.model_copy(update=settings)})
