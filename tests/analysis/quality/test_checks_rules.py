"""Each check of an analysed run, on a hand-written result."""

from collections import Counter, defaultdict
from types import SimpleNamespace

import pytest

from roamcast.analysis.captures.signal import SignalResult
from roamcast.analysis.delivery import ordering
from roamcast.analysis.metrics.aggregate import Breakdown
from roamcast.analysis.network.outsiders import Outsiders
from roamcast.analysis.quality.checks import check_corruptions, check_measurement, check_order, check_run
from roamcast.analysis.stabilization.recovery_time import HEALED, Episode
from tests.analysis.support.in_memory import result_of, run_of, summary_of
from tests.analysis.support.memory_tables import MemoryTables, frame
from tests.analysis.support.rundirs import Log

COUNTS = {"expected": 100, "delivered": 80, "impossible": 0, "early": 0, "withheld": 0}
FIELD = {"world": "field"}
MESH_ROUTING = {"scenario": {"run": {}, "node": {"tree": "none"}}}
NO_RADIO = {"has_world_records": False}
EMPTY = frame("node t back")


def messages(
    code, run=(), counted=(), local=(), totals=(), outside=((), (), ()), versions="111", lost=(), expected=100
):
    """Return the messages of one code for three hosts, which stop at 60, 60 and 30 s."""
    log = Log(3, 60.0, world="other")
    for host, version in enumerate(versions):
        log.add(host, 0.0, "node_started", version=version)
    for t, host, neighbor, link in lost:
        log.add(host, t, "link_lost", neighbor=neighbor, link=link)
    rows = {"counted": COUNTS | dict(counted), "local": COUNTS | dict(local)}
    classes = frame(" ".join(["class", *COUNTS]), *[(name, *row.values()) for name, row in rows.items()])
    breakdown = dict.fromkeys(Breakdown._fields) | {"classes": classes}
    result = result_of(
        run_of(log, **dict(run)),
        summary_of(log, last_by_node=dict.fromkeys(range(3), 60.0)),
        tables=MemoryTables(),
        waits=frame("reason node_down", ("radio", False), ("tree_repair", True)),
        numbers={"expected_all": expected, "ratio_to_bound": 1.0},
        breakdown=Breakdown(**breakdown),
        totals=Counter(dict(totals)),
        outsiders=Outsiders(*map(frozenset, outside)),
        uptime=frame("node down", (0, 10.0), (0, 60.0), (1, 60.0), (2, 30.0)),
        truncated=EMPTY,
        unrecorded=EMPTY,
        signals=SignalResult(None, None, []),
        episodes=[],
    )
    return [diagnostic.message for diagnostic in check_run(result) if diagnostic.code == code]


@pytest.mark.parametrize(
    ("code", "given", "texts"),
    [
        ("nothing-expected", {"expected": 0}, ["nothing was expected"]),
        (
            "nothing-expected",
            {"expected": 0, "run": {"scenario": {"run": {"ignore_warnings": ["nothing-expected"]}}}},
            [],
        ),
        ("beyond-bound", {"counted": {"impossible": 2}, "local": {"impossible": 5}}, ["2 deliveries"]),
        ("beyond-bound", {"counted": {"impossible": 2}, "run": FIELD}, []),
        ("beyond-bound", {"counted": {"impossible": 2}, "run": NO_RADIO}, []),
        ("duplicate-identity", {"totals": {"published_twice": 3}}, ["3 events"]),
        ("safety-violation", {"totals": {"repeats_after_restart": 4}}, ["4 duplicate deliveries"]),
        ("excluded-pairs", {"totals": {"left": 25, "left_served": 5}}, ["would be 68.0 %"]),
        ("excluded-pairs", {"totals": {"left": 25, "left_served": 25}}, ["would be 84.0 %"]),
        ("excluded-pairs", {"totals": {"left": 25, "left_served": 20}}, []),
        ("no-bound", {"run": NO_RADIO}, ["`radio` may only mean"]),
        ("no-bound", {}, []),
        ("unaligned-clocks", {"counted": {"early": 2}, "local": {"early": 5}}, ["7 deliveries"]),
        ("hosts-without-node", {"outside": ([1], [2], []), "run": MESH_ROUTING}, ["(h1)"]),
        ("missing-records", {"outside": ([0], [1], [2])}, ["brokers without records (h1)", "records (h1, h2) never"]),
        ("missing-records", {"outside": ([0], [1], [2]), "run": MESH_ROUTING}, []),
        ("settings-mismatch", {"versions": "212"}, ["different versions: 1, 2"]),
        ("node-version", {"run": FIELD | {"manifest": {"roamcast": "2"}}}, ["ran version 1"]),
        ("node-version", {"run": FIELD | {"manifest": {"roamcast": "1"}}}, []),
        ("node-version", {"run": {"manifest": {"roamcast": "2"}}}, []),
    ],
)
def test_a_check_speaks_only_under_its_conditions(code, given, texts):
    for message, text in zip(messages(code, **given), texts, strict=True):
        assert text in message


def test_withheld_latencies_name_the_clocks_without_a_bound():
    clocks = [{"node": 0, "error": 0.0}, {"node": 2, "error": None}]
    [message] = messages("withheld-latencies", run={"manifest": {"clocks": clocks}}, counted={"withheld": 6})
    assert "6 of 80 deliveries" in message
    assert "nodes h2 have no bound" in message


