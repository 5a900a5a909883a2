"""What runs delivered over time, speed, hops and the time since the tree changed: classes as known, intervals over
seeds."""

from __future__ import annotations

import csv
import json
import math
import shutil

import numpy as np
import pandas as pd
import pytest
from scipy import stats

from roamcast import mobility
from roamcast.analysis import analyse
from roamcast.analysis.errors import AnalysisError
from roamcast.analysis.io import warehouse
from roamcast.analysis.io.run import read
from roamcast.analysis.network import roaming
from roamcast.analysis.sql import over
from tests.analysis.support.rundirs import Log
from tests.support.command import here

LOST = {1: (), 2: (3,), 3: (3, 4)}  # seed -> the hosts that get nothing


def chain(seed: int, path):
    """0 - 1 - 2 - 3 in a row, 4 behind 3 until 15 s and then apart; 3 walks at 1 m/s and 4 at 4 m/s, the others stand.
    Host 0 publishes every second from 10 s to 39.5 s; the tree link 2 - 3 goes at 20 s and at 30 s and is there again a
    second later. All that are connected get everything, but those of LOST."""
    log = Log(5, 60.0, seed=seed, deadline=5.0)
    log.scenario["node"]["hello_interval"] = 1.0
    log.up(*range(5))
    ways = [
        mobility.Trajectory(np.array([0.0, 60.0]), np.array([[100.0 * host, 0.0], [100.0 * host + 60.0 * speed, 0.0]]))
        for host, speed in enumerate((0.0, 0.0, 0.0, 1.0, 4.0))
    ]
    log.movement = mobility.Movement([str(host) for host in range(5)], ways, 60.0)
    for i in range(3):
        log.contact(i, i + 1, 0.0)
        log.link(i, i + 1, 1.0, 20.0 if i == 2 else None)
    log.contact(3, 4, 0.0, 15.0)
    log.link(2, 3, 21.0, 30.0, nonce=2)
    log.link(2, 3, 31.0, nonce=3)
    for node in range(1, 5):
        log.subscribe(node, 0.0, "app", [("kind", "=", ["walk"])], "a" * 16)
    for k, t in enumerate(np.arange(10.0, 40.0) + 0.5, 1):
        log.publish(0, float(t), f"0.1.{k}", {"kind": "walk"})
        for node in range(1, 4):
            if node not in LOST[seed]:
                log.deliver(node, float(t) + 0.01 * node, f"0.1.{k}", node, float(t))
    return log.write(path)


@pytest.fixture(scope="module")
def runs(spark, tmp_path_factory):
    folder = tmp_path_factory.mktemp("over")
    paths = [chain(seed, folder / f"s{seed}") for seed in LOST]
    analyse(paths)
    return paths


@pytest.mark.extended
def test_classes_are_those_of_the_movement_the_radio_and_the_tree(runs):
    run = read(runs[0])
    distance = over.numbers(run, "distance")
    assert {name: of["expected"] for name, of in distance.items() if of["expected"]} == {
        "1": 30,
        "2": 30,
        "3": 30,
        "4": 5,
        "apart": 25,
    }
    assert [distance[name]["ratio"] for name in ("1", "2", "3", "4", "apart")] == [1, 1, 1, 0, 0] and distance["2"][
        "hops_mean"
    ] == 2
    assert distance["3"]["latency_median"] == pytest.approx(0.03) and math.isnan(distance["5"]["ratio"])
    speed = over.numbers(run, "speed")
    assert {name: (of["expected"], of["ratio"]) for name, of in speed.items() if of["expected"]} == {
        "0 to 0.5": (60, 1),
        "0.5 to 1.5": (30, 1),
        "3 to 7": (30, 0),
    }
    change = over.numbers(run, "change")  # 20.5, 21.5, ... after what went at 20 s, and likewise ten seconds later
    assert {name: of["expected"] for name, of in change.items() if of["expected"]} == {
        "none before": 40,
        "0.5 to 1": 8,
        "1 to 2": 8,
        "2 to 5": 24,
        "5 to 10": 40,
    }
    time = over.numbers(run, "time")
    assert list(time)[:3] == ["0 to 5", "5 to 10", "10 to 15"] and [of["expected"] for of in time.values()] == [
        0,
        0,
        *[20] * 6,
        0,
        0,
        0,
    ]


@pytest.mark.extended
@pytest.mark.parametrize("name", list(over.DIMENSIONS))
def test_classes_add_up_to_the_whole_run(runs, name):
    for path in runs:
        whole, parts = json.loads((path / "summary.json").read_text())["numbers"], over.numbers(read(path), name)
        for key in ("expected", "delivered", "recovered_in_time"):
            assert sum(of[key] for of in parts.values()) == whole[key]


@pytest.mark.extended
def test_the_figure_has_means_and_intervals_over_seeds(runs, tmp_path):
    done = here("plot", *runs, "--over", "speed", "--out", ".", cwd=tmp_path)
    assert done.returncode == 0 and "3 seeds each, bars are 95 % intervals over seeds" in done.stdout, done.stderr
    rows = {row["speed"]: row for row in csv.DictReader((tmp_path / "figure-ratio-over-speed.csv").open())}
    walks = [1.0, 0.0, 0.0]  # of host 3 by seed
    half = stats.t.ppf(0.975, 2) * stats.sem(walks)
    row = rows["0.5 to 1.5"]
    assert (
        float(row["mean"]) == pytest.approx(1 / 3)
        and float(row["high"]) - float(row["mean"]) == pytest.approx(half)
        and row["runs"] == "3"
    )
    assert float(rows["0 to 0.5"]["low"]) == float(rows["0 to 0.5"]["high"]) == 1.0
    assert {file.suffix for file in tmp_path.glob("figure-*")} == {".svg", ".pdf", ".png", ".csv"}


