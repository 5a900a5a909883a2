"""The end of a generated trace, and paths that were written by hand."""

import math
import random
import tomllib

import pytest

from roamcast import mobility, topologies
from roamcast.emulation import runner
from roamcast.mobility import Movement, extent
from tests.support.command import here
from tests.support.inputs.traces import TRACES, read, waypoints, x_at


def setdest(seed, hosts, duration, speed, pause, header=True):
    """Return a file as setdest writes it, and the hosts' mean speed (m/s) until `duration`."""
    stream = random.Random(seed)
    lines = [f"# nodes: {hosts}, pause: {pause:.2f}, max speed: {speed:.2f}, max x: 1000.00, max y: 300.00"] * header
    distance = 0.0
    for host in range(hosts):
        place = stream.uniform(0, 1000), stream.uniform(0, 300)
        lines += [f"$node_({host}) set X_ {place[0]:.12f}", f"$node_({host}) set Y_ {place[1]:.12f}"]
        time = pause
        while time <= duration:
            target = stream.uniform(0, 1000), stream.uniform(0, 300)
            velocity = stream.uniform(speed / 10, speed)
            command = f"$node_({host}) setdest {target[0]:.12f} {target[1]:.12f}"
            lines.append(f'$ns_ at {time:.12f} "{command} {velocity:.12f}"')
            distance += min(math.dist(place, target), velocity * (duration - time))
            time += math.dist(place, target) / velocity
            if pause and time <= duration:
                lines.append(f'$ns_ at {time:.12f} "{command} 0.000000000000"')
            place = target
            time += pause
    return "\n".join(lines) + "\n", distance / hosts / duration


def load(path, duration=None, **options):
    run = {} if duration is None else {"duration": duration}
    return topologies.build({"run": run, "mobility": {"trace": str(path), **options}})


def warns_of_tail(scenario):
    return any(warning.code == "trace-tail" for warning in runner.warnings(scenario))


@pytest.mark.extended_after(5)
@pytest.mark.parametrize("seed", range(5))
@pytest.mark.parametrize(
    ("hosts", "duration", "speed", "pause", "header"),
    [
        (20, 100, 10, 2, True),
        (20, 100, 10, 2, False),
        (3, 100, 20, 30, True),
        (20, 100, 1, 0, True),
        (50, 900, 20, 600, True),
        (10, 900, 20, 900, True),
        (30, 250, 20, 10, True),
    ],
)
def test_a_generated_trace_ends_where_setdest_stopped(tmp_path, seed, hosts, duration, speed, pause, header):
    text, mean_speed = setdest(seed, hosts, duration, speed, pause, header)
    movement = read(tmp_path, text)
    assert (movement.end, movement.mean_speed()) == pytest.approx((duration, mean_speed))


def test_inspect_leaves_the_tail_out_of_its_statistics_and_its_scenario(tmp_path):
    text, mean_speed = setdest(1, 20, 100, 10, 2)
    (tmp_path / "scen").write_text(text)
    shown = here("trace", "inspect", "scen", cwd=tmp_path).stdout
    [speeds] = [line.split() for line in shown.splitlines() if line.startswith("speed (m/s)")]
    assert float(speeds[2]) == pytest.approx(mean_speed, abs=0.01)
    assert tomllib.loads(shown[shown.index("[run]") :])["run"] == {"duration": 100}


@pytest.mark.parametrize(("start", "duration"), [(0, 200), (50, 150)])
def test_a_run_lasts_until_the_tail_by_default(start, duration):
    run = load(TRACES / "ns2/setdest_sd1_20.txt", start=start).run  # setdest -t 200
    assert (run.duration, run.window) == (duration, (0, duration - 10))


@pytest.mark.parametrize("speed", [10, 0.1])
def test_a_run_may_last_until_the_next_command_is_due(tmp_path, speed):
    lines = ["# nodes: 2, pause: 600.00, max speed: 20.00, max x: 900.00, max y: 900.00"]
    for host, velocity in enumerate((10, speed)):
        lines += [f"$node_({host}) set X_ 0", f"$node_({host}) set Y_ 0"]
        lines.append(f'$ns_ at 600.0 "$node_({host}) setdest 500 0 {velocity}"')
        if velocity == 10:
            lines.append(f'$ns_ at 650.0 "$node_({host}) setdest 500 0 0"')
    (tmp_path / "scen").write_text("\n".join(lines))
    assert not warns_of_tail(load(tmp_path / "scen", 900))
    assert "at 1250 s at the latest" in here("trace", "inspect", "scen", cwd=tmp_path).stdout


