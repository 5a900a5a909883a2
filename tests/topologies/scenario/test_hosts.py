"""References to hosts by name and by id, and ambiguous numbers."""

import itertools

import pytest

from roamcast import topologies
from roamcast.cli import hosts
from roamcast.cli.errors import UserError
from roamcast.topologies import ScenarioError
from roamcast.topologies.scenario.hosts import HostError, Naming
from tests.support.inputs.host_references import PLACES, scenario

NUMBERS = {"ids": 1, "names": 0}  # the host that 1 refers to


def host_at_key(found: topologies.Scenario, place: str) -> int:
    """Return the host that a scenario key refers to."""
    workload = found.workload
    return {
        "workload.publish[0].hosts[0]": lambda: workload.publish[0].hosts[0],
        "workload.subscribe[0].hosts[0]": lambda: workload.subscribe[0].hosts[0],
        "workload.roam[0]": lambda: workload.roam[0],
        "faults[0].host": lambda: found.faults[0].host,
        "faults[0].link[0]": lambda: found.faults[0].link[0],
        "faults[0].link[1]": lambda: found.faults[0].link[1],
        "radio.links[0].from": lambda: found.radio.links[0].from_,
        "radio.links[0].to": lambda: found.radio.links[0].to,
        "hosts.1": lambda: int(next(iter(found.hosts.each))),
    }[place]()


@pytest.mark.parametrize(("place", "numbers"), list(itertools.product(PLACES, NUMBERS)))
def test_the_hosts_numbers_key_resolves_the_ambiguity(tmp_path, place, numbers):
    found = scenario(tmp_path, PLACES[place].format(1), f'numbers = "{numbers}"')
    assert host_at_key(found, place) == NUMBERS[numbers]
    (tmp_path / "again.toml").write_text(found.to_toml())
    assert topologies.load(tmp_path / "again.toml") == found


@pytest.mark.parametrize("place", [place for place in PLACES if place != "hosts.1"])
def test_a_number_in_quotes_is_a_name(tmp_path, place):
    assert host_at_key(scenario(tmp_path, PLACES[place].format('"1"')), place) == 0
    with pytest.raises(topologies.ScenarioError, match=r'found "0", which is not a host; known: 1, 2, 5'):
        scenario(tmp_path, PLACES[place].format('"0"'))


def test_numeric_names_equal_to_the_host_ids_are_accepted(tmp_path):
    found = scenario(tmp_path, PLACES["faults[0].host"].format(1), nodes=(0, 1, 2))
    assert found.faults[0].host == 1
    assert found.hosts.numbers is None
    for text in ("1", "'1'"):
        assert scenario(tmp_path, PLACES["faults[0].host"].format(text), nodes=(0, 1, 2)).faults[0].host == 1


def test_an_id_beyond_the_last_host_is_out_of_range(tmp_path):
    with pytest.raises(topologies.ScenarioError, match=r"faults\[0\].host: found host 7; expected an id from 0 to 2"):
        scenario(tmp_path, PLACES["faults[0].host"].format(7))


def test_two_tables_for_one_host_and_a_host_twice_in_a_list_are_refused(tmp_path):
    with pytest.raises(topologies.ScenarioError, match=r"hosts\.1: found a second table for host 1"):
        scenario(
            tmp_path, "[hosts.b]\nnode = true\n[hosts.1]\nnode = false\n", 'names = ["a", "b", "c"]', nodes=(0, 1, 2)
        )
    for table in ("publish]]\nevent = { a = 1 }", "subscribe]]\nfilter = 'a exists'"):
        with pytest.raises(topologies.ScenarioError, match=r'hosts: found host 0 \("a"\) twice; give each host once'):
            scenario(tmp_path, f'[[workload.{table}\nhosts = [0, "a"]\n', 'names = ["a", "b", "c"]', nodes=(0, 1, 2))


def test_names_that_conflict_with_those_in_the_trace_are_refused(tmp_path):
    with pytest.raises(
        topologies.ScenarioError,
        match='hosts.names: found "2" for the trace\'s host "1", but the trace has another host',
    ):
        scenario(tmp_path, "", 'names = ["2", "1", "5"]')
    assert scenario(tmp_path, "", 'names = ["ann", "ben"]').names == ["ann", "ben"]


@pytest.mark.parametrize(("names", "numbers", "value", "host"), [
    (None, None, 3, 3), (None, None, "3", 3), (["a", "b"], None, "b", 1), (["a", "b"], None, "1", 1),
    (["a", "b"], None, 1, 1),
    (["1", "0"], "ids", 1, 1), (["1", "0"], "names", 1, 0), (["1", "0"], "ids", "1", 0), (["01", "00"], None, "00", 1),
])  # fmt: skip
def test_names_and_ids(names, numbers, value, host):
    assert Naming(names, 5, numbers).host(value) == host


