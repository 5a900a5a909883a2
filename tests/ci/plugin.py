"""The pytest plugin behind `roamcast test --ci` and `--store-durations`."""

from __future__ import annotations

import subprocess
from collections import Counter, defaultdict
from collections.abc import Iterator
from statistics import fmean

import pytest

from tests.ci import changes, durations, selection

TIERS = ("wifi", "slow", "extended")  # a test with several of these markers belongs to the first
CHANGED = pytest.StashKey[list[str]]()
SUMMARY = pytest.StashKey[list[str]]()


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--within-budget", action="store_true", help="of the expensive tests, run only CI's selection")
    parser.addoption("--since", metavar="COMMIT", help="select by the changes since this commit")
    parser.addoption("--store-durations", action="store_true", help=f"update {durations.FILE.name}")


def pytest_configure(config: pytest.Config) -> None:
    config.stash[SUMMARY] = []
    if config.option.within_budget:
        try:
            config.stash[CHANGED] = changes.changed_files(config.option.since)
        except subprocess.CalledProcessError as error:
            raise pytest.UsageError(f"cannot list the changes: {error.stderr.strip()}") from None


def _tier(item: pytest.Item) -> str | None:
    return next((tier for tier in TIERS if item.get_closest_marker(tier)), None)


@pytest.hookimpl(wrapper=True, tryfirst=True)
def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> Iterator[None]:
    """Select after the markers and the shuffling have been applied."""
    yield
    if not config.option.within_budget:
        return
    cases = _cases(items)
    omitted = {case.nodeid for case in set(cases).difference(_select(cases, config))}
    config.hook.pytest_deselected(items=[item for item in items if item.nodeid in omitted])
    items[:] = [item for item in items if item.nodeid not in omitted]
    items.sort(key=lambda item: _tier(item) not in ("slow", "wifi"))  # at the end, they would leave workers idle


def _cases(items: list[pytest.Item]) -> list[selection.Case]:
    keys = {item.nodeid: (durations.function_of(item.nodeid), tier) for item in items if (tier := _tier(item))}
    assumed = {key: durations.UNMEASURED[key[1]] / count for key, count in Counter(keys.values()).items()}
    costs = assumed | durations.read()
    return [selection.Case(nodeid, tier, costs[function, tier]) for nodeid, (function, tier) in keys.items()]


def _select(cases: list[selection.Case], config: pytest.Config) -> list[selection.Case]:
    changed = config.stash[CHANGED]
    summary = config.stash[SUMMARY]
    distances = {file: changes.distance(file, changed) for file in {case.file for case in cases}}
    chosen, left = selection.affected(cases, distances, selection.CHANGES_BUDGET)
    summary.append(f"for {len(changed)} changed files: {len(chosen)} expensive tests; {left} more exceed the budget")
    for tier, budget in selection.ROTATION_BUDGETS.items():
        if shards := selection.shards([case for case in cases if case.tier == tier], budget):
            turn = changes.commit_count() % len(shards)
            chosen += shards[turn]
            summary.append(f"in rotation: {len(shards[turn])} {tier} tests, shard {turn + 1} of {len(shards)}")
    return chosen


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(item: pytest.Item) -> Iterator[None]:
    report = yield
    report.tier = _tier(item)  # xdist passes a report's attributes on
    return report


def pytest_sessionfinish(session: pytest.Session) -> None:
    if hasattr(session.config, "workeroutput"):
        session.config.workeroutput["selection"] = session.config.stash[SUMMARY]


@pytest.hookimpl(optionalhook=True)
def pytest_testnodedown(node) -> None:
    node.config.stash[SUMMARY] = getattr(node, "workeroutput", {}).get("selection", [])


def pytest_terminal_summary(terminalreporter: pytest.TerminalReporter, config: pytest.Config) -> None:
    for line in config.stash[SUMMARY]:
        terminalreporter.write_line(f"selected {line}")
    if config.option.store_durations and not hasattr(config, "workeroutput"):
        durations.update(_measured(terminalreporter.stats))


def _measured(reports: dict[str, list[pytest.TestReport]]) -> durations.Durations:
    """Return the durations of the tests that passed, with their set-up and teardown."""
    fixtures = Counter()
    for report in reports.get("", []):
        fixtures[report.nodeid] += report.duration
    samples = defaultdict(list)
    for report in reports.get("passed", []):
        if report.tier:
            samples[durations.function_of(report.nodeid), report.tier].append(report.duration + fixtures[report.nodeid])
    return {key: fmean(seconds) for key, seconds in samples.items()}
