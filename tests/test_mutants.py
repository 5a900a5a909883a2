"""The mutation sampler."""

import subprocess
import sys
from pathlib import Path

import pytest

from tests.mutants.__main__ import DEFAULT_PATHS
from tests.mutants.operators import deleted_assignments, mutants_of, sample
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


STATEFUL = """
table[0] = at_import
class Store:
    def __init__(self):
        self.size = initial
        def reset():
            self.size = nested
    async def put(self):
        local = value
        self.size = attribute
        self.items[key] = item
        local, self.items = swapped
        del self.items[deleted]
"""


def test_assignments_to_attributes_and_items_are_deleted_except_in_constructors(tmp_path):
    (tmp_path / "a.py").write_text(STATEFUL)
    statements = [
        "self.size = nested",
        "self.size = attribute",
        "self.items[key] = item",
        "local, self.items = swapped",
        "del self.items[deleted]",
    ]
    found = [mutant.source() for mutant in deleted_assignments(tmp_path / "a.py")]
    assert found == [STATEFUL.replace(statement, "pass") for statement in statements]


@pytest.mark.parametrize(("count", "deleted", "total"), [(6, 3, 6), (20, 5, 20), (100, 5, 25)])
def test_half_of_a_sample_are_deleted_assignments_while_there_are_enough(tmp_path, count, deleted, total):
    (tmp_path / "a.py").write_text(STATEFUL + "x = 1\n" * 19)
    sources = [mutant.source() for mutant in sample([tmp_path], count, seed=1)]
    assert len(set(sources)) == total
    assert sum("pass" in source for source in sources) == deleted


@pytest.mark.parametrize("folder", ["node/tree", "node/reconcile", "node/core/roaming", "node/client"])
def test_the_main_mechanisms_are_sampled_by_default_and_get_all_tests_of_their_folders(monkeypatch, folder):
    monkeypatch.chdir(ROOT)
    tests = set(Path("tests", folder).glob("test_*.py"))
    assert folder in DEFAULT_PATHS
    assert tests
    assert tests <= set(select_tests(Path(folder, "__init__.py")))


def test_a_sample_depends_only_on_the_seed():
    first, again, other = (
        [one.diff() for one in sample([ROOT / "node/core/link/airtime.py"], 5, seed)] for seed in (1, 1, 2)
    )
    assert first == again != other


def test_a_modules_own_tests_run_first_and_extra_ones_last(monkeypatch):
    monkeypatch.chdir(ROOT)
    tests = [file.name for file in select_tests(Path("node/core/link/unicast/relay.py"), [Path("tests/test_api.py")])]
    assert (tests[0], tests[-1]) == ("test_relay.py", "test_api.py")


@pytest.mark.expensive
def test_failures_and_endless_loops_are_caught_and_survivors_are_shown(tmp_path, monkeypatch):
    monkeypatch.delenv("PYTHONSAFEPATH", raising=False)  # set once Spark has started; the copy must be imported
    copy_checkout(tmp_path, "tests", "benchmarks", "docs")
    for name, text in [
        ("node/toy/count.py", "def count(n, step, unused=7):\n    while n:\n        n -= step\n    return 0\n"),
        (
            "tests/node/toy/test_count.py",
            "import pytest\nfrom roamcast.node.toy.count import count\ndef test(): count(2, 1)\n"
            "@pytest.mark.extended\ndef test_result(): assert not count(2, 1)\n"
            "@pytest.mark.expensive\ndef test_left_out(): assert False",
        ),
    ]:
        (tmp_path / name).parent.mkdir()
        (tmp_path / name).write_text(text)
    script = "from tests.mutants import __main__, runner; runner.CPU_LIMIT = 5; __main__.main()"
    output = subprocess.check_output([sys.executable, "-c", script, "node/toy", "--jobs=1"], cwd=tmp_path, text=True)
    assert "caught 2 of 3" in output
    assert "+def count(n, step, unused=8):" in output
