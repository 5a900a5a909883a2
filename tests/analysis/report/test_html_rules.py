"""The tables, charts and map in the report of a hand-written run. The window is from 10 to 50 s."""

import json
import re
from dataclasses import replace
from types import SimpleNamespace

import pytest

from roamcast.analysis.pipeline.driver import analyse_run
from roamcast.analysis.report import charts, html
from roamcast.analysis.report import map as playback
from roamcast.mobility import Movement, Trajectory
from tests.analysis.support.in_memory import run_of
from tests.analysis.support.memory_tables import frame
from tests.analysis.support.pages import cells
from tests.analysis.support.rundirs import Log

CHARTS = ("delivery_over_time", "latency", "hops", "losses", "overhead", "fragments", "outages", "durations")
CHARTS += ("interruptions",)


def three_hosts():
    """Hosts 0, 1 and 2 form a chain, until 2 leaves the range at 30 s."""
    log = Log(3, 60.0, warm_up=10.0)
    log.movement = Movement("012", [Trajectory([0, 60], [(x, 5), (2 * x, 7)]) for x in (0, 10, 30)], 60)
    log.up(0, 1, 2)
    log.contact(0, 1, 0.5)
    log.contact(1, 2, 1.0, 30.0)
    log.link(1, 2, 2.0, 31.0)
    log.link(0, 1, 3.0)
    for t, leader, repairing in ((2.0, 1, False), (4.0, 1, False), (31.0, 1, True), (33.0, 2, False)):
        log.add(2, t, "tree_state", leader=leader, depth=1, parent=None, repairing=repairing)
    log.add(2, 55.0, "mode_changed", mode="broadcast", cause="breaks", neighbor=None)
    for host in (1, 2):
        log.subscribe(host, 0.0, "app", [("kind", "prefix", [""])], "a" * 16)
    area = [("@x", ">=", [1]), ("@x", "<=", [3]), ("@y", ">=", [2]), ("@y", "<=", [4])]
    log.subscribe(1, 6.0, "local", area, "b" * 16)
    log.publish(0, 5.0, "0.1.1", {"@x": 7, "@y": 8, "@radius": 9})
    events = [
        ("0.1.2", 12.0, "a", {1: 0.1, 2: 0.8}),
        ("2.1.1", 15.0, "b", {1: 0.5, 2: 0.0}),
        ("0.1.3", 20.0, "b", {1: 0.2}),
        ("0.1.4", 35.0, "a", {1: 0.4}),
    ]
    for event, t, kind, delays in events:
        source = int(event[0])
        log.publish(source, t, event, {"kind": kind})
        for host, delay in delays.items():
            log.deliver(host, t + delay, event, abs(host - source), t)
    traffic = (("SUB", 15, 200), ("HELLO", 10, 1000), ("UNSUB", 5, 2000), ("EVENT", 20, 4000))
    sent = [{"type": name, "messages": messages, "bytes": size} for name, messages, size in traffic]
    log.add(0, 20.0, "traffic", sent=sent, received=[], dropped=[], datagrams_sent=9, datagrams_received=0)
    log.add(1, 42.0, "gap", client="app", publisher=2, after="2.1.1", before="2.1.7", reason="overflow")
    log.add(2, 41.0, "gap", client="app", publisher=0, after=None, before="0.1.9", reason="overflow")
    return log


@pytest.fixture(scope="module")
def result(tmp_path_factory):
    return analyse_run(three_hosts().write(tmp_path_factory.mktemp("report") / "run"))


@pytest.fixture(scope="module")
def report(result):
    """The page, its map's data, and the arguments of each chart, which test_charts_rules.py draws."""
    arguments = {}

    def noting(name):
        def draw(*given):
            arguments[name] = given
            return charts.Drawing("", "")

        return draw

    with pytest.MonkeyPatch.context() as patch:
        for name in CHARTS:
            patch.setattr(charts, name, noting(name))
        page = html.render(result)
    data = json.loads(re.search(r'id="run-data">(.*?)</script>', page, re.S)[1])
    return SimpleNamespace(page=page, data=data, charts=arguments)


