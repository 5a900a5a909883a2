"""Running the scenarios of `injections`, and checking the reasons given for their losses."""

from pathlib import Path

import pandas as pd

from roamcast import topologies
from roamcast.analysis.pipeline.driver import analyse_run
from roamcast.emulation import runner
from roamcast.node.core.link.auth.signing import SigningKeys
from roamcast.node.core.routing import strategy
from roamcast.node.core.routing.restart_filter import RestartFilter
from roamcast.node.layers.signatures import Signatures
from tests.analysis.support.injections import Injection

TIMES = 3  # injections per run
LIMITS = {"medium": 60, "nodes": 60, "positions": 60, "host": 60, "stall": 60, "dropped": 1}  # the machine may be busy


def distrusting(host: int, set_keys=Signatures.set_keys):
    """A scenario cannot give one host another roster."""
    return lambda self, given: set_keys(
        self, SigningKeys(given.private, {}) if self._endpoint.local.node == host else given
    )


def run_injection(
    injection: Injection, out: Path, monkeypatch, times: int, seed: int = 1, world: str = "sim"
) -> pd.DataFrame:
    """Repeat the injection `times` times in one run, and return the lost pairs."""
    tables = injection.scenario(times)
    tables["run"] |= {"seed": seed, "world": world}
    if world != "sim":
        tables["run"]["fidelity"] = LIMITS
    if injection.limit is not None:
        monkeypatch.setattr(strategy, "MAX_HOPS", injection.limit)
    if injection.distrusting is not None:
        monkeypatch.setattr(Signatures, "set_keys", distrusting(injection.distrusting))
    if injection.misdating:
        monkeypatch.setattr(RestartFilter, "precedes_start", lambda self, event, published_at: True)
    path = runner.run(topologies.build(tables), out)
    if injection.silence is not None:
        (path / "nodes" / f"{injection.silence}.jsonl").unlink()
    pairs = analyse_run(path).tables.read("outcomes").to_pandas()
    return pairs[~pairs["local"] & ~pairs["node_down"] & ~pairs["in_time"]]


def is_identified(injection: Injection, losses: pd.DataFrame) -> pd.Series:
    return (losses["reason"] == injection.reason) & losses["detail"].str.contains(injection.detail, regex=False)
