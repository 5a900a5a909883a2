"""`roamcast reproduce`: options, evaluations and single runs."""

import re
from dataclasses import replace

import pytest

from roamcast.extensions.papers.commands.reproduce import PAPERS
from roamcast.extensions.papers.experiments import measured, pages, papers, result_files
from tests.support.command import here
from tests.support.evaluations import ARITHMETIC, run_arithmetic, run_in_process, tiny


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

    monkeypatch.setattr("roamcast.extensions.papers.experiments.overlay.network.MAX_ACTIONS", 200)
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


@pytest.fixture
def arithmetic(monkeypatch):
    """Make every paper's evaluation one that needs no simulation."""
    run_arithmetic(monkeypatch)
    monkeypatch.setattr(papers, "load", lambda name: replace(ARITHMETIC, name=name))


def test_each_verdict_is_followed_by_both_values_and_any_cause(tmp_path, arithmetic):
    done = here("reproduce", "planned", "--figure", "1", cwd=tmp_path)
    assert done.returncode == 0
    first, *lines = done.stdout.splitlines()
    assert re.fullmatch(r"3 runs in \d\d? s", first)
    assert lines == [
        "agrees     Small is cheap (2.1)",
        "           paper: under 20 ms",
        "           ours:  cost 12 ± 2 ms",
        "unsure     Small costs ten (2.2)",
        "           paper: 10 ms",
        "           ours:  cost 12 ± 2 ms",
        "           Too few seeds.",
        "Page: reproduction/planned/reproduction.html",
    ]


def test_one_seed_gives_a_warning(tmp_path, arithmetic):
    done = here("reproduce", "planned", "--seeds", 1, cwd=tmp_path)
    assert done.stdout.endswith("warning: one seed gives no intervals, so every verdict is unsure\n")


def test_results_of_other_code_are_reused_with_a_warning_or_replaced(tmp_path, arithmetic):
    command = ("reproduce", "planned", "--out", "out")
    here(*command, cwd=tmp_path)
    path = next(tmp_path.glob("out/results/*.json"))
    result_files.write(path, result_files.read(path) | {"code": "older"})
    reused = here(*command, "--reuse-old", cwd=tmp_path).stdout
    assert re.match(r"0 runs in \d+ s\nwarning: 1 of 6 results come from a different version of the code\n", reused)
    assert re.match(r"1 runs in \d+ s, 1 because the code has changed\nagrees", here(*command, cwd=tmp_path).stdout)


def test_failed_runs_fail_the_command_and_the_first_five_are_named(tmp_path, arithmetic, monkeypatch):
    run_arithmetic(monkeypatch, failing_seeds=[1, 2, 3])
    done = here("reproduce", "planned", cwd=tmp_path)
    assert done.returncode == 1
    missing = re.findall(r"^missing: (.*)", done.stderr, re.M)
    assert (len(missing), missing[0]) == (5, "base=10 seed=1: ValueError: unlucky")


def test_all_gives_each_evaluation_a_folder_and_writes_the_pages(tmp_path, arithmetic):
    docs = tmp_path / "docs"
    (docs / "data").mkdir(parents=True)
    (docs / "index.md").write_text(measured.begin(pages.COMMAND) + measured.END)
    (docs / "sums.md").write_text(
        "".join(measured.begin(f"{pages.COMMAND} ({name})") + measured.END for name in PAPERS)
    )
    done = here("reproduce", "all", "--seeds", 1, "--out", "out", "--pages", "docs", cwd=tmp_path)
    assert done.returncode == 0, done.stderr
    assert {page.parent.name for page in tmp_path.glob("out/*/reproduction.html")} == set(PAPERS)
    assert "Pages: docs\n" in done.stdout
    assert (docs / "index.md").read_text().count("Small is cheap") == len(PAPERS)


def test_one_evaluation_with_failed_runs_fails_all(tmp_path, arithmetic, monkeypatch):
    run_arithmetic(monkeypatch, failing_seeds=[1])
    empty = replace(ARITHMETIC, claims=(), tables=())
    monkeypatch.setattr(papers, "load", lambda name: ARITHMETIC if name == "planned" else empty)
    assert here("reproduce", "all", "--seeds", 1, cwd=tmp_path).returncode == 1
    assert (tmp_path / "reproduction/planned/reproduction.html").is_file()
