"""Statistics of the tree: planned link exchanges, and its shape over time."""

import math
from pathlib import Path

import numpy as np
import pandas as pd
import pytest

from roamcast import topologies
from roamcast.analysis.network.tree import sample_shape, sample_times
from roamcast.analysis.pipeline.driver import analyse_run
from tests.analysis.support.rundirs import Log
from tests.support.command import here


def triangle() -> Log:
    log = Log(3, 30.0)
    log.up(0, 1, 2)
    for i, j in ((0, 1), (1, 2), (0, 2)):
        log.contact(i, j, 0.0)
    log.link(0, 1, 1.0, down=19.0, reason="silent")
    return log


@pytest.mark.extended
def test_attempts_count_once_by_their_outcome_at_the_initiator(tmp_path):
    log = triangle()
    log.link(1, 2, 1.0, down=10.0, reason="exchanged")
    new = log.link(0, 2, 10.01)
    for t, outcome, seconds in ((4.0, "busy", 0.1), (5.0, "no_path", 0.1), (8.0, "timeout", 3.0), (10.0, "done", 0.25)):
        for host in range(3):
            waits = {"queued": host, "queued_seconds": 0.5 * host}
            log.add(
                host, t, "exchange_ended", new_link=new, initiator=host == 0, outcome=outcome, seconds=seconds, **waits
            )
    for t in (3.9, 4.9, 5.0, 9.75, 19.9):
        log.add(0, t, "exchange_started", new_link=new, cycle=[0, 1, 2], old_link_index=1, attempt=1)
    log.add(2, 8.0, "ordering_abandoned", new_link=new, reason="timeout", events=2)
    result = analyse_run(log.write(tmp_path / "run"))
    assert {key: value for key, value in result.numbers.items() if key.startswith("exchange")} == pytest.approx(
        {
            "exchanges": 1,
            "exchange_time": 0.25,
            "exchanges_refused": 2,
            "exchanges_fell_back": 1,
            "exchanges_unfinished": 1,
            "exchange_queued": 12,
            "exchange_queue_time": 0.5,
        }
    )
    assert result.links.lost == {"exchanged": 1, "silent": 1}
    assert result.links.broken == 1
    assert result.disruptions.dropna(subset="outage_seconds")["broke"].tolist() == [19]  # the exchange is no outage
    assert result.numbers["ordering_abandoned"] == 1


@pytest.mark.extended
def test_exchange_metrics_are_nan_if_the_feature_is_off(tmp_path):
    assert math.isnan(analyse_run(triangle().write(tmp_path / "run")).numbers["exchanges"])


@pytest.mark.extended
def test_exchange_metrics_are_zero_if_the_feature_is_unused(tmp_path):
    log = triangle()
    log.scenario["node"]["optimize"] = "mst"
    assert analyse_run(log.write(tmp_path / "run")).numbers["exchanges"] == 0


def test_check_continues_after_an_invalid_file_and_warns_about_a_short_timer(tmp_path):
    base = f'base = "{Path(topologies.__file__).with_name("park-12.toml")}"\n[node]\n'
    (tmp_path / "a.toml").write_text(base + 'order = "casual"\n')
    (tmp_path / "b.toml").write_text(base + 'optimize = "ci"\nexchange_wait = 0.001\n')
    (tmp_path / "c.toml").write_text(base + 'keys = "walk.keys"\n')
    done = here("check", "a.toml", "b.toml", "c.toml", cwd=tmp_path)
    assert done.returncode == 2
    assert "a.toml: node.order" in done.stderr
    assert 'secret = "emulated"' in done.stderr
    assert all(said in done.stdout + done.stderr for said in ("b.toml: OK", "exchange_wait: 0.001"))


@pytest.mark.extended_after(2)
@pytest.mark.parametrize("end", [2400, 24_000, 28_800, 48_000, 86_400])
def test_samples_of_a_long_run_do_not_alias_with_time_slots(end):
    slots = pd.DataFrame({"i": 0, "j": 1, "up": np.arange(0, end, 20), "down": np.arange(0, end, 20) + 20})
    uptime = pd.DataFrame({"node": [0, 1], "up": 0, "down": end})
    samples = sample_shape(uptime, slots, slots.assign(up=slots["up"] + 1), sample_times(end), 2)
    assert (samples["fragments"] == 1).mean() == pytest.approx(0.95, abs=0.01)


def test_shape_counts_partitions_fragments_and_cycles():
    uptime = pd.DataFrame({"node": range(5), "up": 0.0, "down": [2.0, 2.0, 2.0, 2.0, 1.0]})
    contacts = pd.DataFrame({"i": [0, 1, 0, 2], "j": [1, 2, 2, 3], "up": 0.0, "down": 2.0})
    links = pd.DataFrame({"i": [0, 0, 1, 0], "j": [1, 1, 2, 2], "up": [0.0, 0.0, 1.0, 1.0], "down": 2.0})
    assert sample_shape(uptime, contacts, links, sample_times(2.0), 5).to_dict("list") == {
        "t": [0.5, 1.5],
        "hosts": [5, 4],
        "partitions": [2, 1],
        "fragments": [4, 2],
        "cycles": [0, 1],
        "radio_pairs": [6, 6],
        "tree_pairs": [1, 3],
    }
