"""The values of the settings of sweeps, and the warnings about them."""

import pytest

from roamcast import topologies
from roamcast.experiments.studies import backends
from roamcast.experiments.studies import study as sweep
from roamcast.experiments.studies.study import _key, _tables, _values
from roamcast.topologies.scenario import study
from tests.support.inputs.scenario_files import cbr, load_with_files

RUN = "[run]\nduration = 60\n"
THREE_HOSTS = RUN + "[hosts]\ncount = 3\n[mobility]\narea = [300, 200]\n"


def test_the_study_table_has_the_values_of_bonnmotion_style_keys(tmp_path):
    scenario = load_with_files(tmp_path, THREE_HOSTS, {"mobility.maxspeed": 7.0})
    keys = {"mobility.maxspeed": 7, "mobility.minpause": 0, "mobility.y": 200}
    assert _values(scenario, list(keys)) == keys


def test_the_study_table_has_the_values_of_a_named_host(tmp_path):
    text = RUN + '[hosts]\nnames = ["ann", "ben"]\n[mobility]\narea = [300, 200]\n'
    keys = {"hosts.ben.battery": 20, "hosts.ann.node.selfish": True}
    scenario = load_with_files(tmp_path, text, keys)
    assert _values(scenario, [*keys, "hosts.gateway.position"]) == keys | {"hosts.gateway.position": None}


def test_the_study_table_has_the_name_of_a_traffic_file(tmp_path):
    scenario = load_with_files(tmp_path, THREE_HOSTS, {"workload.flows": "cbr.tcl"}, cbr_tcl=cbr())
    assert _values(scenario, ["workload.flows"]) == {"workload.flows": "cbr.tcl"}


def test_a_plugin_model_gets_the_same_parameters_in_a_sweep(tmp_path, monkeypatch):
    (tmp_path / "mine.py").write_text(
        "from roamcast.mobility.models import StaticGrid\n"
        "MODELS = {'still': lambda *given, **_: StaticGrid(area=(90, 90)).movement(*given)}\n"
    )
    monkeypatch.setenv("ROAMCAST_MOBILITY_PLUGINS", str(tmp_path / "mine.py"))
    text = RUN + '[hosts]\ncount = 3\n[mobility]\nmodel = "plugin"\nname = "still"\nparameters.day = [2026-05-01]'
    scenario = load_with_files(tmp_path, text)
    assert _tables(scenario)["mobility"]["parameters"] == scenario.mobility.parameters
    assert _key(_tables(scenario)) != _key(
        _tables(load_with_files(tmp_path, text, {"mobility.parameters.day": ["2026-05-01"]}))
    )
    assert _values(scenario, ["mobility.parameters.day"]) == {"mobility.parameters.day": ["2026-05-01"]}


PARK = "run.duration = 60\nhosts.count = 3\nmobility.area = [300, 200]\n"


@pytest.fixture
def park(tmp_path):
    (tmp_path / "park.toml").write_text(PARK)
    return tmp_path / "park.toml"


def test_a_journal_without_a_run_directory_gets_a_warning(park):
    assert list(map(str, backends.warnings(topologies.load(park, {"run.journal": True})))) == [
        "run.journal: has no effect without a run directory [unused-key]"
    ]


def load_study(park, text):
    park.with_name("study.toml").write_text(f'base = "park.toml"\n{text}')
    return study.load(park.with_name("study.toml"))


def test_a_study_warning_names_the_settings_that_it_applies_to(park):
    grid = 'seeds = "1-2"\n[grid]\nnode.gossip_interval = [2, 3]\nnode.recovery = ["none"%s]'
    [some], [every] = (sweep.check(load_study(park, grid % more)) for more in (', "push"', ""))
    assert some == f'{every} (in the setting "gossip_interval=2, recovery=none" and 1 more of 4)'


def test_a_sweep_says_that_it_keeps_no_journal(park):
    park.write_text("run = { duration = 60, journal = true }\nmobility.positions = [[0, 0], [90, 5]]")
    notes = sweep.check(load_study(park, 'seeds = "1-2"\n[grid]\nradio.loss = [0]'))
    assert "run.journal: has no effect without a run directory [unused-key]" in notes
