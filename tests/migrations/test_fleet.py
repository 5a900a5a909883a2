"""The runs and commands of a fleet stay usable in each format, and those of a later one are refused."""

import json

import pytest

from roamcast.extensions.deployment.fleet import bundle, config, download, operations
from roamcast.extensions.deployment.fleet.management.store import CommandStore
from roamcast.extensions.deployment.fleet.session import Session
from roamcast.migrations.fleet import FORMAT
from roamcast.migrations.formats import NewerFormatError
from roamcast.node.core.link.auth import signing
from tests.migrations.writers.fleet import COMMAND_FOLDER, EVENTS, RUN
from tests.support.stored import archives, name_of, unpack

WITH_COMMANDS = archives("fleet")[1:]


def load(archive, folder):
    return config.load(unpack(archive, folder) / "fleet.toml")


def collect(fleet):
    return download.merge(Session(fleet), RUN, fleet.path.with_name("run"), [], None, None)


@pytest.mark.parametrize("archive", archives("fleet"), ids=name_of)
def test_a_run_is_collected_whole_with_its_own_scenario_and_start(archive, tmp_path):
    result = collect(load(archive, tmp_path))
    records = [json.loads(line) for path in result.path.rglob("0.jsonl") for line in path.read_text().splitlines()]
    is_in_scenario = [record["t"] > 0 for record in records if record["kind"] == "delivered"]
    assert is_in_scenario == [False] + [True] * EVENTS
    assert result.skipped_lines == 0
    assert [note for note in result.notes if "does not load" in note] == []


@pytest.mark.parametrize("archive", WITH_COMMANDS, ids=name_of)
def test_the_started_run_and_the_last_command_are_remembered(archive, tmp_path):
    fleet = load(archive, tmp_path)
    public_key = signing.public_key(bundle.command_key(fleet))
    commands = CommandStore(tmp_path / COMMAND_FOLDER, tmp_path / "device/etc/roamcast/sequence", public_key)
    assert not bundle.prepare_keys(fleet, create=True)
    assert commands.current().command.run == operations._load_run(fleet)
    assert commands.current().command.run.id == RUN


@pytest.mark.parametrize(
    ("name", "use"),
    [
        (f"{RUN}/0/run.json", collect),
        ("started.json", lambda fleet: operations.start(Session(fleet))),
        ("started.json", lambda fleet: operations.stop(Session(fleet))),
    ],
)
def test_a_later_format_is_refused_and_left_untouched(name, use, tmp_path, monkeypatch):
    monkeypatch.setenv("PATH", "")  # no ssh, in case the refusal fails
    fleet = load(archives("fleet")[-1], tmp_path)
    path = download.records_folder(fleet) / name
    path.write_text(text := json.dumps({"format": FORMAT.version + 1}))
    with pytest.raises(NewerFormatError, match=f"found version {FORMAT.version + 1} .* version {FORMAT.version};"):
        use(fleet)
    assert path.read_text() == text
    assert not (tmp_path / "run").exists()