@pytest.mark.parametrize(("names", "numbers", "value"), [
    (None, None, "x"), (["a"], None, "x"), (["1", "0"], None, 1), (["1", "0"], None, "2"), (["01", "00"], None, 1),
    (["a"], "names", 0),
    (["a"], None, "00"), (["a"], None, "\u0661"),
])  # fmt: skip
def test_unknown_and_ambiguous_references_are_refused(names, numbers, value):
    with pytest.raises(HostError):
        Naming(names, 5, numbers).host(value)


PIS = 'names = ["pi1", "pi2", "pi5"]'


@pytest.mark.parametrize("place", PLACES)
def test_an_id_that_ends_the_name_of_another_host_is_refused_at_every_key(tmp_path, place):
    tail = PLACES[place].replace('"5"', '"pi5"')
    with pytest.raises(topologies.ScenarioError) as caught:
        scenario(tmp_path, tail.format(1), PIS, nodes=(0, 1, 2))
    [problem] = caught.value.problems
    assert (
        f'cars.toml: {place}: found 1, which is the id of host "pi2" and the number in the name of host "pi1"; '
        in problem
    )
    assert '"pi1" or "pi2", whichever is meant' in problem
    for name, host in (("pi1", 0), ("pi2", 1)):
        assert (
            host_at_key(
                scenario(tmp_path, tail.format(name if place == "hosts.1" else f'"{name}"'), PIS, nodes=(0, 1, 2)),
                place,
            )
            == host
        )
    found = scenario(tmp_path, tail.format(1), PIS + '\nnumbers = "ids"', nodes=(0, 1, 2))
    assert host_at_key(found, place) == 1
    (tmp_path / "again.toml").write_text(found.to_toml())
    assert topologies.load(tmp_path / "again.toml") == found


@pytest.mark.parametrize("numbers", ["", '\nnumbers = "names"', '\nnumbers = "ids"'])
@pytest.mark.parametrize("names", [PIS, 'names = ["a", "b", "c"]', "count = 3"])
def test_a_saved_scenario_refers_to_the_same_hosts(tmp_path, names, numbers):
    name = '"pi5"' if "pi5" in names else '"c"' if "names = " in names else "2"
    found = scenario(tmp_path, PLACES["faults[0].host"].format(name), names + numbers, nodes=(0, 1, 2))
    (tmp_path / "again.toml").write_text(found.to_toml())
    assert topologies.load(tmp_path / "again.toml").faults == found.faults
    assert found.faults[0].host == 2


@pytest.mark.parametrize(("names", "value", "ways"), [
    (["pi1", "pi2"], 1, '"pi1" or "pi2"'), (["pi1", "pi2"], "1", '"pi1" or "pi2"'),
    (["gate", "stand-0"], 0, '"stand-0" or "gate"'),
    (["n01", "n02"], 1, '"n01" or "n02"'), (["pi2", "pi1", "gate"], 2, '"pi2" or "gate"'),
    (["a1", "a2", "b1"], 1, '"a1" or "a2"'),
    (["pi1.local", "pi2.local"], 1, '"pi1.local" or "pi2.local"'),
    (["1-north", "2-south"], 1, '"1-north" or "2-south"'),
    (["pi1.lan24", "pi2.lan24"], 1, '"pi1.lan24" or "pi2.lan24"'), (["1st", "2nd"], 1, '"1st" or "2nd"'),
    (["node1_a", "node2_b", "gate"], 1, '"node1_a" or "node2_b"'),
    (["f0-pi1", "f1-pi2"], 1, '"f0-pi1" or "f1-pi2"'), (["pi1-f0", "pi2-f1"], 1, '"pi1-f0" or "pi2-f1"'),
    (["pi1-a4f3", "pi2-77b9"], 1, '"pi1-a4f3" or "pi2-77b9"'),
    (["24_pi1_1003", "24_pi2_1004"], 1, '"24_pi1_1003" or "24_pi2_1004"'),
    (["10.0.0.1", "10.0.0.2"], 1, '"10.0.0.1" or "10.0.0.2"'),
])  # fmt: skip
def test_an_id_that_matches_the_number_in_another_name_is_ambiguous(names, value, ways):
    assert Naming(names).is_ambiguous
    with pytest.raises(HostError, match=f"{ways}, whichever is meant"):
        Naming(names).host(value)


