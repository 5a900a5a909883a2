"""Control and invisible characters in frames, records, scenarios and file names are escaped before printing."""

import json
import sys

import pytest
from scapy.all import wrpcap

from roamcast import topologies
from roamcast.analysis.definitions.registry import METRICS
from roamcast.analysis.report.text import Summary
from roamcast.cli.console import escape, raw, safe_stdout
from roamcast.diagnostics import Diagnostic
from roamcast.node import wire
from roamcast.node.types import Peer
from tests.node.support.host.field_hosts import PATIENCE, own_port, serves, until
from tests.support.command import ROOT, here, roamcast, start
from tests.support.inputs.frames import frame

PARK = (ROOT / "topologies" / "park-12.toml").read_text()
# ESC, C1 controls, bidirectional overrides, zero-width characters, line separators and tags
EVIL = "\x1b[2J\x9b31m\u202e\u2066\u200b\u2028\x07\x00\r\t\x7f\U000e0041"
SHOWN = r"\u001b[2J\u009b31m\u202e\u2066\u200b\u2028\u0007\u0000\r\t\u007f\udb40\udc41"
TOML = '"' + "".join(f"\\U{ord(c):08x}" for c in EVIL) + '"'  # the same as a TOML string


def harmless(text: str) -> bool:
    return all(c.isprintable() or c == "\n" for c in text)


@pytest.mark.expensive
def test_unprintable_characters_are_escaped_as_in_json():
    assert escape(EVIL) == SHOWN
    assert json.loads(f'"{SHOWN}"') == EVIL
    assert escape("plain, gr\u00fcn, \u65e5\u672c\nnext line") == "plain, gr\u00fcn, \u65e5\u672c\nnext line"
    assert escape("\ud800") == r"\ud800"  # a lone surrogate, which cannot be encoded
    assert harmless(escape("".join(map(chr, range(sys.maxunicode + 1)))))


def test_a_stream_escapes_everything_but_raw_output(capsys):
    with safe_stdout():
        print(EVIL, 5, sep="|", flush=True)
        sys.stdout.writelines([EVIL, "\n"])
        raw(sys.stdout).write("\x1b[J")
    assert capsys.readouterr().out == f"{SHOWN}|5\n{SHOWN}\n\x1b[J"


def test_scenario_errors_and_warnings_are_escaped(tmp_path):
    for text in (
        PARK.replace("range = 150", f"{TOML} = 150"),
        PARK.replace("range = 150", f"range = {TOML}"),
        PARK + f'[[faults]]\nat = 1\nhost = {TOML}\naction = "stop"\n',
        PARK + f"\n[[workload.subscribe]]\nfilter = {TOML}\n",
    ):
        (tmp_path / "evil.toml").write_text(text, encoding="utf-8")
        result = here("check", "evil.toml", cwd=tmp_path)
        assert result.returncode == 2
        assert harmless(result.stdout + result.stderr)
        assert result.stderr.count("\n") == 1
        assert r"\u001b" in result.stderr


@pytest.mark.parametrize("command", ["run", "check", "analyse", "compare", "journal", "capture dissect", "exec"])
def test_file_names_are_escaped(tmp_path, command):
    name = EVIL.replace("\x00", "") + ".toml"
    for more in [["x"]] if command == "exec" else [[], ["--measure"]] if command == "run" else [[]]:
        result = here(*command.split(), name, *more, cwd=tmp_path)
        assert result.returncode == 2
        assert harmless(result.stdout + result.stderr)
        assert r"\u001b[2J" in result.stderr


def test_scenario_commands_are_escaped(tmp_path):
    text = PARK.replace("[hosts]", f'[hosts]\ncommand = ["echo", {TOML}]')
    (tmp_path / "evil.toml").write_text(text.replace("[run]", '[run]\nworld = "netns"'), encoding="utf-8")
    for command in ("check", "run"):
        result = here(command, "evil.toml", cwd=tmp_path)
        assert harmless(result.stdout + result.stderr)
        assert r"\u001b[2J" in result.stdout + result.stderr


def test_capture_contents_are_escaped(tmp_path):
    event = wire.Event(1, 1, 1, 0.0, 0, {EVIL: EVIL}, b"")
    wrpcap(
        str(tmp_path / "air.pcap"), [frame(wire.encode(Peer(1, 1), 1, [wire.Data((), event)])), frame(EVIL.encode())]
    )
    result = here("capture", "dissect", "air.pcap", cwd=tmp_path)
    assert result.returncode == 0
    assert harmless(result.stdout)
    assert result.stdout.count("\n") == 2


@pytest.mark.expensive
def test_published_events_are_escaped(tmp_path):
    """Runs `pub` and `sub` at a local node without neighbors."""
    node = start(
        "node",
        "--id",
        1,
        "--bind",
        "127.0.0.1",
        "--broadcast",
        "127.255.255.255",
        "--port",
        own_port(),
        "--control",
        "n.sock",
        "--state",
        "state.json",
        cwd=tmp_path,
    )
    try:
        until(lambda: serves(tmp_path / "n.sock"), "the node does not answer")
        sub = start("sub", "--no-reconnect", "--control", "n.sock", "*", cwd=tmp_path)
        assert sub.stderr.readline() == "subscribed: *\n"
        evil = EVIL.replace("\x00", "")
        assert roamcast("pub", "--control", "n.sock", f"{evil}={evil}", cwd=tmp_path).returncode == 0
        line = sub.stdout.readline()
        assert harmless(line)
        assert json.loads(line)["attributes"] == {evil: evil}
        result = roamcast("pub", "--control", "n.sock", evil, cwd=tmp_path)
        assert result.returncode == 2
        assert harmless(result.stderr)
    finally:
        node.terminate()
        node.communicate(timeout=PATIENCE)
    _, said = sub.communicate(timeout=PATIENCE)
    assert harmless(said)


def test_names_edited_after_a_run_are_escaped_in_its_table():
    """Names are validated only when a run starts, so a newline added later must not break a line."""
    correct = dict.fromkeys(("twice", "unpublished", "unsubscribed"), 0.0)
    table = Summary(
        f"{EVIL}\n",
        [dict.fromkeys([metric.key for metric in METRICS], 0.0) | correct],
        [Diagnostic("missing-records", "", f"{EVIL}\nVerdict      fine")],
    ).table()
    assert harmless(table)
    assert sum(line.startswith("Verdict ") for line in table.split("\n")) == 1


def test_a_problem_is_one_line():
    assert topologies.ScenarioError([f"{EVIL}\nb"]).problems == [f"{SHOWN}\\nb"]