def table(report, summary):
    return cells(report.page.partition(summary)[2], "")


def test_delivery_is_broken_down_by_kind_subscriber_and_publisher(report):
    assert table(report, "<summary>By kind") == [
        ["a", "4", "3", "75.0 %", "75.0 %", "400 ms"],
        ["b", "3", "2", "66.7 %", "100.0 %", "350 ms"],
    ]
    assert table(report, "<summary>By subscriber") == [
        ["h1", "4", "4", "100.0 %", "100.0 %", "300 ms"],
        ["h2", "3", "1", "33.3 %", "66.7 %", "800 ms"],
    ]
    assert table(report, "<summary>By publisher") == [
        ["h0", "6", "4", "66.7 %", "83.3 %", "300 ms"],
        ["h2", "1", "1", "100.0 %", "100.0 %", "500 ms"],
    ]


def test_overhead_is_per_delivery_and_per_second_of_the_window_with_the_largest_first(report):
    assert [[row[0], *row[3:8]] for row in table(report, "<summary>By message type")] == [
        ["EVENT", "20", "4,000", "4.00", "800.0", "100"],
        ["UNSUB", "5", "2,000", "1.00", "400.0", "50"],
        ["HELLO", "10", "1,000", "2.00", "200.0", "25"],
        ["SUB", "15", "200", "3.00", "40.0", "5"],
    ]
    families = [row[1:4] for row in table(report, "By family of message types")]
    assert families == [["20", "4,000", "800.0"], ["20", "2,200", "440.0"], ["10", "1,000", "200.0"]]


def test_gap_notices_are_in_order_of_time(report):
    assert table(report, '<h2 id="gaps"') == [
        ["41.0", "h2", "app", "h0", "start of the subscription", "0.1.9", "overflow"],
        ["42.0", "h1", "app", "h2", "2.1.1", "2.1.7", "overflow"],
    ]
    assert "overflow (2)" in report.page


def test_the_charts_get_the_counted_pairs_and_the_window(report):
    assert report.charts.keys() == set(CHARTS) - {"outages", "durations"}
    bins, *options = report.charts["delivery_over_time"]
    assert (bins["bin"].tolist(), options) == ([12, 15, 20, 35], [1, (10, 50), "physical bound", None])
    assert report.charts["latency"][0][[0, 50, 100]] == pytest.approx([0.1, 0.4, 0.8])
    assert report.charts["hops"][0][["hops", "expected"]].to_numpy().tolist() == [[1, 4], [2, 1]]
    assert report.charts["losses"][0]["expected"].sum() == 2
    assert report.charts["fragments"][1] is True


def test_the_map_has_hundredths_of_seconds_and_tenths_of_meters(report):
    expected = {
        "end": 6000,
        "window": [1000, 5000],
        "names": ["h0", "h1", "h2"],
        "waypoints": [[0, x, 50, 6000, 2 * x, 70] for x in (0, 100, 300)],
        "presence": [None] * 3,
        "box": [0, 0, 6000, 6000],
        "uptime": [0, 0, 6000, 1, 0, 6000, 2, 0, 6000],
        "radio": [0, 1, 50, 6000, 1, 2, 100, 3000],
        "tree": [1, 2, 200, 3100, 0, 1, 300, 6000],
        "broadcasting": [2, 5500, 6000],
        "leaders": [2, 200, 1, 0, 2, 3100, 1, 1, 2, 3300, 2, 0],
        "areas": [[[1, 2, 3, 4], 1, 600, 6000]],
        "range": 150,
        "mesh_routing": False,
        "folder": "run",
    }
    assert {key: report.data[key] for key in expected} == expected
    assert list(report.data["shape"]) == ["fragments", "partitions"]


def test_the_timeline_has_the_path_of_each_loss_and_an_events_area(report):
    losses = [(loss["t"], loss["event"], loss["node"], loss["path"]) for loss in report.data["losses"]]
    assert losses == [(200_000, "0.1.3", 2, [0, 1, 2]), (350_000, "0.1.4", 2, None)]
    assert [(pair["latency"], pair["reason"]) for pair in report.data["slow"][:2]] == [(8000, None), (5000, None)]
    assert report.data["events"]["0.1.1"]["area"] == [7, 8, 9]


