"""`roamcast trace generate`: the movement of a run, in any format."""

import pytest

from roamcast import mobility, topologies
from roamcast.mobility.models import MODELS
from tests.support.command import here


def generate(folder, words):
    return here(*f"trace generate {words} --hosts 5 --duration 40 --set x=300 --set y=200".split(), cwd=folder)


@pytest.mark.extended_after(7)
@pytest.mark.parametrize("model", MODELS)
def test_the_trace_is_the_movement_of_a_scenario_with_that_seed(tmp_path, model):
    assert generate(tmp_path, f"{model} t.movements.gz --seed 9").returncode == 0
    tables = {
        "run": {"duration": 40, "seed": 9},
        "hosts": {"count": 5},
        "mobility": {"model": model, "area": [300, 200]},
    }
    written = mobility.read(tmp_path / "t.movements.gz")
    expected = topologies.build(tables).movement()
    assert written.duration == 40
    assert not written.warnings
    for one, other in zip(written.trajectories, expected.trajectories, strict=True):
        assert one.times.tolist() == other.times.tolist()
        assert one.points.tolist() == other.points.tolist()


def test_other_formats_are_written_with_notes_and_losses(tmp_path):
    done = generate(tmp_path, "random_direction t.txt --to ns2 --set ignore=0 --origin -33 151")
    assert "warning: mobility.ignore: 0 s" in done.stdout
    assert "loss: the origin is not stored" in done.stdout
    assert mobility.format_of(tmp_path / "t.txt") == "ns2"


@pytest.mark.parametrize(
    ("words", "expected"),
    [
        ("--set minspeed=0", "rpgm: --set minspeed: found a minimum speed of 0; expected above 0"),
        ("--set maxdst=3", 'did you mean "maxdist"?'),
        ("--set randomSeed=3", "use --seed"),
        ("--set x=1", "--set x: found its value twice"),
        ("--set maxdist", "give KEY=VALUE"),
        ("--set model=static_grid", "not a parameter"),
        ("--origin 151 -33", "give the latitude first"),
    ],
)
def test_bad_input_gives_a_one_line_error_and_writes_nothing(tmp_path, words, expected):
    done = generate(tmp_path, f"rpgm t.movements {words}")
    assert done.returncode == 2
    assert expected in done.stderr
    assert done.stderr.count("\n") == 1
    assert not list(tmp_path.iterdir())


def test_contacts_take_no_origin(tmp_path):
    options = "--hosts 2 --duration 9 --set area=[90,90] --to contacts --range 50 --origin 50 8"
    result = here("trace", "generate", "static_random", "out", *options.split(), cwd=tmp_path)
    assert result.returncode == 2
    assert "--origin: found together with --range" in result.stderr