def _legs(name, turn):
    """Ten hosts have a leg until `turn` and one until 25 s, but the last host's second leg takes until 100 s."""
    hosts = range(10)
    legs = [(host, 0, turn, 90) for host in hosts] + [(host, turn, 100 if host == 9 else 25, 180) for host in hosts]
    if name == "t.tcl":
        lines = [f"$node_({host}) set {axis}_ 0" for host in hosts for axis in "XY"]
        lines += [
            f'$ns_ at {begin} "$node_({host}) setdest {x} 0 {90 / (end - begin)}"' for host, begin, end, x in legs
        ]
    elif name == "t.movements":
        lines = ["#2D", *(f"0 0 0 {turn} 90 0 {end} 180 0" for _, _, end, _ in legs[10:])]
    elif name == "t.glomo_mobility":
        lines = [f"{host} 0S (0, 0, 0)" for host in hosts]
        lines += [f"{host} {end}S ({x}, 0, 0)" for host, _, end, x in legs]
    else:
        place = "<xpos>{}</xpos><ypos>0</ypos>".format
        nodes = "".join(f"<node><node_id>{host}</node_id>{place(0)}</node>" for host in hosts)
        lines = [f"<simulation><node_settings>{nodes}</node_settings><mobility>"]
        for host, begin, end, x in legs:
            times = f"<start_time>{begin}</start_time><end_time>{end}</end_time>"
            lines.append(f"<position_change><node_id>{host}</node_id>{times}{place(x)}</position_change>")
        lines.append("</mobility></simulation>")
    return "\n".join(lines) + "\n"


@pytest.mark.parametrize("name", ["t.tcl", "t.movements", "t.glomo_mobility", "t.xml"])
@pytest.mark.parametrize(("turn", "tail"), [(10.125, 80), (10, 0)])
def test_formats_of_legs_have_a_tail_unless_they_are_handwritten(tmp_path, name, turn, tail):
    movement = read(tmp_path, _legs(name, turn), name)
    assert (movement.tail, movement.open_ended) == (pytest.approx(tail), not tail)


def test_a_declared_duration_has_no_tail(tmp_path):
    (tmp_path / "t.tcl").write_text(_legs("t.tcl", 10.125))
    assert warns_of_tail(load(tmp_path / "t.tcl", 100))
    (tmp_path / "t.tcl.ns_params").write_text("set val(duration) 100\n")
    assert not warns_of_tail(load(tmp_path / "t.tcl", 100))


@pytest.mark.parametrize("name", ["rwp50_ped.movements.gz", "gm25.movements.gz", "rpgm40.movements.gz"])
def test_a_trace_that_its_generator_cut_has_no_tail(tmp_path, name):
    whole = TRACES / "bonnmotion" / name
    movement = read(tmp_path, whole.read_bytes(), name)  # without its .params
    assert (movement.end, movement.open_ended) == (mobility.read(whole).duration, False)


@pytest.mark.parametrize(
    ("name", "text"),
    [
        ("t.csv", "node,time,x,y\na,10,50,0\na,20,150,0\n"),
        ("t.movements", "10 50 0 20 150 0\n"),
        ("t.tcl", '$node_(0) set X_ 50\n$node_(0) set Y_ 0\n$ns_ at 10 "$node_(0) setdest 150 0 10"\n'),
    ],
)
def test_a_handwritten_path_keeps_its_times_and_its_host_waits_at_both_ends(tmp_path, name, text):
    (tmp_path / name).write_text(text)
    assert x_at(load(tmp_path / name, 60).movement(), 0, 15, 59) == [50, 100, 150]


def test_a_run_outlasts_a_log_only_if_the_hosts_stay(tmp_path):
    (tmp_path / "t.csv").write_text("time,x,y\n" + "".join(f"{k},{k},0\n" for k in range(31)))
    with pytest.raises(topologies.ScenarioError, match='lasts 30 s.*absent = "stay"'):
        load(tmp_path / "t.csv", 60)
    assert x_at(load(tmp_path / "t.csv", 60, absent="stay").movement(), 59) == [30]


@pytest.mark.parametrize(
    ("last", "due", "end"),
    [(140, 230, 200), (140, 190, 150), (141, 148, 145), (141.2, 142.5, 142), (141.2, 141.7, 141.2)],
)
def test_a_generator_stopped_at_the_roundest_possible_time(last, due, end):
    movement = extent.stopped_between(Movement([], [], 500), last, due)
    assert (movement.end, movement.end + movement.end_margin, movement.duration) == pytest.approx((end, due, 500))


@pytest.mark.parametrize(
    ("times", "is_handwritten"),
    [
        (range(0, 42, 2), True),
        (range(0, 44, 2), False),
        ([0, 1, 2], False),
        ([0, 2.25, 9], True),
        ([0, 2.125, 9], False),
        ([2e8, 2e8 + 9], False),
    ],
)
def test_handwritten_paths_have_few_long_legs_that_begin_at_round_times(times, is_handwritten):
    paths = [waypoints(*((time, time, 0) for time in times)), waypoints((0, 5, 5))]
    assert extent.is_handwritten(paths) == is_handwritten


@pytest.mark.parametrize(("arrivals", "end"), [((25, 30), 100), ((25, 30, 15), 20), ((25, 14, 15), 100)])
def test_a_tail_needs_three_quarters_of_the_hosts_still_under_way(arrivals, end):
    paths = [waypoints((0, 0, 0), (7.125, 5, 0), (arrival, 9, 0)) for arrival in arrivals]
    paths.append(waypoints((0, 0, 0), (18.125, 5, 0), (100, 9, 0)))
    if len(paths) == 3:
        paths[0] = waypoints((0, 5, 5))  # two moving hosts show no generator
    assert extent.infer(Movement(list(map(str, range(len(paths)))), paths, 100)).end == end
