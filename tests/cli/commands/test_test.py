"""`roamcast test` on a copy of the checkout with a small suite: selection, order and output."""

import os
import re
import shlex
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from tests.support.checkout import ROOT, copy_checkout

pytestmark = pytest.mark.expensive


@pytest.fixture
def small_suite(tmp_path):
    """A checkout with four tests: one passes, one fails, one is expensive, and one lacks a prerequisite."""
    copy_checkout(tmp_path)
    (tmp_path / "bin").mkdir()
    (tmp_path / "tests/support").mkdir(parents=True)
    for plugin in ("real_time.py", "seeds.py"):
        shutil.copy(ROOT / "tests/support" / plugin, tmp_path / "tests/support")
    limit_static_checks(tmp_path, "ruff check tests/conftest.py")
    shutil.copy(ROOT / "tests/conftest.py", tmp_path / "tests")
    (tmp_path / "tests/test_small.py").write_text(
        "import pytest\n"
        "def test_good(): pass\n"
        "def test_bad(): assert False\n"
        "@pytest.mark.expensive\ndef test_long(): pass\n"
        "@pytest.mark.needs('no-such-program')\ndef test_without(): assert False\n"
    )
    return tmp_path


def run_suite(root: Path, *arguments: str) -> subprocess.CompletedProcess:
    """Run the suite with no programs on the PATH, like a user without apt."""
    return subprocess.run(
        [sys.executable, "-P", "-m", "roamcast.cli", "test", *arguments],
        capture_output=True,
        text=True,
        env={**os.environ, "PYTHONPATH": str(root / "src"), "PATH": str(root / "bin")},
        timeout=600,
    )


def test_the_suite_prints_its_seed_and_closes_with_the_count(small_suite):
    done = run_suite(small_suite, "--seed", "7", "-n", "0")
    lines = done.stdout.strip().splitlines()
    assert done.returncode == 1
    assert "seed 7" in lines[0]
    assert re.search(r"^1 failed, 1 passed, 1 skipped\b.* in ", lines[-1])
    assert "FAILED tests/test_small.py::test_bad" in done.stdout
    assert lines[-2] == (
        "not run here: 2 tests: 1 (no-such-program is not installed); 1 (expensive: roamcast test --all runs them too)"
    )
    assert "apt-get" not in done.stderr


@pytest.mark.parametrize("processes", ["0", "2"])
def test_skipped_tests_are_reported_with_their_reasons_in_one_line(small_suite, processes):
    (small_suite / "tests/test_small.py").write_text(
        "import pytest\n"
        "@pytest.mark.parametrize('number', range(4))\n"
        "@pytest.mark.skipif(True, reason='needs root')\ndef test_skipped(number): pass\n"
        "def test_gives_up(): pytest.skip('needs\\n namespaces')\n"
        "@pytest.mark.wifi\ndef test_radio(): pass\n"
    )
    (small_suite / "tests/test_whole.py").write_text(
        "import pytest\npytest.skip('no board', allow_module_level=True)\n"
    )
    done = run_suite(small_suite, "-n", processes)
    printed = [line for line in done.stdout.splitlines() if line.startswith("not run here: ")]
    assert len(printed) == 1
    assert sorted(printed[0].split("; ")) == [
        "1 (needs namespaces)",
        "1 (no board)",
        "1 (wifi: roamcast test --wifi runs them)",
        "not run here: 7 tests: 4 (needs root)",
    ]


def test_an_empty_parameter_list_is_an_error(small_suite):
    (small_suite / "tests/test_small.py").write_text(
        "import pytest\n@pytest.mark.parametrize('case', [])\ndef test_each(case): pass\n"
    )
    done = run_suite(small_suite, "-n", "0")
    assert done.returncode != 0
    assert "Empty parameter set in 'test_each'" in done.stdout


def test_a_seed_repeats_the_order_and_the_examples(small_suite):
    """All worker processes share the seed."""
    (small_suite / "tests/test_small.py").write_text(
        "from hypothesis import given, settings, strategies as st\n"
        "settings.load_profile('default')  # under CI hypothesis takes the same examples whatever the seed\n"
        "def log(text):\n"
        "    with open('log.txt', 'a') as file: print(text, file=file)\n"
        "@given(st.integers())\ndef test_number(number): log(number)\n"
        "def test_one(): log('one')\ndef test_two(): log('two')\ndef test_three(): log('three')\n"
    )
    ran = []
    for seed, processes in (("7", "0"), ("7", "0"), ("8", "0"), ("7", "2")):
        done = run_suite(small_suite, "--seed", seed, "-n", processes)
        assert done.returncode == 0, done.stdout
        ran.append((small_suite / "log.txt").read_text().splitlines())
        (small_suite / "log.txt").unlink()
    assert len(ran[0]) > 50
    assert ran[0] == ran[1]
    assert ran[0] != ran[2]
    assert sorted(ran[3]) == sorted(ran[0]) != sorted(ran[2])


