"""A study's folder holds all that its runs have read: wherever it is taken, it plans the same runs."""

import json
import os
import random
import shutil
import tomllib
from contextlib import chdir
from pathlib import Path
from unittest.mock import patch

import pytest

import roamcast
from roamcast import topologies
from roamcast.analysis import AnalysisError
from roamcast.analysis.io.study_table import Row, Table
from roamcast.experiments.studies import archive, archive_contents, reproduction
from roamcast.experiments.studies import study as sweeps
from roamcast.topologies.scenario import study as studies
from roamcast.util.checksums import file_digest
from tests.support.inputs.study import BASE, write_study

SECRET = "a passphrase of some length"


@pytest.fixture(autouse=True)
def _working_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def put(path, text):
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text)
    return path


def trace(path, x):
    """Write a trace of two hosts with a side file."""
    put(path.with_suffix(".params"), "model=Static\nx=900\ny=900\nnn=2\nduration=30\n")
    return put(path, f"0 0 0 30 0 0\n0 {x} 0 30 {x} 9\n")


def planned(study):
    """Return the label and the key of each run, in which input files count by their content."""
    return [
        (setting.label, seed, sweeps._key(sweeps._tables(setting.scenario_of(seed)) | {"seed": seed}))
        for setting in study.settings
        for seed in study.seeds
    ]


def assert_travels(study, home, elsewhere):
    """Archive a study whose files are in `home`, delete those, and load it elsewhere. Return the archive."""
    expected = planned(study)
    (home / "out").mkdir()
    archive.write(study, home / "out", False, file_digest)
    (home / "out").rename(elsewhere)
    os.chdir(elsewhere.parent)
    shutil.rmtree(home)
    stored = Table([], [Row("", {}, seed, {}) for seed in study.seeds])
    again = reproduction.load(Path(elsewhere.name), archive_contents.read(elsewhere), stored)
    assert (again.name, planned(again)) == (study.name, expected)
    texts = [path.read_text(errors="replace") for path in elsewhere.rglob("*.toml")]
    assert not any(SECRET in text or str(home) in text for text in texts)
    return elsewhere / archive_contents.FOLDER


@pytest.mark.seeds(1, extended=4, expensive=16)
def test_any_layout_of_files_travels(tmp_path, seed):
    rng = random.Random(seed)
    home = tmp_path / "home"
    folders = [home / name for name in ("paper", "paper/deep", "paper/deep/er", "data", "data/x y", ".")]

    def named(folder, path):
        return json.dumps(str(path if rng.random() < 0.3 else path.relative_to(folder, walk_up=True)))

    own, bases, traces, logs, outages = (rng.choice(folders) for _ in range(5))
    for speed in (1, 5):
        for number in (1, 2):
            trace(traces / f"v{speed}" / f"{number:02}.movements", 10 * speed + number)
        put(outages / f"down{speed}.csv", f"time,node,state\n{speed},1,down\n")
    put(logs / "log.csv", "time,host,kind\n12,0,a\n")
    base = put(
        bases / "base.toml",
        f"run.duration = 30\nnode.secret = '{SECRET}'\nworkload.log = {named(bases, logs / 'log.csv')}",
    )
    family = f"mobility.trace = {named(own, traces / 'v{speed}' / '{seed:02}.movements')}"
    churn = [f'"{outages.relative_to(own, walk_up=True)}/down{speed}.csv"' for speed in (1, 5)]  # short, for the labels
    varied = rng.choice(
        [
            f"churn.trace = [{churn[0]}, {churn[1]}, 'none']",
            f"churn = [{{ trace = {churn[0]} }}, {{ uptime = 9, downtime = 1 }}]",
            f"[[settings]]\n'churn.trace' = {churn[0]}\n[[settings]]\nchurn.trace = {churn[1]}",
        ]
    )
    file = put(
        own / "mine.toml", f"base = {named(own, base)}\nseeds = '1-2'\n{family}\n[grid]\nspeed = [1, 5]\n{varied}"
    )
    copy = assert_travels(studies.load(file), home, tmp_path / "elsewhere")
    assert len(list(copy.rglob("*.params"))) == 4


