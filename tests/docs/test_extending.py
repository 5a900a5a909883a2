"""The examples in docs/development/extending.md and docs/how-to/simulate/plugins.md work."""

import hashlib
import json
import math
import os
import subprocess
import sys
from pathlib import Path

import pytest

from tests.analysis.support import simulated
from tests.node.support.host.field_hosts import own_port
from tests.support import command, pages
from tests.support.checkout import ROOT, copy_checkout
from tests.support.netns import needs_netns

pytestmark = pytest.mark.expensive
ADDED = ("tests/mobility/test_places.py", "tests/analysis/test_latency_p90.py")


def test_the_examples_work_in_a_copy_of_the_checkout(tmp_path):
    copy_checkout(tmp_path, "tests", "benchmarks", "docs")
    blocks = [block for block in pages.all_blocks("development/extending.md") if block[1]]
    assert set(ADDED) < {name for _, name, _ in blocks}
    for language, name, text in blocks:
        _apply(tmp_path / name, language, text)
    formats = tmp_path / "mobility" / "io" / "registry.py"
    source = formats.read_text(encoding="utf-8").replace(" bonnmotion,", " places, bonnmotion,")
    assert "ns2.FORMAT," in source
    formats.write_text(source.replace("ns2.FORMAT,", "ns2.FORMAT, places.FORMAT,"), encoding="utf-8")
    # import the copy, even if the environment points at the checkout
    own = {
        **{key: value for key, value in os.environ.items() if key != "PYTHONSAFEPATH"},
        "PYTHONPATH": str(tmp_path / "src"),
    }
    written = subprocess.run(
        [sys.executable, "-m", "roamcast.node.schema.generate"], cwd=tmp_path, env=own, capture_output=True, text=True
    )
    names = ["config_types.pyi", "messages.py"]
    assert sorted(Path(name).name for name in written.stdout.split()) == names, written.stderr
    done = subprocess.run(
        [
            sys.executable,
            "-m",
            "pytest",
            "-n",
            "0",
            "-p",
            "no:randomly",
            "-rA",
            *ADDED,
        ],
        cwd=tmp_path,
        env=own,
        capture_output=True,
        text=True,
    )
    assert done.returncode == 0, done.stdout + done.stderr
    assert done.stdout.count("\nPASSED ") == len(ADDED), done.stdout + done.stderr
    run = [sys.executable, "-m", "roamcast.cli", "run", "topologies/chain-5.toml", "--no-analysis", "--out", "run"]
    done = subprocess.run(
        [*run, "--set", "node.strategy=nearby"], cwd=tmp_path, env=own, capture_output=True, text=True
    )
    assert done.returncode == 0, done.stderr
    kinds = {json.loads(line)["kind"] for text in records(tmp_path / "run").values() for line in text.splitlines()}
    assert "forwarded" in kinds
    assert "delivered" not in kinds  # the subscribers are four hops away


def test_a_new_field_and_its_metric_take_three_files_and_keep_earlier_runs_readable(tmp_path):
    copy_checkout(tmp_path)
    simulated.link_break(tmp_path / "earlier")
    blocks = pages.all_blocks("development/extending.md")
    blocks = [block for block in blocks if "old_depth" in block[2]]
    assert len(blocks) == 3
    for language, name, text in blocks:
        _apply(tmp_path / name, language, text)

    def python(code: str) -> dict:
        environment = os.environ | {"PYTHONPATH": str(tmp_path / "src")}
        done = subprocess.run([sys.executable, "-c", code], cwd=tmp_path, env=environment, capture_output=True)
        assert done.returncode == 0, done.stderr.decode()
        return json.loads(done.stdout)

    found = python(REPEAT_AND_ANALYSE + ANALYSE_EARLIER)
    lines = [json.loads(line) for text in records(tmp_path / "later").values() for line in text.splitlines()]
    [repair] = [line for line in lines if line["kind"] == "repair_ended" and line["cause"] == "repair"]
    assert found["later"] == found["measured"] == repair["old_depth"] > 0
    assert found["comment"] == "hops from the root before the loss"
    assert (found["repairs"], math.isnan(found["earlier"]), found["warnings"]) == (1, True, [])

    schema = tmp_path / "node" / "schema" / "records.toml"
    schema.write_text(
        schema.read_text(encoding="utf-8").replace('old_depth = "int?"', 'old_depth = "int"'), encoding="utf-8"
    )
    [warning] = python("found = {}" + ANALYSE_EARLIER)["warnings"]
    assert "repair_ended.old_depth is missing" in warning


