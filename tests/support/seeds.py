"""The pytest plugin behind the marker `seeds`: it gives a test of one random history its argument `seed`.

The seeds are fixed, unless the option `--histories` asks for fresh ones.
"""

import shlex
from collections.abc import Iterator

import pytest

# The number of values that `roamcast test --seed` accepts.
SEED_COUNT = 2**32


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--histories", type=int, metavar="N", help="use N seeds, starting at --randomly-seed")


def pytest_generate_tests(metafunc: pytest.Metafunc) -> None:
    if marker := metafunc.definition.get_closest_marker("seeds"):
        options = metafunc.config.option
        if options.histories:
            metafunc.parametrize("seed", [(options.randomly_seed + n) % SEED_COUNT for n in range(options.histories)])
        else:
            metafunc.parametrize("seed", _fixed_seeds(*marker.args, **marker.kwargs))


def _fixed_seeds(default: int = 0, *, extended: int = 0, expensive: int = 0) -> list:
    """Return the seeds from 0 on. Each argument is the number of seeds in a tier and the tiers before it."""
    return [
        *range(default),
        *(pytest.param(seed, marks=pytest.mark.extended) for seed in range(default, extended)),
        *(pytest.param(seed, marks=pytest.mark.expensive) for seed in range(max(default, extended), expensive)),
    ]


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(item: pytest.Function) -> Iterator[None]:
    report = yield
    if report.failed and item.get_closest_marker("seeds"):
        report.seed = item.callspec.params["seed"]  # xdist passes a report's attributes on
    return report


def pytest_terminal_summary(terminalreporter: pytest.TerminalReporter) -> None:
    for report in terminalreporter.stats.get("failed", []):
        if hasattr(report, "seed"):
            test = shlex.quote(report.nodeid)
            terminalreporter.write_line(f"to repeat: ./roamcast test --histories 1 --seed {report.seed} {test}")
