"""`roamcast explain` on a study that kept no records."""

import html
import json
import re
import shlex
import shutil

import pytest

import roamcast
from roamcast.analysis.report.text import format_seconds
from tests.analysis.support import small_study
from tests.support.command import here

STUDY = "studies/small"
KEYS = ("--where", "reconcile=informed", "--seed", "2")


@pytest.fixture
def folder(tmp_path_factory):
    return small_study.copy(tmp_path_factory)


def selected(folder):
    return roamcast.load(folder / STUDY).where(reconcile="informed", seed=2)


def edit_marker(folder, edit):
    path = folder / STUDY / f"tables/_commits/{selected(folder).runs[0].run_id}.json"
    marker = json.loads(path.read_text())
    edit(marker)
    path.write_text(json.dumps(marker))


@pytest.mark.extended
def test_a_row_is_explained_with_its_own_times_and_simulated_once(folder):
    run = selected(folder)
    row = run.to_pandas("disruptions").query("outcome == 'handoff'").iloc[-1]
    first = here("explain", STUDY, row["id"], *KEYS, cwd=folder)
    assert re.fullmatch(r"Simulating reconcile=informed, seed 2 again, into runs/small-s2-\S+ \.\.\.\n", first.stderr)
    assert f"at {row['broke']:.3f} s" in first.stdout
    assert f"joined       after {format_seconds(row['joined'] - row['broke'])}" in first.stdout
    assert "ATTACHED" in first.stdout

    second = here("explain", STUDY, "--run", row["run_id"], row["id"], cwd=folder)
    assert (second.stdout, second.stderr) == (first.stdout, "")
    [repeated] = (folder / "runs").iterdir()
    for table in ("disruptions", "repairs", "handoffs", "outcomes"):
        before, after = (one.to_pandas(table).drop(columns="run_id") for one in (run, roamcast.load(repeated)))
        assert before.to_json() == after.to_json()


@pytest.mark.extended
def test_changed_code_is_reported_and_so_are_changed_results(folder):
    edit_marker(folder, lambda marker: marker["sweep"].update(code="other"))
    same = here("explain", STUDY, "handoffs", *KEYS, cwd=folder)
    assert "the code has changed since the sweep, but the run has the same metrics" in same.stderr
    assert "warning" not in same.stderr
    edit_marker(folder, lambda marker: marker["summary"]["numbers"].update(ratio=0.01))
    other = here("explain", STUDY, "handoffs", *KEYS, cwd=folder)
    assert re.match("warning: .*the code has changed since the sweep, so this run differs", other.stderr)


@pytest.mark.extended
def test_a_changed_or_missing_trace_is_refused(folder):
    shutil.copy(folder / "traces/1.ns_movements", folder / "traces/2.ns_movements")
    changed = here("explain", STUDY, *KEYS, cwd=folder)
    (folder / "traces/2.ns_movements").unlink()
    missing = here("explain", STUDY, *KEYS, cwd=folder)
    assert (changed.returncode, missing.returncode) == (2, 2)
    assert "traces/2.ns_movements: has changed since the sweep" in changed.stderr
    assert "traces/2.ns_movements: is gone" in missing.stderr
    assert not (folder / "runs").exists()


@pytest.mark.extended
def test_an_emulated_run_is_not_simulated_in_its_place(folder):
    edit_marker(folder, lambda marker: marker["summary"].update(world="hwsim"))
    assert "--keep captures" in here("explain", STUDY, *KEYS, cwd=folder).stderr


@pytest.mark.extended
def test_the_advice_for_an_ambiguous_id_selects_one_run(folder):
    refused = here("explain", STUDY, "handoff-1", cwd=folder)
    assert refused.returncode == 2
    options = shlex.split(refused.stderr.partition(", or with ")[2])
    assert here("explain", STUDY, "handoff-1", *options, cwd=folder).stdout.startswith("Handoff 1: ")


@pytest.mark.extended
def test_the_report_and_the_command_lead_to_the_worst_disruption(folder):
    rows = roamcast.load(folder / STUDY).to_pandas("disruptions").set_index(["run_id", "id"])
    commands = re.findall(r">roamcast (explain studies/small .*?)</code>", (folder / STUDY / "report.html").read_text())
    words = [shlex.split(html.unescape(command)) for command in commands]
    listed = rows.loc[[(run, name) for *_, name, _, run in words]]
    assert list(listed["avoidable_pairs"]) == list(rows["avoidable_pairs"].nlargest(10))
    assert here("explain", STUDY, cwd=folder).stdout.endswith(f"roamcast {commands[0]}\n")
    assert f"pairs        {listed['lost_pairs'].iloc[0]} lost" in here(*words[0], cwd=folder).stdout