REPEAT_AND_ANALYSE = """
from pathlib import Path
from roamcast import topologies
from roamcast.analysis.io.comments import table_comments
from roamcast.analysis.pipeline.driver import analyse_run
from roamcast.emulation import runner
from roamcast.experiments.studies.backends import measure_scenario
scenario = topologies.load("earlier/run/scenario.toml")
found = {
    "later": analyse_run(runner.run(scenario, Path("later"))).numbers["repair_old_depth"],
    "measured": measure_scenario(scenario)["numbers"]["repair_old_depth"],
    "comment": table_comments("repair_ended", ["old_depth"])["old_depth"],
}
"""
ANALYSE_EARLIER = """
import json
from roamcast.analysis.pipeline.driver import analyse_run
result = analyse_run("earlier/run")
warnings = [one.message for one in result.diagnostics if one.code == "malformed-lines"]
earlier = {"earlier": result.numbers["repair_old_depth"], "repairs": result.numbers["repairs"], "warnings": warnings}
print(json.dumps(found | earlier))
"""


def _apply(path: Path, language: str, text: str) -> None:
    """Change a file as a block of the page says: by a diff, by a row of metrics, or by more text at its end."""
    if language == "diff":
        lines = text.splitlines(keepends=True)
        old = "".join(line[1:] for line in lines if not line.startswith("+"))
        new = "".join(line[1:] for line in lines if not line.startswith("-"))
        source = path.read_text(encoding="utf-8")
        assert source.count(old) == 1, old
        path.write_text(source.replace(old, new), encoding="utf-8")
    elif path.match("definitions/registry.py"):
        _insert_metric(path, text)
    else:
        with path.open("a", encoding="utf-8") as file:
            file.write(f"\n\n{text}" if path.stat().st_size else text)


def _insert_metric(path: Path, row: str) -> None:
    """Insert the row before the next percentile."""
    source = path.read_text(encoding="utf-8")
    assert source.count('    Metric("latency_p95"') == 1
    path.write_text(source.replace('    Metric("latency_p95"', row + '    Metric("latency_p95"'), encoding="utf-8")


# ---- plug-ins


@pytest.fixture
def folder(tmp_path):
    for name, text in pages.files("how-to/simulate/plugins.md"):
        if name in ("near.py", "hasty.py", "near.toml"):
            (tmp_path / name).write_text(text)
    return tmp_path


def roamcast(folder: Path, *arguments: object, parts: str = "near.py:hasty.py") -> subprocess.CompletedProcess:
    return subprocess.run(
        [sys.executable, "-P", "-m", "roamcast.cli", *map(str, arguments)],
        cwd=folder,
        capture_output=True,
        text=True,
        env=command.ENVIRONMENT | {"ROAMCAST_ROUTING_PLUGINS": parts},
    )


def refused(done: subprocess.CompletedProcess) -> str:
    """Assert exit code 2 and a one-line error, and return that line."""
    assert (done.returncode, done.stderr.count("\n")) == (2, 1), done.stdout + done.stderr
    return done.stderr


def records(run: Path) -> dict[str, str]:
    return {file.name: file.read_text() for file in (run / "nodes").iterdir()}


def test_a_run_archives_its_plugins_and_repeats_only_with_the_same_source(folder):
    done = roamcast(folder, "run", "near.toml", "--no-analysis", "--out", "one")
    assert done.returncode == 0, done.stderr
    run = folder / "one"
    plugins = {one["key"]: one for one in json.loads((run / "manifest.json").read_text())["parts"]}
    for key, name in (("node.strategy", "near"), ("node.reconcile", "hasty")):
        text = (folder / f"{name}.py").read_bytes()
        assert (run / "parts" / f"{name}.py").read_bytes() == text
        assert plugins[key] == {
            "key": key,
            "name": name,
            "from": f"{name}.py",
            "file": f"{name}.py",
            "sha256": hashlib.sha256(text).hexdigest(),
        }
    lines = [json.loads(line) for text in records(run).values() for line in text.splitlines()]
    routed = [line for line in lines if line["kind"] == "delivered" and not line["recovered"]]  # backfill has no limit
    assert max(line["hops"] for line in routed) == 3
    other = roamcast(folder, "run", "near.toml", "--set", "node.reconcile=timed", "--no-analysis", "--out", "other")
    assert other.returncode == 0
    assert records(folder / "other") != records(run)  # hasty has an effect
    # a changed plug-in is refused, and the archived copy works
    (folder / "near.py").write_text((folder / "near.py").read_text().replace("MAX_HOPS = 3", "MAX_HOPS = 1"))
    message = refused(roamcast(folder, "run", "one/scenario.toml", "--no-analysis", "--out", "two"))
    assert "parts.near: found the SHA-256" in message
    assert "near.py begins with" in message
    assert "the run's parts folder" in message
    assert "had the SHA-256" in refused(
        roamcast(folder, "journal", "one/journals/3.journal", "--check", "one/nodes/3.jsonl")
    )
    copies = "one/parts/near.py:one/parts/hasty.py"
    done = roamcast(folder, "run", "one/scenario.toml", "--no-analysis", "--out", "two", parts=copies)
    assert done.returncode == 0, done.stderr
    assert records(folder / "two") == records(run), done.stderr
    done = roamcast(folder, "journal", "one/journals/3.journal", "--check", "one/nodes/3.jsonl", parts=copies)
    assert done.returncode == 0, done.stdout + done.stderr
    assert "all the same" in done.stdout, done.stdout + done.stderr
    assert "is a plugin that is not loaded" in refused(roamcast(folder, "journal", "one/journals/3.journal", parts=""))
    done = roamcast(folder, "run", "one/scenario.toml", parts="")
    assert done.returncode == 2
    assert 'node.strategy: found "near"; expected "adaptive", "subscription"' in done.stderr
    assert "parts.near: found a plug-in that is not installed" in done.stderr