@pytest.mark.parametrize(
    "names",
    [
        ["gate", "pi1", "pi2"],
        ["a0", "a1", "b0", "b1"],
        ["a", "b"],
        ["pi7", "pi8"],
        ["0", "1"],
        ["x00", "x01"],
        ["0-north", "1-south"],
        ["a-5ghz", "b-5ghz", "c", "d", "e", "f"],
        ["pi0.lan1", "pi1.lan1"],
    ],
)
def test_unambiguous_ids_are_accepted(names):
    naming = Naming(names)
    assert not naming.is_ambiguous
    assert [naming.host(host) for host in range(len(names))] == list(range(len(names)))


def test_the_command_line_also_refuses_an_ambiguous_number(tmp_path, capsys):
    (tmp_path / "scenario.toml").write_text(scenario(tmp_path, "", PIS, nodes=(0, 1, 2)).to_toml())
    with pytest.raises(
        UserError,
        match='found 1, which is the id of host "pi2" and the number in the name of host "pi1"; use "pi1" or "pi2"',
    ):
        hosts.host_of(tmp_path, "1")
    assert hosts.host_of(tmp_path, "0") == hosts.host_of(tmp_path, "pi1") == 0
    assert 'this one belongs to host 1 ("pi2")' in hosts.describe_owner(tmp_path / "captures" / "1.pcap")


def test_the_command_line_resolves_hosts_alike_and_reports_the_match(tmp_path, capsys):
    (tmp_path / "scenario.toml").write_text(scenario(tmp_path, "").to_toml())
    assert hosts.host_of(tmp_path, "1") == 0
    assert capsys.readouterr().err == 'roamcast: 1 is host 0 ("1"): names take precedence over ids\n'
    with pytest.raises(UserError, match='found "0", which is not a host; known: 1, 2, 5'):
        hosts.host_of(tmp_path, "0")
    assert 'this one belongs to host 1 ("2")' in hosts.describe_owner(tmp_path / "captures" / "1.pcap")
    (tmp_path / "scenario.toml").write_text(scenario(tmp_path, "", 'names = ["a", "b", "c"]').to_toml())
    assert hosts.host_of(tmp_path, "1") == hosts.host_of(tmp_path, "b") == 1
    assert hosts.describe_owner(tmp_path / "captures" / "1.pcap") == capsys.readouterr().err == ""
    for text in ("3", "d"):
        with pytest.raises(UserError):
            hosts.host_of(tmp_path, text)


RUN = "[run]\nduration = 60\n"
COLORED = '[node]\ntree = "colored"\nstrategy = "colored"\ndiameter = 2\n'


def load_with_files(folder, text, overrides=None, **files):
    for name, content in files.items():
        (folder / name.replace("_", ".")).write_text(content)
    (folder / "mine.toml").write_text(text)
    return topologies.load(folder / "mine.toml", overrides or {})


def test_the_root_is_named_like_any_other_host(tmp_path):
    text = RUN + '[hosts]\nnames = ["1", "2", "3"]\n{}\n[mobility]\narea = [300, 200]\n' + COLORED + "root = {}"
    with pytest.raises(ScenarioError, match="node.root: found 1, which could be an id or a name"):
        load_with_files(tmp_path, text.format("", 1))
    assert load_with_files(tmp_path, text.format("", '"3"')).node.root == 2
    named = load_with_files(tmp_path, text.format('numbers = "names"', 2))
    assert named.node.root == 1
    assert load_with_files(tmp_path, named.to_toml()).node.root == 1


@pytest.mark.parametrize("place", PLACES)
def test_a_number_that_is_another_hosts_name_is_refused(tmp_path, place):
    with pytest.raises(topologies.ScenarioError) as caught:
        scenario(tmp_path, PLACES[place].format(1))
    [problem] = caught.value.problems
    assert f"cars.toml: {place}: found 1, which could be an id or a name: " in problem
    assert '"1" in quotes for the host with that name or "2" for the one with that id or hosts.numbers = ' in problem


def test_a_long_list_of_hosts_is_cut_after_eight():
    naming = Naming(list("0bcdefghijk"))
    assert naming.describe_all([1]) == 'host 1 ("b")'
    assert naming.describe_all(range(11)).startswith('hosts 0, 1 ("b"), ')
    assert naming.describe_all(range(11)).endswith('7 ("h") and 3 more')
    with pytest.raises(HostError, match="known: 0, b, c, d, e, f, g, h and 3 more$"):
        naming.host("zzz")
