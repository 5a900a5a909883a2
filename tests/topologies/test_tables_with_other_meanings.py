"""Tables whose plainest reading is wrong give the delivery ratio of their true one."""

import pytest

from roamcast import topologies
from roamcast.experiments.studies.backends import measure_scenario

# Only ben links the publisher to the subscriber, which expects 109 events.
LINE = """
run = { duration = 120, warm_up = 10, deadline = 2 }
hosts.names = ["ann", "ben", "carl", "dora", "emil"]
mobility.positions = [[0, 0], [100, 0], [200, 0], [300, 0], [400, 0]]
radio.range = 150
workload.publish = [{ hosts = ["ann"], every = 1, event = { kind = "temp" } }]
workload.subscribe = [{ hosts = ["carl"], filter = 'kind = "temp"' }]
"""
ENDS = {"ann,ben": 40, "ben,ann": 40, "ben,carl": 120, "carl,ben": 120}
POLLS = " ".join(f"{time},{link},0.9{999 - time}" for link, end in ENDS.items() for time in range(0, end + 1, 5))


def numbers(folder, scenario, keys=()):
    (folder / "x.toml").write_text(scenario)
    return measure_scenario(topologies.load(folder / "x.toml", dict(keys)))["numbers"]


@pytest.mark.extended
@pytest.mark.expensive_after(3)
@pytest.mark.parametrize(
    ("key", "rows", "lost_seconds"),
    [
        ("churn.trace", "ID,Name,Down,Up 1,dora,40,70 2,emil,80,90", 0),
        ("churn.trace", "time,node,state,duration 40,ben,down,30", 30),
        ("churn.trace", "time,node,state 90,dora,up 80,dora,down 40,ben,up 40,ben,down", 0),
        ("churn.trace", "node,start,end,state ben,0,120,up ben,40,70,down", 30),
        ("churn.trace", "node,down,up ben,20,50 1,80,85", 35),
        ("churn.trace", "time,node,status 30,ben,up 60,ben,up 90,ben,up 120,ben,up", 0),
        ("radio.links", "src,dst,end,start,pdr " + " ".join(f"{link},{end},0,1" for link, end in ENDS.items()), 79),
        ("radio.links", f"time,src,dst,pdr {POLLS}", 74),
    ],
    ids=["row numbers", "duration", "newest first", "deployment", "name and id", "polls", "link periods", "link log"],
)
def test_events_are_lost_for_as_long_as_the_table_cuts_the_line(tmp_path, key, rows, lost_seconds):
    (tmp_path / "table.csv").write_text(rows.replace(" ", "\n"))
    result = numbers(tmp_path, LINE, {key: "table.csv"})
    assert result["expected"] == 109
    # An event that waits less than the deadline for each return still counts.
    assert lost_seconds - (4 if lost_seconds else 0) <= result["expected"] - result["delivered"] <= lost_seconds


@pytest.mark.extended
def test_a_drone_leaves_the_range_although_its_first_clock_counts_microseconds(tmp_path):
    (tmp_path / "flights").mkdir()
    for name, degrees in (("anchor", 0), ("scout", 8.99e-5)):  # 10 m/s
        rows = (f"{150_000_000 + 1_003_919 * k},{1_780_000_000 + k}000000,{48 + k * degrees:.7f},11" for k in range(61))
        (tmp_path / "flights" / f"{name}.csv").write_text("\n".join(["timestamp,time_utc_usec,lat,lon", *rows]))
    scenario = """
    run = { duration = 60, window = [0, 58], deadline = 2, grace = 0 }
    mobility.trace = "flights"
    workload.flows = [{ pairs = [["scout", "anchor"]], at = 3, every = 0.5 }]
    """
    result = numbers(tmp_path, scenario)
    assert (result["delivered"], result["expected"]) == (25, 111)