@pytest.mark.parametrize(
    ("change", "file", "expected"),
    [
        (None, "absent.py", "ROAMCAST_ROUTING_PLUGINS: absent.py: cannot be read: No such file"),
        (('"part": Near', '"part": Far'), "near.py", "near.py: cannot be loaded (NameError: name 'Far'"),
        (('"part": Near', '"part": "Near"'), "near.py", "near.py: [strategy.near] part: found 'Near'; give the class"),
        (("PARTS =", "MINE ="), "near.py", "near.py: found no PARTS in it"),
        (
            ('"announcements", "tables"', '"announcements", "chairs"'),
            "near.py",
            "[strategy.near] supplies: found 'chairs', which is unknown; known are links, ends",
        ),
        (
            ('"keys": ["backfill_window"]', '"keys": ["window"]'),
            "near.py",
            "[strategy.near] keys: found 'window', which is unknown",
        ),
        (('"doc": "as', '"dok": "as'), "near.py", "near.py: [strategy.near] dok: no such key; known are doc"),
        (
            ('{"strategy"', '{"tree"'),
            "near.py",
            'near.py: found \'tree\' in PARTS; a plugin can be a "strategy", "reconcile"',
        ),
        (('"near":', '"flood":'), "near.py", "near.py: flood: a node.strategy has that name already; give it another"),
        (
            ("def next_hops(self, event, in_link)", "def next_hops(self, event)"),
            "near.py",
            "near.py:8: Near.next_hops takes (event); expected next_hops(event, in_link)",
        ),
        (
            ("SubscriptionStrategy)", "TreeStrategy)"),
            "near.py",
            'near.py:8: Near supplies "tables", so it must derive from SubscriptionStrategy',
        ),
        (
            ("def abandoned", "def given_up"),
            "hasty.py",
            "hasty.py:6: Hasty does not define abandoned; expected abandoned(reconfiguration_id)",
        ),
        (("super().__init__()", "pass"), "hasty.py", "call super().__init__ in the constructor"),
        (("Hasty(Reconciler)", "Hasty"), "hasty.py", "Hasty must derive from roamcast.node.reconcile.Reconciler"),
        (("ctx.endpoint.config", "ctx.config"), "hasty.py", "the node cannot start (AttributeError:"),
        (
            ('"needs": ["links"]', '"needs": ["links", "covered"]'),
            "near.py",
            'node.strategy: found "near" with node.forwarding = "identity", which hides no pattern',
        ),
        (
            ('"needs": ["tables"]', '"needs": ["covered"]'),
            "hasty.py",
            'node.reconcile: found "hasty" with node.forwarding = "identity", which hides no pattern',
        ),
        (
            (
                "from roamcast.node.strategies.strategy",
                "from roamcast.node.broker.broker import Broker\nfrom roamcast.node.strategies.strategy",
            ),
            "near.py",
            "imports a module that itself loads the plugins",
        ),
    ],
)
def test_a_faulty_plugin_gives_a_one_line_error(folder, change, file, expected):
    if change is not None:
        text = (folder / file).read_text()
        assert text.count(change[0]) == 1
        head = "from roamcast.node.core.routing.tree_strategy import TreeStrategy\n" if "Strategy" in change[1] else ""
        (folder / file).write_text(head + text.replace(change[0], change[1]))
    assert expected in refused(roamcast(folder, "check", "near.toml", parts="near.py:hasty.py" if change else file))


@needs_netns
def test_plugins_run_in_namespaces(folder):
    done = roamcast(
        folder, "run", "near.toml", "--world", "netns", "--set", "run.duration=12", "--no-analysis", "--out", "netns"
    )
    assert done.returncode in (0, 3), done.stderr  # 3: a busy machine, which is irrelevant here
    lines = [json.loads(line) for text in records(folder / "netns").values() for line in text.splitlines()]
    routed = [line for line in lines if line["kind"] == "delivered" and not line["recovered"]]  # backfill has no limit
    assert 0 < max(line["hops"] for line in routed) <= 3
    assert (folder / "netns" / "parts" / "hasty.py").is_file()


