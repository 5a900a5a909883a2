"""The test tiers, the marker `needs`, and the summary of tests that did not run."""

import gc
import os
import shutil
import signal
from collections import Counter
from collections.abc import Iterator, Sequence
from types import SimpleNamespace

import pytest
from hypothesis import HealthCheck, settings

# Many tests replace methods and constants, which compiled code would not notice. tests/cli/compiler tests the build.
os.environ.setdefault("ROAMCAST_PURE_PYTHON", "1")
# Commands must leave no Spark behind, nor replace the developer's. Only test_shared_server.py starts servers.
os.environ["ROAMCAST_SPARK_IDLE"] = "0"

# No deadlines, so that a busy machine fails no test. cli/commands/test.py selects the profile of each tier.
settings.register_profile("thorough", max_examples=100, deadline=None, suppress_health_check=[HealthCheck.too_slow])
settings.register_profile("medium", settings.get_profile("thorough"), max_examples=35)
settings.register_profile("quick", settings.get_profile("thorough"), max_examples=15)
settings.load_profile("quick")

# The markers of the tests that are left out by default. A test is counted under its first.
TIER_HINTS = {
    "wifi": "roamcast test --wifi runs them",
    "expensive": "roamcast test --all runs them too",
    "extended": "roamcast test --ci runs them too",
}
SLOW_TIMEOUT = 3600  # s
DESELECTED = pytest.StashKey[Counter]()  # tests, by marker
PARAMETER_SETS = pytest.StashKey[Counter]()  # collected so far, by test function


def pytest_addoption(pluginmanager: pytest.PytestPluginManager) -> None:
    pluginmanager.import_plugin("tests.support.seeds")


def pytest_configure(config: pytest.Config) -> None:
    config.pluginmanager.import_plugin("tests.support.real_time")
    config.stash[DESELECTED] = Counter()
    config.stash[PARAMETER_SETS] = Counter()
    # Subprocesses must import this checkout, also under plain `pytest`, and must not compile it again and again.
    paths = [config.rootpath / "src", config.rootpath, os.environ.get("PYTHONPATH")]
    os.environ["PYTHONPATH"] = os.pathsep.join(str(path) for path in paths if path)
    os.environ.pop("PYTHONDONTWRITEBYTECODE", None)
    # A shell's background job ignores SIGINT, and subprocesses would inherit that.
    if signal.getsignal(signal.SIGINT) is signal.SIG_IGN:
        signal.signal(signal.SIGINT, signal.default_int_handler)
    # Likewise for SIGHUP under nohup. Unlike SIG_IGN, a handler is not inherited by programs.
    if signal.getsignal(signal.SIGHUP) is signal.SIG_IGN:
        signal.signal(signal.SIGHUP, lambda *_: None)


def pytest_itemcollected(item: pytest.Item) -> None:
    """Apply the markers `extended_after` and `expensive_after`, and the time limit of the slow tiers."""
    collected = item.config.stash[PARAMETER_SETS]
    function = item.nodeid.partition("[")[0]
    collected[function] += 1
    for tier in ("extended", "expensive"):
        if (marker := item.get_closest_marker(f"{tier}_after")) and collected[function] > marker.args[0]:
            item.add_marker(tier)
    is_slow = item.get_closest_marker("expensive") or item.get_closest_marker("wifi")
    if is_slow and not item.get_closest_marker("timeout"):
        item.add_marker(pytest.mark.timeout(SLOW_TIMEOUT))


@pytest.hookimpl(wrapper=True, tryfirst=True)
def pytest_collection_modifyitems(items: list[pytest.Item]) -> Iterator[None]:
    """Put the longest tests first, so that none runs alone at the end.

    The default tier's few tests on Spark precede even those, so that only one process starts a JVM for them.
    """
    yield
    items.sort(key=lambda item: item.get_closest_marker("timeout") is not None, reverse=True)
    items.sort(key=_is_default_spark_test, reverse=True)


def _is_default_spark_test(item: pytest.Item) -> bool:
    return "spark" in item.fixturenames and not any(item.get_closest_marker(tier) for tier in TIER_HINTS)


def pytest_runtest_setup(item: pytest.Item) -> None:
    """Tests that start programs outside Python name them in the marker `needs`; absent ones skip the test."""
    for marker in item.iter_markers("needs"):
        for program in marker.args:
            if shutil.which(program) is None:
                pytest.skip(f"{program} is not installed")


@pytest.hookimpl(wrapper=True)
def pytest_collection() -> Iterator[None]:
    """Keep the garbage collector from scanning thousands of modules and test items again and again."""
    gc.disable()
    try:
        return (yield)
    finally:
        gc.collect()
        gc.freeze()
        gc.enable()


def pytest_deselected(items: Sequence[pytest.Item]) -> None:
    for item in items:
        for name in TIER_HINTS:
            if item.get_closest_marker(name):
                item.config.stash[DESELECTED][name] += 1
                break


def pytest_sessionfinish(session: pytest.Session) -> None:
    if hasattr(session.config, "workeroutput"):  # this is one of several processes, each of which has seen all tests
        session.config.workeroutput["deselected"] = dict(session.config.stash[DESELECTED])


@pytest.hookimpl(optionalhook=True)
def pytest_testnodedown(node) -> None:
    if counts := getattr(node, "workeroutput", {}).get("deselected"):
        node.config.stash[DESELECTED] |= Counter(counts)


@pytest.hookimpl(wrapper=True, tryfirst=True)
def pytest_terminal_summary(terminalreporter: pytest.TerminalReporter, config: pytest.Config) -> Iterator[None]:
    """Print one last line with the tests that did not run, by reason."""
    yield
    why = Counter(_reason(report) for report in terminalreporter.stats.get("skipped", []))
    why.update({f"{name}: {TIER_HINTS[name]}": count for name, count in config.stash[DESELECTED].items()})
    if why:
        counts = "; ".join(f"{count} ({reason})" for reason, count in why.most_common())
        terminalreporter.write_line(f"not run here: {why.total()} tests: {counts}")


def _reason(report: pytest.TestReport | pytest.CollectReport) -> str:
    """Return the reason for a skip."""
    text = report.longrepr[2] if isinstance(report.longrepr, tuple) else str(report.longrepr)
    return " ".join(text.removeprefix("Skipped: ").split())


@pytest.fixture(scope="session")
def spark():
    """The embedded Spark of this process, which takes longer to start than most tests run."""
    from roamcast.analysis.spark.session import get_session

    return get_session()


@pytest.fixture
def no_bytecode(monkeypatch):
    """For children under a file size limit. Python would cache truncated bytecode, which breaks every later import."""
    from tests.support.command import ENVIRONMENT

    monkeypatch.setenv("PYTHONDONTWRITEBYTECODE", "1")
    monkeypatch.setitem(ENVIRONMENT, "PYTHONDONTWRITEBYTECODE", "1")


@pytest.fixture
def quick_disk(monkeypatch):
    """For a field node's records in this process. They note a slow sync, and other tests can keep the disk busy."""
    monkeypatch.setattr("roamcast.node.host.recording.logs.time", SimpleNamespace(monotonic=lambda: 0.0))
