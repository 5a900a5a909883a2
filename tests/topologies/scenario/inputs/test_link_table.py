"""Link tables in scenarios: their hosts, their times, and what the medium makes of them."""

import pytest

from roamcast import topologies
from roamcast.experiments.studies import study
from tests.support.command import here
from tests.support.medium.air import Air

HEADER = "time,src,dst,pdr\n"
LINKS = 'radio.links = "links.csv"\n'
LINE = "mobility.positions = [[0, 0], [20, 0], [9000, 0]]\n"


def write(folder, text, table):
    (folder / "links.csv").write_text(table)
    (folder / "s.toml").write_text(f"run.duration = 60\n{text}")
    return folder / "s.toml"


def load(folder, text, table, overrides=None):
    return topologies.load(write(folder, text, table), overrides or {})


def air(scenario):
    return Air(scenario.movement(), model=scenario.radio.model, overrides=scenario.radio_overrides)


@pytest.mark.parametrize("text", [LINKS, 'mobility.trace = "links.csv"'])
def test_a_table_alone_gives_the_hosts_and_all_their_links(tmp_path, text):
    scenario = load(tmp_path, text, HEADER + "0,a,b,1\n0,b,a,0.05\n10,b,c,0.3\n20,a,b,0\n")
    assert scenario.names == ["a", "b", "c"]
    assert [(t, kind, *link.values()) for t, kind, link in air(scenario).run(60).records] == [
        (0, "radio_up", 0, 1),
        (10, "radio_up", 1, 2),
        (10, "radio_weak", 1, 2),
        (20, "radio_down", 0, 1),
    ]


@pytest.mark.parametrize("model", ["unit_disk", "two_ray_ground", "log_distance"])
def test_a_listed_ratio_holds_at_any_distance_and_other_links_follow_the_model(tmp_path, model):
    medium = air(load(tmp_path, LINKS + LINE, HEADER + "0,0,2,0.3\n4,0,2,0.9\n4,0,1,0\n", {"radio.model": model}))
    for k in range(800):
        medium.at(k / 100 + 0.001, 0, None)
    got = [(receiver, t > 4) for t, receiver, *_ in medium.run(9).got]
    assert [got.count((2, False)), got.count((2, True))] == pytest.approx([120, 360], abs=28)  # 3 sigma
    assert (got.count((1, False)), got.count((1, True))) == (400, 0)
    assert medium.links() == {(0, 2), (1, 0)}


def test_path_loss_selects_a_model_with_a_power_that_each_host_can_change(tmp_path):
    table = "src,dst,pathloss\na,b,110\nb,a,110\nb,c,90\n"
    assert air(load(tmp_path, LINKS, table)).links() == {(1, 2)}
    stronger = air(load(tmp_path, LINKS + "hosts.a.tx_power = 30", table))
    assert stronger.links() == {(0, 1), (1, 2)}
    assert stronger.medium.power(0, 1) == -80


def test_a_host_that_is_down_loses_its_listed_links(tmp_path):
    medium = air(load(tmp_path, LINKS, HEADER + "0,a,b,1\n0,b,c,1\n"))
    medium.medium.host_down(1)
    assert medium.links() == set()
    medium.medium.host_up(1)
    assert medium.links() == {(0, 1), (1, 2)}


def test_listed_losses_override_the_table_of_a_trace(tmp_path):
    text = 'mobility.trace = "links.csv"\nradio.links = [{ from = "a", to = "b", loss = 1 }]'
    assert air(load(tmp_path, text, HEADER + "0,a,b,0\n0,b,a,1\n5,a,b,1\n")).run(9).links() == {(1, 0)}


def test_dates_are_aligned_with_those_of_the_trace_and_follow_its_start(tmp_path):
    fixes = [f"2020-03-01T10:0{minute}:00,{host},0,0\n" for minute in (0, 5) for host in "ab"]
    (tmp_path / "walk.csv").write_text("time,node,x,y\n" + "".join(fixes))
    text = LINKS + 'mobility = { trace = "walk.csv", start = 20 }'
    scenario = load(tmp_path, text, HEADER + "2020-03-01T10:00:50,b,a,0\n")
    assert scenario.link_table().rows[["time", "sender"]].tolist() == [(30, 1)]


@pytest.mark.parametrize(
    ("text", "table", "message"),
    [
        (LINE, HEADER + "0,0,1,1\n0,1,3,1", 'links.csv:3: found "3", which is not a host; expected an id from 0 to 2'),
        ('hosts.names = ["ann", "bob"]', HEADER + "0,ann,bop,1", ':2: found "bop", which is not a host; did you mean'),
        ("", HEADER + "0,a,b,1.2", 'links.csv:2: found "1.2" in the column "pdr"; expected 0 to 1'),
        (LINE, "time,a,b,c\n0,0,1,1", "links.csv:1: found no columns for sender, receiver and link quality"),
        ('radio.model = "unit_disk"', "src,dst,pathloss\n0,1,70", 'radio.model: found "unit_disk", which cannot'),
        ("radio.range = 99", HEADER + "0,a,b,1", "radio.range: found 99 with a link table, which has no positions"),
    ],
)
def test_a_mistake_gives_one_error(tmp_path, text, table, message):
    result = here("check", write(tmp_path, LINKS + text, table), cwd=tmp_path)
    [line] = result.stderr.splitlines()
    assert (result.returncode, message in line) == (2, True), line


def test_a_sweep_knows_a_table_by_its_content(tmp_path_factory):
    scenarios = [load(tmp_path_factory.mktemp("sweep"), LINKS, HEADER + f"0,a,b,{ratio}") for ratio in (1, 1, 0.5)]
    first, same, other = (study._key(study._tables(scenario)) for scenario in scenarios)
    assert first == same != other


def test_a_listed_loss_is_the_share_that_one_direction_does_not_deliver(tmp_path):
    scenario = load(tmp_path, LINE + "radio.links = [{ from = 2, to = 0, loss = 0.25 }]", "")
    assert scenario.link_table().rows[["time", "sender", "receiver", "ratio"]].tolist() == [(0, 2, 0, 0.75)]


@pytest.mark.parametrize(
    "table", ['{"directed": true, "links": [{"source": "b", "target": "a", "pdr": 0.5}]}', HEADER + "0,b,a,0.5"]
)
def test_the_hosts_of_a_file_are_matched_by_name(tmp_path, table):
    scenario = load(tmp_path, LINKS + LINE + 'hosts.names = ["a", "c", "b"]', table)
    assert scenario.link_table().rows[["sender", "receiver", "ratio"]].tolist() == [(2, 0, 0.5)]
