"""A program that simulates short scenarios across the features, and prints a digest of each run's files."""

import hashlib
import json
import os
import sys
from collections.abc import Iterator
from pathlib import Path

from tests.support.checkout import ROOT

PLUGINS = Path(__file__).with_name("plugins.py"), *sorted(ROOT.glob("docs/examples/*/*.py"))
SMALL = {
    "hosts.count": 7,
    "mobility.area": [330, 330],
    "mobility.speed": [5, 15],
    "mobility.pause": [0, 1],
    "radio.loss": 0.03,
    "run.duration": 25,
    "run.warm_up": 2,
    "workload.kinds": 4,
    "workload.publish_interval": 2,
}
TYPED_VALUES = {  # mypyc converts between bool, int and float wherever an annotation says so
    "workload.publish": [{"every": 3, "retain": True, "lifetime": 9, "event": {"a": True, "b": 1, "c": 1.0, "d": "é"}}],
    "workload.subscribe": [{"filters": ["a = true and b < 1.5", "a = 1", 'c in [1, true] and d prefix "é"']}],
}
VARIANTS = [
    TYPED_VALUES,
    TYPED_VALUES | {"node.forwarding": "merging"},
    {"run.journal": True},
    {"hosts.1.node.selfish": True, "hosts.2.battery": 10},
    {"workload.catch_up": True, "workload.roam": [6]},
    {"node.secret": "emulated", "node.encryption": True, "node.signatures": True},
    {"node.parent_selection": "lifetime"},
    {"node.parent_selection": "careless"},
    {"node.broker_selection": "margin", "node.handoff_protocol": "ahead", "workload.roam": [6]},
    {"node.time_scale": 2},
    {"node.retransmission": False},
    {"workload.payload": 5000, "radio.base_rate": 2e5, "radio.data_rate": 2e5},
    {"workload.kinds": 300, "workload.subscriptions": 80, "node.forwarding": "covering"},
    {"faults": [{"at": 10, "action": "corrupt", "what": ["tables", "messages"]}], "node.strategy": "wrapped"},
]
PREREQUISITES = {  # by choice
    "aodv": {"workload.subscriptions": 0, "workload.flows": {"count": 3, "every": 0.5}},
    "olsr": {"workload.subscriptions": 0, "workload.flows": {"count": 3, "every": 0.5}},
    "colored": {"node.diameter": 6},
    "flooding": {"node.strategy": "leased"},
}
SHORT = {"run.duration": 20, "run.warm_up": 2}
SHIPPED = {
    "corrupted-grid": {},
    "fading-links": SHORT | {"hosts.count": 15},
    "fixed-network": {},
    "one-way-links": SHORT,
    "park-areas": SHORT | {"hosts.count": 15},
    "roaming-clients": {"run.duration": 70},
}
PAPERS = [
    {"seed": 1, "protocol": "informed", "memory": "none", "dispatchers": 20, "publish": 2},
    {"seed": 1, "recovery": "combined", "dispatchers": 20, "publish": 5, "loss": 0.1},
    {"optimizing.seed": 1, "ticks": 1500},
]


def cases() -> Iterator[tuple[str, dict]]:
    """Yield a shipped scenario's name and the overrides for each run."""
    from roamcast.node.schema.config import keys

    yield from SHIPPED.items()
    for variant in VARIANTS:
        yield "park-churn", SMALL | variant
    for key in "strategy reconcile forwarding advertisements recovery carry optimize make_before_break".split():
        for choice in keys()[key].choices:
            if choice != keys()[key].default:
                yield "park-churn", SMALL | PREREQUISITES.get(choice, {}) | {f"node.{key}": choice}


def digest(name: str, overrides: dict, folder: Path) -> str:
    """Run a case into `folder`, and return the digest of its records, captures and journals."""
    from roamcast import compiled, topologies
    from roamcast.emulation import runner

    run = runner.run(topologies.load(ROOT / f"topologies/{name}.toml", overrides), folder)
    manifest = json.loads((run / "manifest.json").read_text())
    assert manifest["compiled"] == compiled.is_active()
    assert manifest["workload"]["delivered"] > 0
    files = sorted(path for path in run.rglob("*") if path.is_file() and path.name != "manifest.json")
    return hashlib.sha256(b"".join(map(Path.read_bytes, files))).hexdigest()


def paper_result(parameters: dict) -> str:
    """Return the result of one run in a paper's simulator, without its CPU time."""
    from roamcast.extensions.papers.experiments import simulators

    return json.dumps(simulators.backend_for(parameters).run(parameters) | {"cpu": None}, sort_keys=True)


if __name__ == "__main__":
    os.environ["ROAMCAST_ROUTING_PLUGINS"] = os.pathsep.join(map(str, PLUGINS))
    for number, (name, overrides) in enumerate(cases()):
        print(number, name, digest(name, overrides, Path(sys.argv[1], str(number))), flush=True)
    for parameters in PAPERS:
        print(paper_result(parameters))
