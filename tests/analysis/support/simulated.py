"""Small simulations whose losses, repairs and handoffs have a known cause. Each function returns the run directory."""

from copy import deepcopy
from pathlib import Path

from roamcast import topologies
from roamcast.emulation import runner

CHAIN = [[0, 0], [100, 0], [200, 0]]
BREAK = 8.0  # s; the link breaks in `link_break` and `handoff`
SLOW = {"stall_detection": False, "greetings": False}  # Only beacons tell who is in range.
_RUN = {"duration": 13, "warm_up": 7, "grace": 1, "deadline": 2}
_PUBLISH = {"at": 6.1, "every": 0.25, "spread": 0}


def simulate(folder: Path, node: dict, positions: list = CHAIN, publish: dict | None = None, **tables) -> Path:
    """Host 0 publishes at 6 s, unless `publish` says otherwise, and the last host subscribes."""
    workload = {
        "subscribe": [{"hosts": [len(positions) - 1], "filter": "kind = 'g'"}],
        "publish": [{"hosts": [0], "at": 6, "event": {"kind": "g"}} | (publish or {})],
    }
    defaults = {"run": {"duration": 8, "deadline": 1}, "mobility": {"positions": positions}, "workload": workload}
    scenario = topologies.build(deepcopy(defaults | tables | {"node": node}))  # It completes the tables in place.
    return runner.run(scenario, folder / "run")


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


def link_break(folder: Path, node: dict | None = None, **tables) -> Path:
    """Host 4 loses its parent 2, and joins host 3. Both of these are children of host 1, whose parent 0 publishes."""
    positions = [[0, 120], [120, 120], [240, 120], [120, 0], [240, 0]]
    defaults = {"run": _RUN, "radio": {"range": 150}, "faults": _replacing([2, 4], [3, 4])}
    return simulate(folder, node or {}, positions, _PUBLISH, **defaults | tables)


def handoff(folder: Path, node: dict | None = None, payload: int = 0, **tables) -> Path:
    """The client 3 loses its broker 0, and attaches to broker 2. Host 1 lies between them, and publishes."""
    workload = {
        "roam": [3],
        "subscribe": [{"hosts": [3], "filter": "kind = 'g'"}],
        "publish": [{"hosts": [1], "event": {"kind": "g"}, "payload": payload} | _PUBLISH],
    }
    faults = [{"at": 0, "action": "cut", "link": [1, 3]}, *_replacing([0, 3], [2, 3])]
    defaults = {"run": _RUN, "radio": {"range": 150}, "faults": faults, "workload": workload}
    return simulate(folder, node or {}, [[0, 0], [120, 0], [240, 0], [120, 80]], **defaults | tables)


def crashes(folder: Path) -> Path:
    """Host 0 publishes to the others, all in range. Host 2 is down twice, the last time for good, and 3 once."""
    workload = {
        "subscribe": [{"hosts": [1, 2, 3], "filter": "kind = 'g'"}],
        "publish": [{"hosts": [0], "event": {"kind": "g"}} | _PUBLISH],
    }
    changes = [(8, "crash", 2), (11, "start", 2), (12, "crash", 3), (14, "start", 3), (17, "crash", 2)]
    faults = [{"at": at, "action": action, "host": host} for at, action, host in changes]
    positions = [[0, 0], [50, 0], [0, 50], [50, 50]]
    node = {"greetings": False}  # With them, host 2 returns as a child of 3, whose crash then cuts it off.
    return simulate(folder, node, positions, run=_RUN | {"duration": 20}, faults=faults, workload=workload)


def crashes_at_once(folder: Path) -> Path:
    """Six of eight hosts, all in range, crash at BREAK, and start again a second later."""
    changes = [(BREAK, "crash"), (BREAK + 1, "start")]
    faults = [{"at": at, "action": action, "host": host} for at, action in changes for host in range(1, 7)]
    return simulate(folder, {"strategy": "flood"}, [[10 * k, 0] for k in range(8)], _PUBLISH, run=_RUN, faults=faults)


def split_and_merge(folder: Path) -> Path:
    """A chain of four hosts is cut in the middle from BREAK to 16 s, so that one half elects a leader of its own."""
    faults = [{"at": BREAK, "action": "cut", "link": [1, 2]}, {"at": 16, "action": "restore", "link": [1, 2]}]
    return simulate(folder, {}, [*CHAIN, [300, 0]], _PUBLISH, run=_RUN | {"duration": 22}, faults=faults)


def detour(folder: Path, strategy: str = "aodv") -> Path:
    """Without a tree, host 0 reaches host 4 over host 1. The cut at BREAK leaves the way over 2 and 3."""
    positions = [[0, 0], [90, 40], [45, -80], [135, -80], [180, 0]]
    workload = {"flows": [{"pairs": [[0, 4]], "at": 6, "every": 0.1}]}
    faults = [{"at": BREAK, "action": "cut", "link": [1, 4]}]
    return simulate(
        folder, {"strategy": strategy}, positions, run=_RUN, radio={"range": 100}, faults=faults, workload=workload
    )


def crowd(folder: Path) -> Path:
    """Twenty-five hosts with long names are all in range, so that each is in the diagram of the start-up."""
    hosts = {"names": [f"visitor-{k}" for k in range(25)]}
    return simulate(folder, {}, [[4 * k, 0] for k in range(25)], hosts=hosts)


def client_return(folder: Path) -> Path:
    """The client of `handoff` can reach only broker 0, and not even that from BREAK to 12 s."""
    faults = [{"at": at, "action": "cut", "link": [broker, 3]} for at, broker in ((0, 1), (0, 2), (BREAK, 0))]
    faults.append({"at": 12, "action": "restore", "link": [0, 3]})
    return handoff(folder, run=_RUN | {"duration": 18}, faults=faults)


def _replacing(old: list[int], new: list[int]) -> list[dict]:
    """Return the faults that keep the new link down at first, and cut the old one at BREAK."""
    return [
        {"at": 0, "action": "cut", "link": new},
        {"at": 5, "action": "restore", "link": new},
        {"at": BREAK, "action": "cut", "link": old},
    ]
