"""In the simulator, hosts are up and links exist exactly when the trace and the faults say so."""

import random
from itertools import combinations, pairwise

import pytest

from roamcast import topologies
from roamcast.emulation import runner
from roamcast.emulation.observe import observe
from roamcast.emulation.radio.medium import Medium
from roamcast.emulation.scheduler import Clock

HOSTS = range(3)
END = 4.0
TIMES = [second + later for second in range(4) for later in (0.0, 1e-4, 2e-3)]
DRAINS = 0.3  # s in which a host that stops may still send what it has queued


def borders(draw: random.Random) -> list[float]:
    return sorted(draw.sample([*TIMES, END], draw.choice((2, 4))))


def inside(times: list[float], now: float) -> bool:
    return sum(time <= now for time in times) % 2 == 1


def trace(presence: dict[int, list[float]], contacts: dict[tuple[int, int], list[float]]) -> str:
    lines = [f"# roamcast duration {END}"]
    lines += [f"# roamcast host {host} present {' '.join(map(str, times))}" for host, times in presence.items()]
    lines += [f"{a} {b} {up} {down}" for (a, b), of in contacts.items() for up, down in zip(of[::2], of[1::2])]
    return "\n".join([*lines, ""])


@pytest.mark.extended_after(8)
@pytest.mark.parametrize("seed", range(30))
def test_the_records_of_hosts_and_links_follow_the_scenario(tmp_path, seed):
    draw = random.Random(seed)
    pairs = list(combinations(HOSTS, 2))
    presence = {
        host: draw.choice(([0, END], borders(draw), [0, *sorted(draw.sample(TIMES[3:], 2)), END])) for host in HOSTS
    }
    contacts = {pair: draw.choice(([0, END], borders(draw))) for pair in pairs}
    downs, cuts = ({key: sorted(draw.choices(TIMES, k=draw.randrange(4))) for key in keys} for keys in (HOSTS, pairs))
    faults = [
        {"at": at, "host": host, "action": "start" if k % 2 else draw.choice(("stop", "crash"))}
        for host, times in downs.items()
        for k, at in enumerate(times)
    ] + [
        {"at": at, "link": list(pair), "action": "restore" if k % 2 else "cut"}
        for pair, times in cuts.items()
        for k, at in enumerate(times)
    ]
    (tmp_path / "all.contacts").write_text(trace(presence, contacts))
    mobility = {"trace": str(tmp_path / "all.contacts"), "time_zero": "file"}
    tables = {"run": {"duration": END, "deadline": 1}, "mobility": mobility, "faults": faults}
    tables["node"] = {"greetings": False}  # A host that already has tree links drains them, and so stops later.
    changes: dict[object, list[float]] = {}

    def listen(t, node, kind, fields):
        if kind in ("host_up", "host_down", "radio_up", "radio_down"):
            times = changes.setdefault(fields["host"] if "host" in fields else (fields["from"], fields["to"]), [])
            assert len(times) % 2 == kind.endswith("down")
            times.append(t)

    observe(topologies.build(tables), listen)
    for now in ((before + after) / 2 for before, after in pairwise([*TIMES, END])):
        up = [inside(presence[host], now) and not inside(downs[host], now) for host in HOSTS]
        assert [inside(changes.get(host, []), now) for host in HOSTS] == up
        for a, b in pairs:
            exists = inside(contacts[a, b], now) and not inside(cuts[a, b], now) and up[a] and up[b]
            draining = now % 1 < DRAINS and not (up[a] and up[b])
            assert draining or inside(changes.get((a, b), []), now) == inside(changes.get((b, a), []), now) == exists


def pair(**radio) -> topologies.Scenario:
    return topologies.build({"run": {"duration": 60}, "mobility": {"positions": [[0, 0], [9, 0]]}, "radio": radio})


def test_a_link_that_passes_a_tenth_of_the_frames_exists():
    scenario = pair(loss=0.9)
    kinds = []
    Medium(Clock(), scenario.movement(), scenario.radio, 1, print, lambda kind, **fields: kinds.append(kind))
    assert kinds == ["radio_up", "radio_weak"] * 2
    assert not runner.warnings(scenario)


@pytest.mark.parametrize("away", [1e-5, 1e-4, 1e-3, 1.0])
def test_a_host_is_in_range_again_however_briefly_it_was_absent(tmp_path, away):
    text = f"# roamcast host 0 present -inf 5 {5 + away} inf\n0 1 0 12\n"
    (tmp_path / "brief.contacts").write_text(text)
    tables = {"run": {"duration": 12}, "mobility": {"trace": str(tmp_path / "brief.contacts")}}
    kinds = []
    observe(topologies.build(tables), lambda t, node, kind, fields: kinds.append(kind), None)
    assert (kinds.count("radio_up"), kinds.count("radio_down")) == (4, 2)
