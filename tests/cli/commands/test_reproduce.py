"""`roamcast reproduce`: options and single runs."""

from __future__ import annotations

import re

import pytest

from roamcast.emulation.experiments.reproduction import papers
from tests.support.command import here
from tests.support.evaluations import run_in_process, tiny


@pytest.mark.extended
def test_overlay_prints_the_costs_of_one_run(tmp_path):
    done = here(
        "reproduce", "overlay", "protocol=informed", "dispatchers=12", "available=12", "patterns=2", cwd=tmp_path
    )
    assert done.returncode == 0
    assert re.search(r"^INFORMED_ACTIVATE +\d", done.stdout, re.M)
    assert "tables at the end: right" in done.stdout
    assert here("reproduce", "overlay", "protocol=inform", cwd=tmp_path).returncode == 2


@pytest.mark.parametrize(
    ("paper", "option", "value"),
    [
        ("layered", "--figure", "1"),
        ("planned", "--figure", "4.13"),
        ("epidemic", "--seeds", "0"),
        ("all", "--pages", "."),
    ],
)
def test_options_that_do_not_apply_are_refused(tmp_path, paper, option, value):
    done = here("reproduce", paper, option, value, cwd=tmp_path)
    assert done.returncode == 2
    assert option.lstrip("-") in done.stderr
    assert not list(tmp_path.iterdir())


@pytest.mark.parametrize(
    "given, said",
    [
        (["rate=1", "rate=2"], "rate: found twice, as 1 and 2"),
        (["=1"], "=1: not a parameter; write KEY=VALUE"),
    ],
)
def test_single_run_options_are_used_or_refused(tmp_path, given, said):
    done = here("reproduce", "overlay", *given, cwd=tmp_path)
    assert done.returncode == 2, done.stderr
    assert done.stderr.startswith(f"roamcast: {said}"), done.stderr


@pytest.mark.extended
def test_a_message_storm_gives_a_one_line_error(tmp_path, monkeypatch, capsys):
    from roamcast.cli.main import main

    monkeypatch.setattr("roamcast.emulation.experiments.reproduction.overlay.network.MAX_ACTIONS", 200)
    assert main(["reproduce", "overlay", "dispatchers=20", "available=20"]) == 2
    assert "more than 200 actions" in (said := capsys.readouterr().err)
    assert "use a shorter duration" in said


@pytest.mark.extended
def test_per_reconfiguration_metrics_are_omitted_without_reconfigurations(tmp_path):
    small = ("dispatchers=12", "available=12", "patterns=2", "publish=1")
    calm = here("reproduce", "overlay", *small, "rate=0", cwd=tmp_path).stdout
    assert "from 3 s on" in calm
    assert "reconfiguration " not in calm
    assert "involved" not in calm
    assert "per reconfiguration" in here("reproduce", "overlay", *small, cwd=tmp_path).stdout


@pytest.mark.extended
def test_a_single_run_reports_recovered_events_and_their_cost(tmp_path):
    done = here(
        "reproduce",
        "overlay",
        "recovery=push",
        "loss=0.1",
        "publish=5",
        "rate=0",
        "dispatchers=20",
        "available=8",
        "patterns=2",
        "letters=2",
        cwd=tmp_path,
    )
    assert done.returncode == 0
    assert re.search(r"^PUSH_GOSSIP +[\d,]+ +[\d,]+$", done.stdout, re.M)
    assert re.search(r"^recovered: [\d,]+, half of them within \d\.\d\d s$", done.stdout, re.M)


@pytest.mark.extended
def test_an_evaluation_prints_its_verdicts(tmp_path, monkeypatch):
    run_in_process(monkeypatch)
    monkeypatch.setattr(papers, "load", lambda name: tiny())
    done = here("reproduce", "dynamic-topology", "--figure", "15", cwd=tmp_path)
    assert done.returncode == 0
    assert re.match(
        r"4 runs in \d+ s\ndiffers +It is dearer \(V\)\n +paper: over 2e\+06\n +ours: +strawman \d", done.stdout
    )
    assert (tmp_path / "reproduction/dynamic-topology/reproduction.html").is_file()