@pytest.mark.extended
def test_settings_make_a_line_each(runs, spark, tmp_path):
    other = [chain(seed, tmp_path / f"t{seed}") for seed in (1, 2)]
    for path in other:
        (path / "scenario.toml").write_text(
            (path / "scenario.toml").read_text().replace("hello_interval = 1.0", "hello_interval = 2.0")
        )
        analyse(path)
    [chart] = over.charts([*runs[:2], *other], "distance", ["ratio"])
    assert len(chart.lines) == 2 and all([point.runs for point in of] == [2] * 5 for of in chart.lines.values())
    assert chart.ticks[:3] == ("1", "2", "3") and chart.missing == ["5", "6", "7", "8 and more"]


@pytest.mark.extended
def test_a_note_names_what_differs_besides_the_labels(runs, spark, tmp_path):
    other = chain(1, tmp_path / "other")
    text = (other / "scenario.toml").read_text()
    text = text.replace("hello_interval = 1.0", "hello_interval = 2.0").replace('"subscription"', '"event"')
    (other / "scenario.toml").write_text(text)
    [chart] = over.charts([runs[0], other], "distance", ["ratio"])
    assert list(chart.lines) == ["subscription", "event"]
    assert [note for note in chart.notes if "hello_interval" in note] == [
        'line subscription: node.hello_interval = 1.0, node.strategy = "subscription"',
        'line event: node.hello_interval = 2.0, node.strategy = "event"',
    ]


@pytest.mark.extended
@pytest.mark.parametrize(
    ("words", "told"),
    [
        (["--over", "speed"], "--over: found no --out"),
        (["--over", "height", "--out", "."], "--over: invalid choice: 'height'"),
        (["--over", "time", "--x", "a", "--out", "."], "--x: found together with --over"),
        (
            ["--over", "time", "--metric", "bytes", "--out", "new"],
            "bytes: not a metric for groups of pairs; give one of expected",
        ),
        ([], "found a second folder without --over"),
    ],
)
def test_what_cannot_be_drawn_is_refused(runs, tmp_path, words, told):
    done = here("plot", *runs[:2], *words, cwd=tmp_path)
    assert done.returncode == 2 and told in done.stderr and done.stderr.count("\n") == 1, done.stderr
    assert not list(tmp_path.iterdir())


@pytest.mark.extended
def test_a_missing_output_folder_is_created(runs, tmp_path):
    done = here("plot", *runs[:2], "--over", "time", "--out", "paper/figures", cwd=tmp_path)
    assert done.returncode == 0, done.stderr
    assert (tmp_path / "paper/figures/figure-ratio-over-time.svg").is_file()


@pytest.mark.extended
def test_a_field_run_has_no_distance_and_says_so(runs, tmp_path):
    world = (runs[0] / "world.jsonl").read_bytes()
    try:
        (runs[0] / "world.jsonl").unlink()
        with pytest.raises(over.AnalysisError, match="recorded no radio links"):
            over.numbers(read(runs[0]), "distance")
    finally:
        (runs[0] / "world.jsonl").write_bytes(world)


@pytest.mark.extended
def test_a_host_that_moves_only_by_jumps_has_no_known_speed(runs, tmp_path):
    """As in EMANE's logs and Mininet-WiFi's replays, where each position holds until the next."""
    path = shutil.copytree(runs[0], tmp_path / "run")
    moved = mobility.read(path / "trace.movements.gz", "bonnmotion")
    seconds = np.repeat(np.arange(61.0), 2)
    steps = mobility.Trajectory(seconds[1:], np.column_stack((400.0 + 4 * seconds[:-1], 0 * seconds[1:])))
    mobility.write(moved.replace(trajectories=[*moved.trajectories[:4], steps]), path / "trace.movements.gz")
    before, now = (over.numbers(read(one), "speed") for one in (runs[0], path))
    assert now[over.UNKNOWN]["expected"] == before["3 to 7"]["expected"] == 30
    assert now["0 to 0.5"]["expected"] == before["0 to 0.5"]["expected"]
    [chart] = over.charts([path], "speed", ["ratio"])
    assert any("move only by jumps" in note for note in chart.notes)
    assert not any("jumps" in note for note in over.charts(runs, "speed", ["ratio"])[0].notes)


@pytest.mark.parametrize("edge", roaming.SPEEDS[1:-1])
def test_a_speed_on_the_edge_of_a_class_is_the_same_in_every_direction(edge):
    for angle in range(50):
        points = 333.3 + np.array([[0, 0], [math.cos(angle), math.sin(angle)]]) * edge * 7.1
        assert mobility.Trajectory(np.array([0.2, 7.3]), points).speed(1.0) == edge


def test_a_time_on_the_edge_of_a_class_is_in_that_class():
    assert set(over._cut(pd.Series([(k + 10) / 10 - k / 10 for k in range(999)]), over.SINCE)) == {"1 to 2"}


def test_a_second_analysis_leaves_the_tables_of_the_first_alone(tmp_path):
    run = read(chain(1, tmp_path / "run"))
    with warehouse.growing(run) as folder:
        (folder / "first").touch()
        with pytest.raises(AnalysisError, match="another command is analysing"), warehouse.growing(run):
            pass
    with warehouse.growing(run):
        assert (run.tables / "first").exists()