def test_a_study_on_a_shipped_scenario_keeps_its_comments_and_gets_a_copy_of_that(tmp_path):
    text = '# My question.\nbase = "roaming-clients"\nseeds = "1"\n'
    copy = assert_travels(studies.load(put(tmp_path / "home/mine.toml", text)), tmp_path / "home", tmp_path / "there")
    assert (copy / "study/mine.toml").read_text() == text.replace("roaming-clients", "../other-1/roaming-clients.toml")
    assert (copy / "other-1/traces/roaming-clients.params").is_file()


def test_a_folder_of_tracks_a_traffic_file_and_a_linked_trace_travel(tmp_path):
    home = tmp_path / "home"
    for name in ("ann", "ben"):
        put(home / f"tracks/{name}.csv", f"time,x,y\n0,0,{len(name)}\n30,9,9\n")
    (home / "link.movements").symlink_to(trace(home / "far/walk.movements", 5))
    agents = "set u [new Agent/UDP]\n$ns_ attach-agent $node_(0) $u\n"
    agents += "set n [new Agent/Null]\n$ns_ attach-agent $node_(1) $n\n"
    source = "set c [new Application/Traffic/CBR]\n$c set packetSize_ 64\n$c set interval_ 2\n$c attach-agent $u\n"
    put(home / "cbr", f'{agents}{source}$ns_ connect $u $n\n$ns_ at 3 "$c start"\n')
    settings = "{ mobility.trace = 'tracks' }, { mobility.trace = 'link.movements', workload.flows = 'cbr' }"
    file = put(home / "mine.toml", f"seeds = '1'\nrun.duration = 30\nsettings = [{settings}]")
    assert_travels(studies.load(file), home, tmp_path / "there")


@pytest.mark.parametrize("kind", ["sweep", "seeds", "built"])
def test_a_study_of_a_program_travels(tmp_path, kind):
    home = tmp_path / "home"
    trace(home / "walk.movements", 5)
    with chdir(home), patch.object(sweeps, "sweep", side_effect=LookupError) as sweep:
        scenario = roamcast.Scenario(run={"duration": 30}, mobility={"trace": "walk.movements"})
        with pytest.raises(LookupError):  # noqa: PT012
            if kind == "sweep":
                roamcast.sweep(scenario.replace(radio={"range": 50}), grid={"workload.until": [None, 20]}, seeds=[4, 2])
            elif kind == "seeds":
                roamcast.run(scenario, seeds="1-2")
            else:
                roamcast.run(topologies.build(tomllib.loads(scenario.to_toml())), seeds="1-2")
        assert_travels(sweep.call_args.args[0], home, tmp_path / "there")


def test_a_later_sweep_renews_the_archive_but_leaves_one_that_it_reads(tmp_path):
    out = tmp_path / "out"
    out.mkdir()
    copy = out / "study-inputs/study"
    archive.write(write_study(tmp_path), out, False, file_digest)
    (copy / "base.toml").write_text("damaged")
    archive.write(write_study(tmp_path), out, False, file_digest)
    assert (copy / "base.toml").read_text() == BASE
    archive.write(write_study(tmp_path, f"seeds = '3'\n{BASE}"), out, True, file_digest)
    assert [path.name for path in copy.iterdir()] == ["mine.toml"]
    assert archive_contents.read(out).virtual_time
    put(copy / "notes.txt", "mine")
    archive.write(write_study(copy), out, False, file_digest)
    assert (copy / "notes.txt").is_file()
    assert [path.name for path in out.iterdir()] == ["study-inputs"]


def test_a_folder_of_the_users_is_not_replaced(tmp_path):
    put(tmp_path / "out/study-inputs/mine.txt", "mine")
    with pytest.raises(AnalysisError, match="study-inputs: would be replaced, but no sweep made it"):
        sweeps.sweep(write_study(tmp_path), tmp_path / "out")
    assert [path.name for path in (tmp_path / "out").rglob("*")] == ["study-inputs", "mine.txt"]
