"""Small simulations whose losses have a known cause. Each function returns the run directory."""

from __future__ import annotations

from pathlib import Path

from roamcast import topologies
from roamcast.emulation import runner

CHAIN = [[0, 0], [100, 0], [200, 0]]


def simulate(folder: Path, node: dict, positions: list = CHAIN, publish: dict | None = None, **tables) -> Path:
    """Host 0 publishes at 6 s, unless `publish` says otherwise, and the last host subscribes."""
    workload = {
        "subscribe": [{"hosts": [len(positions) - 1], "filter": "kind = 'g'"}],
        "publish": [{"hosts": [0], "at": 6, "event": {"kind": "g"}} | (publish or {})],
    }
    defaults = {"run": {"duration": 8, "deadline": 1}, "mobility": {"positions": positions}, "workload": workload}
    return runner.run(topologies.build(defaults | tables | {"node": dict(node)}), folder / "run")


def hidden_terminals(folder: Path) -> Path:
    """Hosts 0 and 2 cannot hear each other and publish in lockstep, so their frames collide at host 1."""
    workload = {
        "subscribe": [{"hosts": [1], "filter": "kind = 'g'"}],
        "publish": [{"hosts": [0, 2], "every": 1, "spread": 0, "event": {"kind": "g"}}],
    }
    run = {"duration": 20, "warm_up": 6, "deadline": 2}
    return simulate(folder, {"strategy": "flood"}, run=run, radio={"range": 150}, workload=workload)


def lossy_flood(folder: Path) -> Path:
    """Twenty events are flooded along a chain of five hosts, whose links lose a fifth of the frames."""
    positions = [[100 * host, 0] for host in range(5)]
    return simulate(folder, {"strategy": "flood"}, positions, {"every": 0.05, "until": 6.99}, radio={"loss": 0.2})
