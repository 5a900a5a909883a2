"""The loss per link and by distance in the report of a walk."""

from types import SimpleNamespace

import pandas as pd
import pytest

from roamcast import mobility, topologies
from roamcast.analysis.io import run as run_directory
from roamcast.analysis.pipeline.driver import analyse_run
from roamcast.analysis.report.link_loss import link_loss
from roamcast.extensions.deployment.collect import collect
from roamcast.mobility.io.trace import MOVEMENTS
from tests.support.inputs import walks

RATIOS = {("0", "1"): 1.0, ("1", "0"): 0.6, ("1", "2"): 0.8, ("2", "1"): 0.8}
WALK = """
run.duration = 150
radio.links = "true.csv"
hosts.count = 3
workload.flows = { pairs = [[0, 2]], every = 5 }
"""


@pytest.mark.expensive
def test_a_poor_link_is_not_overrated_while_other_traffic_keeps_its_contact_up(tmp_path):
    (tmp_path / "true.csv").write_text("src,dst,pdr\n0,1,0.15\n1,0,0.15\n")
    flood = {"node": {"strategy": "flood", "tree": "none", "force_beacons": True}, "workload.flows.every": 0.1}
    walk = walks.scenario(tmp_path, flood | {"run.duration": 100}, WALK)
    path = collect([walks.write_logs(walk, tmp_path / "logs")], tmp_path / "walk").path
    loss = link_loss(run_directory.read(path), pd.DataFrame({"node": [0, 1], "up": 0, "down": 100}))
    assert loss.by_link.set_index("sender")["loss"]["0"] == pytest.approx(0.85, abs=0.08)  # 3 sigma of 200 beacons


@pytest.mark.expensive
def test_a_walk_measures_the_true_ratios_for_its_replay_and_its_report(tmp_path):
    (tmp_path / "true.csv").write_text("src,dst,pdr\n" + "".join(f"{a},{b},{q}\n" for (a, b), q in RATIOS.items()))
    path = collect([walks.write_logs(walks.scenario(tmp_path, text=WALK), tmp_path / "logs")], tmp_path / "walk").path
    places = [mobility.Trajectory.fixed((x, 0)) for x in (0, 45, 145)]
    mobility.write(mobility.Movement("012", places, 150), path / MOVEMENTS)
    analyse_run(path, report=True)
    report = (path / "report.html").read_text()
    assert "All 4 directed links" in report
    assert "Loss by distance" in report

    uptime = pd.DataFrame({"node": [0, 1, 2], "up": 0, "down": 150})
    loss = link_loss(run_directory.read(path), uptime)
    by_link = loss.by_link.set_index(["sender", "receiver"])
    assert (1 - by_link["loss"]).to_dict() == pytest.approx(RATIOS, abs=0.09)  # 3 sigma of 300 beacons
    assert by_link.index[0] == ("1", "0")
    assert by_link["distance"].tolist() == [45, 100, 100, 45]
    assert loss.by_distance["from_m"].tolist() == [40, 100]
    assert loss.by_distance["loss"].tolist() == pytest.approx([0.2, 0.2], abs=0.06)

    replayed = topologies.load(path / "scenario.toml").link_table()
    assert replayed.complete
    assert replayed.rows.tobytes() == mobility.read(path / "links.csv").link_table.window(0, 150).rows.tobytes()


def test_a_links_loss_covers_the_time_in_which_both_hosts_ran(tmp_path, monkeypatch):
    changes = [(0, 0, 1, 1.0), (20, 0, 1, 0.5), (40, 0, 1, 0.0), (0, 1, 0, 0.25)]
    (tmp_path / "links.csv").write_text("time,src,dst,pdr\n" + "".join("{},{},{},{}\n".format(*row) for row in changes))
    places = [mobility.Trajectory.fixed((x, 0)) for x in (0, 45)]
    monkeypatch.setattr("roamcast.analysis.report.link_loss.read_trajectories", lambda run: (places, ""))
    run = SimpleNamespace(links_observed=True, path=tmp_path, ended=100.0, hosts={0: "0", 1: "1"})
    uptime = pd.DataFrame({"node": [0, 1, 1], "up": [0, 0, 30], "down": [100, 20, 60]})
    loss = link_loss(run, uptime)
    assert loss.by_link.round(3).to_numpy().tolist() == [["1", "0", 50, 0.75, 0.75, 45], ["0", "1", 30, 0.167, 0.5, 45]]
    assert loss.by_distance[["link_seconds", "loss"]].to_numpy().tolist() == [pytest.approx([100, 0.625])]


def test_each_distance_has_its_own_loss_and_a_link_the_mean_distance_of_its_contact(tmp_path, monkeypatch):
    (tmp_path / "links.csv").write_text("time,src,dst,pdr\n0,b,a,1\n20,b,a,0.5\n40,b,a,0\n")
    places = [mobility.Trajectory.fixed((0, 0)), mobility.Trajectory([0, 100], [(0, 0), (120, 160)])]  # at 2 m/s
    monkeypatch.setattr("roamcast.analysis.report.link_loss.read_trajectories", lambda run: (places, ""))
    run = SimpleNamespace(links_observed=True, path=tmp_path, ended=100.0, hosts={0: "a", 1: "b"})
    loss = link_loss(run, pd.DataFrame({"node": [0, 1], "up": 0, "down": 100}))
    assert loss.by_link.round(3).to_numpy().tolist() == [["b", "a", 40, 0.25, 0.7, 40]]
    # The link from a to b loses everything, and the bins end a quarter beyond the 80 m that a frame crossed.
    losses = [0.5] * 4 + [0.75] * 4 + [1] * 2
    expected = [[10 * index, 10 * index + 10, 10, share] for index, share in enumerate(losses)]
    assert loss.by_distance.round(3).to_numpy().tolist() == expected
