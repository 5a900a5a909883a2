"""The mutation sampler."""

import subprocess
import sys
from pathlib import Path

import pytest

from tests.mutants.operators import mutants_of, sample
from tests.mutants.selection import select_tests
from tests.support.checkout import ROOT, copy_checkout


@pytest.mark.parametrize(
    ("source", "mutated"),
    [
        ("é = a < b", ["é = (a <= b)"]),
        ("x = not a and b", ["x = (not a or b)", "x = (a) and b"]),
        ("x = min(a - 1)", ["x = (max(a - 1))", "x = min((a + 1))", "x = min(a - 2)"]),
        ("f(\n)\nx = y", ["x = y\nf()", "pass\nx = y"]),
        ("x += y", ["pass"]),
    ],
)
def test_each_mutant_has_one_change(tmp_path, source, mutated):
    (tmp_path / "a.py").write_text(source)
    assert [mutant.source() for mutant in mutants_of(tmp_path / "a.py")] == mutated


def test_a_sample_depends_only_on_the_seed():
    first, again, other = (
        [one.diff() for one in sample([ROOT / "node/link/airtime.py"], 5, seed)] for seed in (1, 1, 2)
    )
    assert first == again != other


def test_a_modules_own_tests_run_first_and_extra_ones_last(monkeypatch):
    monkeypatch.chdir(ROOT)
    tests = [file.name for file in select_tests(Path("node/link/unicast/relay.py"), [Path("tests/test_api.py")])]
    assert (tests[0], tests[-1]) == ("test_relay.py", "test_api.py")


@pytest.mark.expensive
def test_failures_and_endless_loops_are_caught_and_survivors_are_shown(tmp_path, monkeypatch):
    monkeypatch.delenv("PYTHONSAFEPATH", raising=False)  # set once Spark has started; the copy must be imported
    copy_checkout(tmp_path, "tests", "benchmarks", "docs")
    for name, text in [
        ("node/toy/count.py", "def count(n, step, unused=7):\n    while n:\n        n -= step\n    return 0\n"),
        (
            "tests/node/toy/test_count.py",
            "from roamcast.node.toy.count import count\ndef test(): assert not count(2, 1)",
        ),
    ]:
        (tmp_path / name).parent.mkdir()
        (tmp_path / name).write_text(text)
    script = "from tests.mutants import __main__, runner; runner.CPU_LIMIT = 5; __main__.main()"
    output = subprocess.check_output([sys.executable, "-c", script, "node/toy", "--jobs=1"], cwd=tmp_path, text=True)
    assert "caught 2 of 3" in output
    assert "+def count(n, step, unused=8):" in output