def test_other_arguments_go_to_pytest_and_expensive_ones_run_when_asked(small_suite):
    done = run_suite(small_suite, "--all", "-k", "good or long", "-n0")
    assert done.returncode == 0
    assert re.search(r"^2 passed\b.* in ", done.stdout.strip().splitlines()[-1])
    assert re.search(r"as root: apt-get install .*chromium chromium-driver .*tshark\n", done.stderr)


def limit_static_checks(root: Path, check: str) -> None:
    with (root / "cli/commands/test.py").open("a") as file:
        file.write(f"STATIC_CHECKS = [{check!r}]\n")


DEFAULT_TIER = {"quick", "property", "sets[0]", "large_sets[0]", "history[0]"}
EXTENDED_TIER = {"long", "sets[1]", "history[1]"}
EXPENSIVE_TIER = {"longer", "large_sets[1]", "history[2]"}


@pytest.mark.parametrize(
    ("options", "expected", "examples"),
    [
        ([], DEFAULT_TIER, 15),
        (["--ci"], DEFAULT_TIER | EXTENDED_TIER, 35),
        (["--all"], DEFAULT_TIER | EXTENDED_TIER | EXPENSIVE_TIER, 100),
        (["--histories", "2", "--seed", "4294967295"], {"history[4294967295]", "history[0]"}, 0),
    ],
    ids=["default", "ci", "all", "histories"],
)
def test_tiers(small_suite, options, expected, examples):
    (small_suite / "tests/test_small.py").write_text(
        "import pytest, hypothesis, hypothesis.strategies as st\n"
        "def test_quick(): pass\n"
        "@pytest.mark.extended\ndef test_long(): pass\n"
        "@pytest.mark.extended\n@pytest.mark.expensive\ndef test_longer(): pass\n"
        "@pytest.mark.extended_after(1)\n@pytest.mark.parametrize('n', [0, 1])\ndef test_sets(n): pass\n"
        "@pytest.mark.expensive_after(1)\n@pytest.mark.parametrize('n', [0, 1])\ndef test_large_sets(n): pass\n"
        "@pytest.mark.seeds(1, extended=2, expensive=3)\ndef test_history(seed): pass\n"
        "@hypothesis.given(st.integers())\ndef test_property(n): print('one example')\n"
    )
    done = run_suite(small_suite, *options, "-n0", "-rA")
    assert set(re.findall(r"(?m)^PASSED .*::test_(.*)", done.stdout)) == expected
    assert done.stdout.count("one example") == examples
    assert ("ruff check" in done.stdout) == (options in (["--ci"], ["--all"]))


def test_a_failed_history_prints_the_command_that_repeats_it(small_suite):
    (small_suite / "tests/test_small.py").write_text(
        "import pytest\n"
        "@pytest.mark.seeds(1)\n@pytest.mark.parametrize('name', ['a b', 'c'])\n"
        "def test_history(name, seed): assert name == 'c' or seed % 3, f'history {seed} is wrong'\n"
    )
    found = run_suite(small_suite, "--histories", "3", "-n1")
    (command,) = re.findall(r"(?m)^to repeat: ./roamcast test (.*)", found.stdout)
    repeated = run_suite(small_suite, *shlex.split(command), "-n0")
    assert repeated.stdout.splitlines()[-1].startswith("1 failed in ")
    assert re.search(r"history \d+ is wrong", found.stdout)[0] in repeated.stdout


def test_a_layering_violation_fails_the_static_checks(small_suite):
    limit_static_checks(small_suite, "lint-imports")
    (small_suite / "node/planted.py").write_text("import roamcast.mobility\n")
    done = run_suite(small_suite, "--ci", "-k", "good")
    assert done.returncode == 1
    assert "roamcast.node.planted -> roamcast.mobility" in done.stdout


@pytest.mark.parametrize(("expected", "code"), [(1, 0), (2, 1)])
def test_branch_coverage_is_reported_if_its_tests_pass(small_suite, expected, code):
    with (small_suite / "cli/commands/test.py").open("a") as file:
        file.write("COVERED_PACKAGES = ['node/sample']\nMAX_WORKERS = 1\n")
    files = {
        "node/sample/__init__.py": "def sign(x):\n    if x < 0:\n        return -1\n    return 1\n",
        "tests/node/sample/test_sign.py": "import pytest\nfrom roamcast.node.sample import sign\n"
        f"def test_positive(): assert sign(5) == {expected}\n"
        "@pytest.mark.extended\ndef test_negative(): assert sign(-5) == -1\n",
    }
    for name, text in files.items():
        (small_suite / name).parent.mkdir(parents=True)
        (small_suite / name).write_text(text)
    done = run_suite(small_suite, "--coverage")
    assert done.returncode == code, done.stdout
    assert ("node/sample 1 of 2 branches 50 %" in " ".join(done.stdout.split())) == (code == 0)


def test_a_failed_regression_check_fails_ci(small_suite):
    (small_suite / "tests/baseline.py").write_text("raise SystemExit('delivery has dropped')\n")
    done = run_suite(small_suite, "--ci")
    assert (done.returncode, done.stderr.splitlines()[-1]) == (1, "delivery has dropped")
