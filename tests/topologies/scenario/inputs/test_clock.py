"""Churn, links and logs share the movement's time axis, also when a run is repeated."""

from datetime import time

import pytest

from roamcast import topologies
from roamcast.emulation import runner
from roamcast.topologies.scenario.errors import ScenarioError
from tests.support.inputs.scenarios import codes

DATES = ("2026-03-04T09:00:00Z", "2026-03-04T09:10:00Z")
NIGHT = ("2026-03-04T23:58:00Z", "2026-03-05T00:08:00Z")
CLOCKS = ("09:00:00", "09:10:00")


@pytest.fixture
def load(tmp_path):
    def load(walk, overrides=(), **tables):
        rows = [f"{host},{time},{x},0" for host, x in (("ann", 0), ("ben", 50)) for time in walk]
        (tmp_path / "walk.csv").write_text("\n".join(["node,time,x,y", *rows]))
        keys = {"churn": "churn.trace", "log": "workload.log", "links": "radio.links"}
        lines = ['mobility.trace = "walk.csv"' if walk else 'hosts.names = ["ann", "ben"]\nmobility.area = [9, 9]']
        for name, text in tables.items():
            (tmp_path / f"{name}.csv").write_text(text)
            lines.append(f'{keys[name]} = "{name}.csv"')
        (tmp_path / "x.toml").write_text("\n".join(["run.duration = 600", *lines]))
        return topologies.load(tmp_path / "x.toml", dict(overrides))

    return load


def moments(scenario):
    links = scenario.link_table().rows["time"].tolist()
    return scenario.downtime(), [row.time for row in scenario.logged_publications()], links


@pytest.mark.expensive_after(8)
@pytest.mark.extended
@pytest.mark.parametrize(
    ("walk", "first", "second"),
    [
        (DATES, "2026-03-04 09:04:00", "2026-03-04 09:06:00"),
        (DATES, "09:04:00", "09:06:00"),
        (CLOCKS, "09:04:00", "09:06:00"),
        (("2026-03-04T23:58:00Z", "2026-03-05T00:08:00Z"), "2026-03-05 00:02:00", "2026-03-05 00:04:00"),
        (NIGHT, "00:02:00", "00:04:00"),
        (("23:58:00", "00:08:00"), "00:02:00", "00:04:00"),
        (("2026-03-04T00:10:00Z", "2026-03-04T00:20:00Z"), "00:14:00", "00:16:00"),
        (DATES, "00:04:00", "00:06:00"),
        ((10000.5, 10600.5), 10240.5, 10360.5),
        (DATES, 240, 360),
    ],
)
def test_all_tables_follow_the_times_of_the_movement(load, tmp_path, walk, first, second):
    scenario = load(
        walk,
        churn=f"node,down,up\nben,{first},{second}",
        log=f"time,host,a\n{first},ann,1\n{second},ann,2",
        links=f"time,src,dst,pdr\n{first},ann,ben,0\n{second},ann,ben,1",
    )
    assert moments(scenario) == ({1: [(240, 360)]}, [240, 360], [240, 360])
    assert moments(topologies.load(runner.run(scenario, tmp_path / "run") / "scenario.toml")) == moments(scenario)


@pytest.mark.extended_after(4)
@pytest.mark.parametrize(
    ("churn", "overrides"),
    [
        ("node,up,down\nben,09:06:00,09:04:00", {}),
        ("node,start,end,status\nben,240,360,Recovered", {}),
        ("node,down,up\nben,3/4/2026 9:04:00 AM,3/4/2026 9:06:00 AM", {"churn.date_order": "month"}),
        ("node,down (UTC+1),up (UTC+1)\nben,2026-03-04 10:04:00,2026-03-04 10:06:00", {}),
        ("node,down (UTC+1),up (UTC+1)\nben,10:04:00,10:06:00", {}),
        ("node,down,up\nben,2026-03-04 10:04:00,2026-03-04 10:06:00", {"churn.start": "2026-03-04 10:00:00"}),
        ("node,down,up\nben,10:04:00,10:06:00", {"churn.start": "2026-03-04 10:00:00"}),
        ("node,down,up\nben,10:04:00,10:06:00", {"churn.start": time(10)}),
        ("node,down,up\nben,2026-03-05 00:02:00,2026-03-05 00:04:00", {"churn.start": "23:58:00"}),
        ("node,down (CET),up (CET)\nben,10:04:00,10:06:00", {"churn.time_zone": "UTC+1"}),
    ],
)
def test_an_outage_keeps_its_time_and_its_meaning(load, churn, overrides):
    scenario = load(DATES, overrides, churn=churn)
    assert scenario.downtime() == {1: [(240, 360)]}
    assert "guessed-reading" not in codes(scenario)


