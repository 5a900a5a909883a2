"""The report's description of a run, and the legend of its codes."""

import re
from pathlib import Path

import pytest

from roamcast.analysis.io import run
from roamcast.analysis.report import run_details
from roamcast.analysis.report.text import run_labels
from roamcast.node.schema import record_values
from tests.analysis.support.rundirs import Log
from tests.support.checkout import node_modules

ROOT = Path(__file__).parents[3]


def make_run(path, **scenario):
    log = Log(2, 60.0)
    for section, keys in scenario.items():
        log.scenario[section] = keys
    log.manifest |= {"roamcast": "0.1.0", "commit": "a" * 40, "packages": {"numpy": "2.4.6"}}
    return run.with_end(run.read(log.write(path)), 60.0)


def test_headline(tmp_path):
    assert run_details.headline(make_run(tmp_path / "a")) == (
        "2 hosts · 60 s, simulated (sim) · seed 1 · random_waypoint in 600 × 600 m · radio unit_disk, range 150 m"
    )
    other = make_run(tmp_path / "b", mobility={"trace": "walk.movements"}, radio={"model": "log_distance"})
    assert run_details.headline(other).endswith("seed 1 · trace walk.movements · radio log_distance")


def test_the_headline_keeps_the_order_of_each_pair(tmp_path):
    recorded = make_run(tmp_path / "a", mobility={"model": "walk", "area": [1500.0, 300.0], "speed": [0.5, 20.0]})
    assert " · walk in 1,500 × 300 m at 0.5 to 20 m/s · " in run_details.headline(recorded)


def test_each_row_of_the_provenance_has_its_own_value(tmp_path):
    recorded = make_run(tmp_path / "a", mobility={"trace": "copy.gz"})
    recorded.manifest.update(started="09:00", stopped="09:30", machine={"cores": 4, "system": "Linux"})
    recorded.manifest.update(trace="walk.gpx", trace_summary="2 tracks", trace_units="degrees")
    facts = run_details.provenance(recorded)
    assert (facts["started"], facts["stopped"], facts["machine"]) == ("09:00", "09:30", "cores 4, system Linux")
    assert facts["movement"].startswith("trace walk.gpx; saved as ")
    assert facts["trace"] == "2 tracks"


def test_virtual_time_is_not_called_real_time(tmp_path):
    log = Log(2, 60.0)
    log.scenario["run"]["world"] = log.manifest["world"] = "hwsim"
    recorded = run.with_end(run.read(log.write(tmp_path / "a")), 60.0)
    assert run_labels(recorded)[1] == "60 s, in real time (hwsim)"
    recorded.manifest["fidelity"] = {"virtual_time": "uml"}
    assert run_labels(recorded)[1] == "60 s, in virtual time (hwsim)"
    assert dict(run_details.provenance(recorded))["world"] == "in virtual time (hwsim)"


def test_provenance(tmp_path):
    facts = dict(run_details.provenance(make_run(tmp_path / "a")))
    assert facts["version"] == "0.1.0, commit " + "a" * 40
    assert facts["packages"] == "numpy 2.4.6"
    assert facts["movement"].startswith("model random_waypoint, drawn from the seed")
    assert facts["seed"] == "1"


def test_the_scenario_table_hides_the_secret(tmp_path):
    subscribe = [{"hosts": "all", "filter": "a = 1"}, {"hosts": ["h0"], "filter": "b = 2"}]
    recorded = make_run(
        tmp_path / "a", node={"secret": "open sesame", "tree": "maodv"}, workload={"subscribe": subscribe}
    )
    sections, omitted = run_details.scenario_sections(recorded)
    assert sections["mobility"]["area"] == "[600.0, 600.0]"
    assert sections["workload"]["subscribe[1].filter"] == "b = 2"
    assert sections["node"] == {"secret": "(set; not shown)", "tree": "maodv"}
    assert omitted == 0


def test_a_long_scenario_is_truncated(tmp_path):
    publish = [{"hosts": "h0", "at": float(k)} for k in range(run_details.MAX_SCENARIO_KEYS)]
    sections, omitted = run_details.scenario_sections(make_run(tmp_path / "a", workload={"publish": publish}))
    assert sum(len(rows) for rows in sections.values()) == run_details.MAX_SCENARIO_KEYS
    assert omitted > run_details.MAX_SCENARIO_KEYS


@pytest.mark.parametrize(
    "pattern, known",
    [
        (r'(?:close_link|link_failed|_down|_fail)\([^"\n]*, "([a-z_]+)"', record_values.LINK_LOST),
        (r'dropped\("([a-z_]+)"|Malformed\("([a-z_]+)"', record_values.DROPPED),
    ],
)
def test_every_reason_code_has_a_description(pattern, known):
    codes = {
        code
        for path in node_modules()
        for match in re.findall(pattern, path.read_text())
        for code in ([match] if isinstance(match, str) else match)
        if code
    }
    assert len(codes) > 10
    assert codes <= known.keys()