def test_a_link_is_lost_to_a_shutdown_if_it_first_closed_at_either_nodes_last_stop():
    earlier = [(10.0, 0, 1, "A"), (20.0, 1, 2, "B"), (30.0, 2, 1, "B")]
    lost = [*earlier, (29.5, 2, 0, "C"), (32.0, 1, 2, "D")]
    [message] = messages("shutdown-losses", run=FIELD, lost=lost)
    assert message.startswith("2 of 4 lost tree links")
    assert messages("shutdown-losses", lost=lost) == []


def test_a_violated_order_names_its_first_delivery_and_the_unchecked_ones_are_counted():
    publisher, subscriber = (0, 1, "app"), (1, 1, "app")
    steps = [ordering.Step(n, publisher, f"0.1.{n}", True) for n in (1, 2, 3)]
    steps += [ordering.Step(t, subscriber, f"0.1.{n}", False, n == 1) for t, n in [(4, 3), (5, 2), (6, 1), (7, 9)]]
    violated, unchecked = check_order(ordering.check("fifo", steps))
    assert "by 2 of 3 deliveries, 1 of them backfilled" in violated.message
    assert violated.message.endswith("event 0.1.2 at client app of host 1, t = 5.000 s, came after 0.1.3")
    assert unchecked.message.startswith("the order of 1 deliveries was not checked")


ROUTES = Episode("fault", ["routes"], 1, 1, 5.0, 5.0, HEALED, "fine")
FLAGS = ROUTES._replace(what=["routes", "flags"])
COLORED = {"node": {"tree": "colored"}}
FAULTS = {"faults": [{"action": "corrupt"}, {"action": "crash"}, {"action": "corrupt"}, {"state_from": 1.0}]}


@pytest.mark.parametrize(
    ("scenario", "episodes", "count", "code", "text"),
    [
        (COLORED, [ROUTES], 1, "healing", "fault at 5.0 s: healed: fine"),
        ({}, [ROUTES._replace(last=7.0, verdict="late")], 1, "healing-problem", "from 5.0 to 7.0 s"),
        ({}, [ROUTES._replace(tables=0.0)], 1, "healing", "deliveries were not judged"),
        ({}, [ROUTES] * 12, 11, "healing", "lists 2 more"),
        ({}, [ROUTES, ROUTES._replace(what=["clients"])], 3, "healing", "corrupted client entry"),
        (COLORED, [ROUTES, FLAGS], 3, "healing-problem", "damage the colored tree"),
        (COLORED, [FLAGS._replace(changes=0)], 1, "healing", "healed"),
        ({}, [FLAGS], 1, "healing", "healed"),
        (FAULTS, [], 1, "ineffective-fault", "faults[2, 3] corrupted no host"),
    ],
)
def test_each_corruption_has_a_verdict_and_its_limits_are_named(scenario, episodes, count, code, text):
    found = list(check_corruptions(scenario, {0}, episodes))
    assert (len(found), found[-1].code) == (count, code)
    assert text in found[-1].message


def test_a_measurement_says_what_is_wrong_and_what_it_does_not_check():
    def check(order="none", ignored=None, republished=0, corrupted=False, **numbers):
        scenario = SimpleNamespace(node=SimpleNamespace(order=order), run=SimpleNamespace(ignore_warnings=ignored))
        scenario.names = ["ann", "ben"]
        metrics = defaultdict(int, {"expected_all": 9, "ratio_to_bound": 1.0} | numbers)
        found = check_measurement(scenario, metrics, incidents, outcomes, republished, corrupted)
        return [(diagnostic.code, diagnostic.text) for diagnostic in found]

    outcomes = MemoryTables(outcomes=[{"node": 1, "published": 5.0, "in_time": False, "bound": 5.0}]).read("outcomes")
    incidents = defaultdict(lambda: frame("mode"))
    incidents["channel_saturated"] = frame("node seconds fresh recovery", (1, 5.0, 0.9, 0.1))
    assert check() == []

    incidents["slow_sync"] = frame("node seconds", (0, 2.0))
    incidents["mode_changed"] = frame("t node mode cause neighbor", (7.0, 1, "broadcast", "load", None))
    incidents["unheard"] = frame("t node neighbor seconds", (9.0, 1, 0, 9.0))
    expected = [
        ("safety-violation", "VIOLATED: 2 twice, 1 unsubscribed"),
        ("not-measured", "node.order: fifo is not checked"),
        ("not-measured", "the healing of corrupted tables"),
        ("duplicate-identity", "3 events"),
        ("beyond-bound", "4 deliveries"),
        ("saturated-channel", "around host ben"),
        ("slow-disk", "at host ann"),
        ("left-tree", "first at host ben"),
        ("one-way-links", "host ben (hears host ann)"),
    ]
    found = check("fifo", None, 3, True, twice=2, unsubscribed=1, beyond_bound=4, ratio_to_bound=0.5)
    for (code, text), (expected_code, part) in zip(found, expected, strict=True):
        assert (code, part in text) == (expected_code, True)
    assert [code for code, _ in check(ignored=["slow-disk", "left-tree", "one-way-links"], expected_all=0)] == [
        "nothing-expected"
    ]
