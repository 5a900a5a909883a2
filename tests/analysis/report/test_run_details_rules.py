"""The headline and the provenance of runs with less usual scenarios."""

import pytest

from roamcast.analysis.report import run_details
from tests.analysis.support.in_memory import run_of
from tests.analysis.support.rundirs import Log

OWN_RANGES = {"0": {"range": 90.0}, "1": {"range": 50.0}, "2": {"range": 70.0, "position": [0, 0]}}


def run_with(**sections):
    log = Log(3, 60.0)
    return run_of(log, scenario=log.scenario | sections, manifest={"trace": "walk.csv"})


@pytest.mark.parametrize(
    ("sections", "text"),
    [
        ({"mobility": {"model": "walk", "speed": [2.0, 2.0]}}, "walk at 2 m/s · radio unit_disk, range 150 m"),
        ({"hosts": OWN_RANGES}, ", 1 fixed · radio unit_disk, range 150 m (3 with 50 to 90 m)"),
        ({"groups": {"cars": {"hosts": [0, 1], "mobility": {"model": "grid"}}}}, ", 2 cars (grid) · "),
        ({"radio": {"model": "two_ray", "links": "a.csv", "nakagami_m": 3.0}}, "two_ray, link table, Nakagami m = 3"),
        (
            {"mobility": {"model": "none"}, "radio": {"links": "a.csv"}},
            "link table walk.csv · contacts without positions",
        ),
        ({"mobility": {"trace": "copy.gz"}, "mininet": {"topology": "net.py"}}, "trace walk.csv · network of net.py"),
    ],
)
def test_the_headline_says_how_hosts_moved_and_what_connected_them(sections, text):
    assert text in run_details.headline(run_with(**sections))


def test_a_secret_is_hidden_and_a_long_value_is_cut():
    sections, omitted = run_details.scenario_sections(run_with(node={"secret": "hunter2", "note": "x" * 300}))
    assert (sections["node"], omitted) == ({"secret": "(set; not shown)", "note": "x" * 200 + " ..."}, 0)


def test_the_fidelity_has_a_readable_row_for_each_nested_value():
    table = {
        "timer_lag": {"p_99": 0.012346, "count": 12345.6},
        "valid": False,
        "notes": ["a", "b"],
        "cut": [],
        "desk": None,
    }
    assert list(run_details.fidelity_rows(table)) == [
        ("timer lag, p 99", "0.01235"),
        ("timer lag, count", "12,346"),
        ("valid", "no"),
        ("notes", "a; b"),
        ("cut", "nothing"),
        ("desk", "–"),
    ]


def test_a_field_run_has_observed_links_in_place_of_a_model():
    walk = run_of(Log(3, 60.0), world="field")
    assert run_details.headline(walk).endswith("in the field · seed 1 · radio links as the nodes observed them")
    assert run_details.provenance(walk)["movement"] == "observed links; saved as links.csv"


def test_located_hosts_are_fixed_too_and_equal_powers_are_named_once():
    hosts = {"0": {"tx_power": 5.0, "location": [48, 11]}, "1": {"tx_power": 5.0, "position": [0, 0]}}
    headline = run_details.headline(run_with(hosts=hosts, mininet={"attached": "net.py"}))
    assert headline.endswith(", 2 fixed · network of net.py (2 with 5 dBm)")
