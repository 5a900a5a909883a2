"""Keys and values as a paper prints them."""

import math

import pytest

from roamcast.analysis.report.studies import key_labels
from tests.analysis.support.summaries import samples


def test_a_heading_has_the_usual_name_and_the_unit():
    keys = ["mobility.pause", "radio.range", "hosts.count", "workload.flows.count", "node.hello_interval", "label"]
    assert list(map(key_labels.heading, keys)) == [
        "pause time (s)",
        "range (m)",
        "hosts",
        "flows",
        "hello interval (s)",
        "",
    ]


@pytest.mark.parametrize(
    ("key", "settings", "names"),
    [
        ("radio.range", {"range=50": 50.0, "range=70": 70.0}, ["range = 50 m", "range = 70 m"]),
        ("radio.range", {"Near": 50.0, "Far": 70.0}, ["Near", "Far"]),
        ("node.tree", {"tree=maodv": "maodv", "tree=none": "none"}, ["maodv", "tree = none"]),
        ("churn.uptime", {"uptime=20": 20.0, "uptime=inf": math.inf}, ["mean uptime = 20 s", "no churn"]),
    ],
)
def test_a_setting_keeps_the_users_label_or_is_named_by_its_values(key, settings, names):
    runs = [run for label, value in settings.items() for run in samples([0.5], {key: value}, setting=label)]
    assert sorted(key_labels.group_names(runs, [key]).values()) == sorted(names)


def test_a_users_label_leads_the_keys_and_names_that_would_coincide_stay_labels():
    runs = [
        run
        for label, reconcile in (("Old", "timed"), ("New", "path"))
        for radius in (50.0, 70.0)
        for run in samples(
            [1], {"node.reconcile": reconcile, "radio.range": radius}, setting=f"{label}: range={radius:g}"
        )
    ]
    keys = key_labels.distinguishing_keys(runs)
    assert keys == ["label", "radio.range"]
    assert key_labels.group_names(runs, keys)["New: range=70"] == "New, range = 70 m"
    uptimes = {"uptime=inf": math.inf, "uptime=none": "none"}
    calm = [samples([1], {"churn.uptime": value}, setting=label)[0] for label, value in uptimes.items()]
    assert list(key_labels.group_names(calm, ["churn.uptime"]).values()) == list(uptimes)