@pytest.mark.extended
def test_the_outages_of_the_window_are_drawn_by_duration_and_only_with_a_tree(result, monkeypatch):
    for name in (*CHARTS, "queueing", "channel_load"):
        monkeypatch.setattr(charts, name, lambda *given: given)
    rows = [(True, 5.0, True), (False, 1.0, True), (True, None, None), (True, 2.0, False), (True, 3.0, True)]
    disruptions = frame("in_window outage_seconds reunited", *rows)
    repaired = replace(result, disruptions=disruptions, seeking_times=[0.5])
    drawn = html._draw_charts(repaired, None, frame("node_wait_s"), 2.0)
    assert [list(values) for values in drawn["outages"]] == [[2, 3, 5], [1, 0.5, 0]]
    assert (drawn["seeking"][:1], drawn["queueing"][1]) == (([0.5],), 2)
    other = replace(repaired, run=replace(result.run, scenario={"middleware": {"system": "mqtt"}}))
    assert html._draw_charts(other, None, frame("load_mean"), 2.0).keys() == {
        "delivery",
        "latency",
        "overhead",
        "load",
        "interruptions",
    }


def test_the_map_marks_special_hosts_and_omits_a_layer_that_is_too_large(result, monkeypatch):
    monkeypatch.setattr(playback, "MAX_INTERVALS", 2)
    for name in ("trace_events", "sequence_diagrams"):
        monkeypatch.setattr(playback, name, lambda _, note=name: ({}, [note]))
    scenario = {"hosts": {"1": {"interface": "wlan0"}}, "workload": {"roam": [2]}, "node": {"tree": "none"}}
    run = replace(result.run, world="netns", scenario=scenario)
    outsiders = result.outsiders._replace(bystanders={0})
    data, notes, _ = playback.playback_data(replace(result, run=run, unknown_since={1: 4.5}, outsiders=outsiders))
    assert (data["bystanders"], data["real"], data["clients"], data["unknownSince"]) == ([0], [1], [2], {"1": 450})
    assert (data["uptime"], len(data["radio"]), list(data["shape"])) == ([], 2 * 4, ["partitions"])
    assert {
        "trace_events",
        "sequence_diagrams",
        "the map shows no uptime intervals: the run had 3, and the limit is 2",
    } < set(notes)


def test_the_rarest_details_of_a_reason_share_a_row(monkeypatch):
    monkeypatch.setattr(html, "MAX_DETAILS", 1)
    reasons = frame("reason detail expected", ("radio", "a", 1), ("late", "b", 3), ("radio", "c", 4), ("radio", "d", 2))
    assert [tuple(row.values()) for row in html._loss_rows(reasons)] == [
        ("radio", "c", 4, 0.4),
        ("late", "b", 3, 0.3),
        ("radio", "2 others, in the table `outcomes`", 3, 0.3),
    ]


@pytest.mark.parametrize(
    ("manifest", "style", "text"),
    [
        ({"outcome": "complete"}, "good", r"The run completed\.$"),
        ({}, "bad", "The run did not record its end"),
        (
            {"outcome": "complete", "fidelity": {"invalid_because": ["a", "b"]}},
            "bad",
            "This run is not valid.*: a; b. The",
        ),
        (
            {"outcome": "failed", "reason": "why", "fidelity": {"invalid_because": ["a"]}},
            "bad",
            r"The run failed.*\(why\)",
        ),
    ],
)
def test_the_banner_is_good_only_for_a_complete_and_valid_run(manifest, style, text):
    banner = html._outcome(run_of(Log(2, 60.0), manifest=manifest))
    assert banner["style"] == style
    assert re.match(text, banner["text"])


def test_the_bound_is_named_after_its_source():
    runs = [run_of(Log(2, 60.0), **changes) for changes in ({"world": "field"}, {"has_world_records": False})]
    assert list(map(html._bound_name, runs)) == ["observed bound", ""]