@pytest.mark.parametrize("day", ["2026-03-04 ", ""])
@pytest.mark.parametrize(
    ("name", "text", "key"),
    [
        ("churn", "node,down,up\nben,{0}10:04:00,{0}10:06:00", "churn.start"),
        ("log", "time,host,a\n{0}10:04:00,ann,1", "workload.log_options.start"),
        ("links", "time,src,dst,pdr\n{0}10:04:00,ann,ben,1", "radio.links_options.start"),
    ],
)
def test_a_table_in_local_time_is_not_moved_into_the_run(load, day, name, text, key):
    with pytest.raises(ScenarioError, match=f"10:04:00 .* but a movement from 2026-03-04 09:00:00 .* zone .* {key}"):
        load(DATES, **{name: text.format(day)})


@pytest.mark.expensive_after(2)
@pytest.mark.extended
@pytest.mark.parametrize("walk", [NIGHT, ("23:58:00", "00:08:00")])
@pytest.mark.parametrize("step", [1, -1])
def test_a_host_may_have_rows_only_after_midnight(load, tmp_path, walk, step):
    scenario = load(
        walk,
        churn="\n".join(["node,down,up", *["ann,23:59:00,23:59:30", "ben,00:01:00,00:02:00"][::step]]),
        log="\n".join(["time,host,a", *["23:59:00,ann,1", "00:01:00,ben,2"][::step]]),
        links="\n".join(["time,src,dst,pdr", *["23:59:00,ann,ben,0", "00:01:00,ben,ann,1"][::step]]),
    )
    assert moments(scenario) == ({0: [(60, 90)], 1: [(180, 240)]}, [60, 180], [60, 180])
    assert moments(topologies.load(runner.run(scenario, tmp_path / "run") / "scenario.toml")) == moments(scenario)


@pytest.mark.extended
def test_beside_a_long_day_the_morning_does_not_follow_the_evening(load, tmp_path):
    scenario = load(("05:00:00", "23:30:00"), churn="node,down,up\nann,23:00:00,23:10:00\nben,05:01:00,05:02:00")
    assert (scenario.downtime(), "guessed-reading" in codes(scenario)) == ({1: [(60, 120)]}, False)
    assert topologies.load(runner.run(scenario, tmp_path / "run") / "scenario.toml").downtime() == {1: [(60, 120)]}


@pytest.mark.extended
@pytest.mark.parametrize("start", [time(9), "9:00:00", "09:00"])
def test_each_table_may_start_at_a_time_of_day(load, tmp_path, start):
    scenario = load(
        (0, 600),
        dict.fromkeys(["churn.start", "workload.log_options.start", "radio.links_options.start"], start),
        churn="node,down,up\nben,09:00:00,09:06:00",
        log="time,host,a\n2026-03-04 09:04:00,ann,1",
        links="time,src,dst,pdr\n09:05:00,ann,ben,0",
    )
    assert (moments(scenario), "guessed-reading" in codes(scenario)) == (({1: [(0, 360)]}, [240], [300]), False)
    assert moments(topologies.load(runner.run(scenario, tmp_path / "run") / "scenario.toml")) == moments(scenario)


def test_seconds_since_midnight_are_not_taken_for_a_start_in_silence(load):
    assert "guessed-reading" in codes(load((), {"churn.start": 36000}, churn="node,down,up\nben,10:00:30,10:00:50"))


def test_a_table_that_shares_no_clock_with_a_trace_begins_with_a_warning(load):
    churn = "node,down,up\nben,2026-03-04 10:04:00,2026-03-04 10:06:00"
    scenario = load((0, 600), churn=churn)
    assert (scenario.downtime(), "guessed-reading" in codes(scenario)) == ({1: [(0, 120)]}, True)
    assert "guessed-reading" not in codes(load((0, 600), {"churn.start": "2026-03-04 10:04:00"}, churn=churn))


def test_beside_a_model_the_churn_follows_the_dates_of_the_log(load):
    churn = "node,down,up\nben,2026-03-04 09:04:00,2026-03-04 09:06:00"
    assert load((), churn=churn, log=f"time,host,a\n{DATES[0]},ann,1").downtime() == {1: [(240, 360)]}


def test_round_seconds_are_no_clock(load):
    churn = "time,node,state\n10000,ben,down\n10030,ben,up\n10100,ben,down\n10130,ben,up"
    scenario = load((), {"run.duration": 11000}, churn=churn)
    assert scenario.downtime() == {1: [(10000, 10030), (10100, 10130)]}


def test_the_links_of_an_earlier_survey_hold_with_a_warning(load):
    scenario = load(DATES, links="time,src,dst,pdr\n2026-03-04 08:00:00,ann,ben,1\n2026-03-04 08:01:00,ann,ben,0.5")
    assert [row[:4] for row in scenario.link_table().rows.tolist()] == [(0, 0, 1, 0.5)]
    assert "guessed-reading" in codes(scenario)