def test_a_field_node_checks_and_loads_plugins(folder):
    (folder / "node.toml").write_text(
        f'id = 1\naddress = "127.0.0.1"\nbroadcast = "127.255.255.255"\nport = {own_port()}\n'
        'state = "state.json"\njournal = "1.journal"\n[node]\nstrategy = "near"\noverhearing = false\n'
    )
    message = refused(roamcast(folder, "node", "--config", "node.toml", parts=""))
    assert 'node.strategy: found "near"; expected "adaptive", "subscription"' in message
    assert "a plugin, whose file ROAMCAST_ROUTING_PLUGINS names" in message
    text = (folder / "near.py").read_text()
    (folder / "near.py").write_text(text.replace("(self, event, in_link)", "(self, event)"))
    assert "near.py:8: Near.next_hops takes (event)" in refused(roamcast(folder, "node", "--config", "node.toml"))
    assert not (folder / "1.journal").exists()
    (folder / "near.py").write_text(text)
    process = subprocess.Popen(
        [sys.executable, "-P", "-m", "roamcast.cli", "node", "--config", "node.toml"],
        cwd=folder,
        text=True,
        stderr=subprocess.PIPE,
        env=command.ENVIRONMENT | {"ROAMCAST_ROUTING_PLUGINS": "near.py"},
    )
    assert "node 1, epoch " in process.stderr.readline()
    process.terminate()
    assert process.wait(30) == 0, process.stderr.read()
    header = json.loads((folder / "1.journal").read_text().splitlines()[0])
    digest = hashlib.sha256(text.encode()).hexdigest()
    assert header["parts"] == {"strategy": {"name": "near", "sha256": digest, "code": digest}}
    done = roamcast(folder, "journal", "1.journal")
    assert done.returncode == 0
    assert "node_started" in done.stdout


SWEEP_KEY = """
import pathlib
from roamcast import topologies
from roamcast.emulation import runner
from roamcast.experiments.studies import study
from roamcast.node.schema import plugins
scenario = topologies.load("near.toml", {"run.duration": 2, "run.deadline": 1, "run.grace": 0, "hosts.count": 2})
for number in "12":
    pathlib.Path("helper.py").write_text(f"A = {number}")
    plugins._imported.cache_clear()
    print(study.plugin_digest(study._tables(scenario)))
    runner.run(scenario, pathlib.Path(number))
"""


def test_sweeps_and_manifests_see_a_change_in_a_module_that_a_strategy_imports(folder):
    """Runs in a subprocess, because a process discovers the node's components only once."""
    (folder / "helper.py").touch()
    (folder / "near.py").write_text((folder / "near.py").read_text() + "import helper\n")
    env = command.ENVIRONMENT | {
        "ROAMCAST_ROUTING_PLUGINS": "near.py:hasty.py",
        "PYTHONPATH": f"{ROOT}/src:{ROOT}:{folder}",
    }
    done = subprocess.run([sys.executable, "-c", SWEEP_KEY], cwd=folder, env=env, capture_output=True, text=True)
    assert len(set(done.stdout.split())) == 2, done.stderr
    manifests = [json.loads((folder / number / "manifest.json").read_text()) for number in "12"]
    first, second = ({one["name"]: one for one in manifest["parts"]} for manifest in manifests)
    assert first["near"]["code"] != second["near"]["code"]
    assert first["hasty"] == second["hasty"]


REPLAYS = """
import pathlib
from roamcast.node.host.recording import journal, journal_replay
from roamcast.node.schema import plugins
from tests.node.support.radio_world import RadioWorld
file = journal.open_journal("0.journal")
RadioWorld(1, strategy="near", make=lambda *given: journal.JournaledBroker(file, *given)).stop(0)
list(journal_replay.replay("0.journal", print))
print("same")
pathlib.Path("helper.py").write_text("MAX_HOPS = 1")
plugins._imported.cache_clear()
list(journal_replay.replay("0.journal", print))
"""


def test_a_replay_warns_that_a_module_of_a_plugin_has_changed(folder):
    (folder / "helper.py").write_text("MAX_HOPS = 3\n")
    part = (folder / "near.py").read_text().replace("MAX_HOPS = 3", "from helper import MAX_HOPS")
    (folder / "near.py").write_text(part)
    env = command.ENVIRONMENT | {
        "ROAMCAST_ROUTING_PLUGINS": "near.py:hasty.py",
        "PYTHONPATH": f"{ROOT}/src:{ROOT}:{folder}",
    }
    done = subprocess.run([sys.executable, "-B", "-c", REPLAYS], cwd=folder, env=env, capture_output=True, text=True)
    assert done.stdout.count("strategy 'near' had different modules") == 1, done.stderr
    assert done.stdout.startswith("same\n"), done.stderr
