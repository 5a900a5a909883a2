"""Simulated hosts that share message objects behave as if each decoded every datagram."""

import pytest

from roamcast.emulation.worlds.sim.simulation import Simulation
from roamcast.node import wire
from tests.cli.compiler.digests import SMALL, VARIANTS, digest

# Plug-ins are registered when a process starts.
WITHOUT_PLUGINS = [one for one in VARIANTS if not one.keys() & {"node.parent_selection", "node.broker_selection"}]


@pytest.mark.expensive
@pytest.mark.parametrize("variant", [*WITHOUT_PLUGINS, {"node.secret": "emulated"}, {"node.recovery": "combined"}])
def test_records_and_captures_are_those_of_real_decoding(variant, tmp_path, monkeypatch):
    if "node.encryption" in variant:
        pytest.importorskip("cryptography")
    shared = digest("park-churn", SMALL | variant, tmp_path / "shared")
    initialize = Simulation.__init__
    decoded = []

    def decode(datagram, authenticated):
        decoded.append(datagram)
        return wire.decode(datagram, authenticated)

    def without_cache(self, *args, **kwargs):
        initialize(self, *args, **kwargs)
        self._decode = decode

    monkeypatch.setattr(Simulation, "__init__", without_cache)
    assert digest("park-churn", SMALL | variant, tmp_path / "decoded") == shared
    assert decoded
