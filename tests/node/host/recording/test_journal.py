"""The input journal: replaying a node's journal reproduces its records exactly."""

import argparse
import json
from functools import partial

import pytest

from roamcast.cli.commands import journal as command
from roamcast.cli.errors import UserError
from roamcast.node.broker.broker import Broker
from roamcast.node.core.link.auth.keys import Key, Keyring
from roamcast.node.core.routing.local_clients import RequestError
from roamcast.node.filters import FilterError
from roamcast.node.filters.location.geometry import Position
from roamcast.node.host.recording.journal import JournaledBroker, code_digest, open_journal
from roamcast.node.host.recording.journal_replay import JournalError, replay
from roamcast.node.layers.faults import Injection
from roamcast.node.wire.options import EventOptions
from tests.node.support.radio_world import RadioWorld


@pytest.fixture(scope="module")
def run(tmp_path_factory):
    """Journal a run of five nodes with clients, loss, repairs, a crash and a restart."""
    folder = tmp_path_factory.mktemp("journals")
    files = {}

    def make(node, *arguments):
        if node in files:
            files[node].close()
        files[node] = open_journal(folder / f"{node}.journal")
        return JournaledBroker(files[node], node, *arguments)

    world = RadioWorld(5, seed=12, loss=0.1, make=make, shift=0.0)  # records use the global time
    world.link(0, 1, 2, 3, 4, 0)
    for node, broker in world.brokers.items():
        broker.attach("c", lambda event: None)
        broker.subscribe("c", f'kind = "{"ab"[node % 2]}"')
    for step in range(20):
        world.run(1.0)
        for node, broker in world.brokers.items():
            if node < 2 or step < 10:
                broker.publish("c", {"kind": "ab"[step % 2], "raw": b"\x00\xff", "value": 0.1 * step}, b"payload")
        if step == 10:
            world.unlink(0, 1)
            world.crash(3)
        if step == 13:
            world.boot(3)
    broker = world.brokers[0]
    for refused, error in (
        (partial(broker.subscribe, "c", "kind ="), FilterError),
        (partial(broker.publish, "nobody", {}), RequestError),
        (partial(broker.publish, "c", {"x": float("inf")}), FilterError),
    ):
        with pytest.raises(error):
            refused()
    broker.unsubscribe("c", 'kind = "a"')
    broker.detach("c")
    for node in range(5):
        world.stop(node)
        files[node].close()
    return world, folder


def originals(world, node):
    return json.loads(json.dumps([record for record in world.records if record["node"] == node]))


@pytest.mark.parametrize("node", range(5))
def test_a_replay_reproduces_the_records(run, node):
    world, folder = run
    replayed = json.loads(json.dumps(list(replay(folder / f"{node}.journal"))))
    assert replayed == originals(world, node)
    kinds = {record["kind"] for record in replayed}
    assert {"node_started", "delivered", "link_gained", "traffic", "node_stopped"} <= kinds


def test_both_incarnations_are_journaled(run):
    started = [record["epoch"] for record in replay(run[1] / "3.journal") if record["kind"] == "node_started"]
    assert started == [1, 2]


def test_an_overlong_line_is_refused():
    with pytest.raises(JournalError, match="/dev/zero:1: not a line"):
        list(replay("/dev/zero"))


def test_a_partial_last_line_is_skipped_and_truncated_on_restart(run, tmp_path):
    world, folder = run
    data = (folder / "1.journal").read_bytes()
    torn = tmp_path / "torn"
    whole = data.rfind(b"\n", 0, len(data) - 1) + 1
    torn.write_bytes(data[: len(data) - 5])
    replayed = json.loads(json.dumps(list(replay(torn))))
    assert replayed == originals(world, 1)[: len(replayed)]
    assert len(replayed) > 100
    with open_journal(torn) as file:
        file.write("{}\n")
    assert torn.read_bytes() == data[:whole] + b"{}\n"


@pytest.mark.parametrize(
    "damage, found",
    [
        (lambda lines: lines[10][:20] + b"\n", "11: not a line"),
        (lambda lines: b"[1]\n", "11: not a line"),
        (lambda lines: b'{"t":1.0,"n":9,"in":"datagram","data":"%%%"}\n', "11: damaged line"),
        # Trailing bits after the last byte.
        (lambda lines: b'{"t":1.0,"n":9,"in":"datagram","data":"YR=="}\n', "11: damaged line"),
        (lambda lines: b'{"t":1.0,"n":9,"in":"datagram"}\n', "11: damaged line"),
        (lambda lines: b'{"t":1.0,"n":9,"in":"meteor"}\n', "11: unknown input 'meteor'"),
        (lambda lines: b'{"t":1.0,"n":9,"in":"timer","number":99999}\n', "11: timer 99999 fired"),
        (lambda lines: b"[" * 100_000 + b"\n", "11: not a line"),
        (lambda lines: b'{"t":null,"n":9,"in":"flush"}\n', "11: damaged line"),
        (lambda lines: b'{"t":-1.0,"n":9,"in":"flush"}\n', "11: found t = .*out of order"),
        (
            lambda lines: lines[0].replace(b'"hello_up":3', b'"hello_up":[]'),
            "11: hello_up of the config is .., and a node takes a whole number",
        ),
        (lambda lines: b'{"journal":2}\n', "11: journal format 2, this version reads 1"),
        (lambda lines: lines[0].replace(b'"hello_up"', b'"hello_down"'), "11: written by version .* 'hello_down'"),
    ],
)
def test_other_corruption_is_reported_with_file_and_line(run, tmp_path, damage, found):
    lines = (run[1] / "1.journal").read_bytes().splitlines(keepends=True)
    path = tmp_path / "damaged"
    path.write_bytes(b"".join([*lines[:10], damage(lines), *lines[10:]]))
    with pytest.raises(JournalError, match=found) as error:
        list(replay(path))
    assert str(path) in str(error.value)
    assert "\n" not in str(error.value)


def test_a_different_code_version_gets_a_warning(run, tmp_path):
    first, *lines = (run[1] / "1.journal").read_text().splitlines(keepends=True)
    header = json.loads(first) | {"code": "0" * 16}
    path = tmp_path / "other"
    reported = []
    path.write_text("".join([json.dumps(header) + "\n", *lines]))
    list(replay(path, reported.append))
    assert len(reported) == 1
    assert "written by other code" in reported[0]


@pytest.mark.parametrize(
    ("file", "counts"),
    [("a.py", True), ("trees/b.py", True), ("schema/c.toml", True), ("__pycache__/a.pyc", False), (".#a.py", False)],
)
def test_the_code_digest_depends_on_content_and_not_on_location(tmp_path, file, counts):
    for name in ("one/a.py", "two/a.py", f"two/{file}"):
        (tmp_path / name).parent.mkdir(exist_ok=True)
        with (tmp_path / name).open("a") as source:
            source.write("x")
    assert (code_digest(tmp_path / "one") != code_digest(tmp_path / "two")) == counts


def test_inputs_before_a_header_count_as_corruption(tmp_path):
    path = tmp_path / "headless"
    path.write_text('{"t":1.0,"in":"start"}\n')
    with pytest.raises(JournalError, match=":1: an input before"):
        list(replay(path))


def test_errors_of_the_node_propagate(run, monkeypatch):
    def broken(self, datagram, signal, source):
        raise KeyError("the fault met in the field")

    monkeypatch.setattr("roamcast.node.broker.broker.Broker.datagram_received", broken)
    with pytest.raises(KeyError, match="the fault"):
        list(replay(run[1] / "1.journal"))


# ---- roamcast journal ---------------------------------------------------------------------------------
def roamcast(*words):
    parser = argparse.ArgumentParser()
    command.add_arguments(parser)
    return command.run(parser.parse_args([str(word) for word in words]))


@pytest.fixture
def records(run, tmp_path):
    path = tmp_path / "1.jsonl"
    path.write_text("".join(json.dumps(record) + "\n" for record in originals(run[0], 1)))
    return path


def test_the_command_prints_the_records(run, capsys):
    assert roamcast(run[1] / "1.journal", "--until", 8.5) == 0
    printed = [json.loads(line) for line in capsys.readouterr().out.splitlines()]
    assert printed == [record for record in originals(run[0], 1) if record["t"] <= 8.5]


def test_the_command_checks_against_the_originals(run, records, capsys):
    assert roamcast(run[1] / "1.journal", "--check", records) == 0
    assert "all the same" in capsys.readouterr().out
    with records.open("a") as file:
        file.write('{"t": 20.0, "node"')  # a partial line
    assert roamcast(run[1] / "1.journal", "--check", records) == 0


def test_the_first_difference_is_reported(run, records, capsys):
    lines = records.read_text().splitlines()
    lines[7] = lines[7].replace('"node": 1', '"node": 2')
    records.write_text("\n".join(lines) + "\n")
    assert roamcast(run[1] / "1.journal", "--check", records) == 1
    out = capsys.readouterr().out
    assert f"{records}:8: the first difference" in out
    assert '"node": 2' in out
    assert '"node": 1' in out
    assert roamcast(run[1] / "1.journal", "--check", records, "--until", 0.0) in (0, 1)


def test_a_difference_is_reported_with_its_line_and_any_gaps_in_the_log(run, records, capsys):
    lines = records.read_text().splitlines()
    host_records = [
        json.dumps({"t": 0.0, "node": 1, "kind": kind, "records": 1}) for kind in ("records_lost", "records_thinned")
    ]
    records.write_text("\n".join([host_records[0], *lines, host_records[1]]) + "\n")
    assert roamcast(run[1] / "1.journal", "--check", records) == 0
    records.write_text("\n".join([host_records[0], *lines[:7], *lines[8:], host_records[1]]) + "\n")
    assert roamcast(run[1] / "1.journal", "--check", records) == 1
    out = capsys.readouterr().out
    assert f"{records}:9: the first difference" in out
    assert "lacks records (records_lost, records_thinned)" in out


@pytest.mark.parametrize("back", [False, True])
def test_truncated_records_suggest_a_killed_node(run, records, capsys, back):
    lines = records.read_text().splitlines(keepends=True)
    records.write_text("".join(lines[:7] + lines[:1] * back))
    assert roamcast(run[1] / "1.journal", "--check", records) == 1
    assert "a node that is killed loses its last records" in capsys.readouterr().out
    records.write_text("".join(lines[:7] + lines[8:]))
    assert roamcast(run[1] / "1.journal", "--check", records) == 1
    assert "killed" not in capsys.readouterr().out


def test_a_partial_journal_gets_a_warning(run, tmp_path, capsys):
    lines = (run[1] / "1.journal").read_text().splitlines(keepends=True)
    for name in ("1.journal", "1.journal.1"):
        (tmp_path / name).write_text("".join(lines[:50]))
    assert roamcast(tmp_path / "1.journal") == 0
    said = capsys.readouterr().err
    assert "1.journal:50: ends while the node runs" in said
    assert "earlier incarnations are in separate files" in said


def test_a_different_key_with_the_same_number_is_refused(tmp_path):
    own, other = (Keyring((Key(0, bytes([byte]) * 32),), 0) for byte in (1, 2))
    with open_journal(tmp_path / "keyed") as file:
        RadioWorld(1, seed=3, make=lambda *arguments: JournaledBroker(file, *arguments, keys=own)).run(1.0)
    assert list(replay(tmp_path / "keyed", keys=own))
    with pytest.raises(JournalError, match="the node had another group key 0"):
        list(replay(tmp_path / "keyed", keys=other))


def test_a_damaged_datagram_of_a_keyed_node_is_not_replayed_as_a_forgery(tmp_path):
    keys = Keyring((Key(0, bytes(32)),), 0)
    path = tmp_path / "keyed"
    with open_journal(path) as file:

        def make(node, *arguments):
            return Broker(node, *arguments, keys=keys) if node else JournaledBroker(file, node, *arguments, keys=keys)

        world = RadioWorld(2, seed=3, make=make)
        world.link(0, 1)
        world.run(3.0)
    assert list(replay(path, keys=keys))
    before, mark, data = path.read_text().rpartition('"data":"')
    path.write_text(before + mark + data[:12] + ("B" if data[12] == "A" else "A") + data[13:])
    with pytest.raises(JournalError, match="the datagram's MAC is wrong"):
        list(replay(path, keys=keys))


def test_missing_records_are_a_difference(run, records, capsys):
    lines = records.read_text().splitlines()
    records.write_text("\n".join(lines[:-1]) + "\n")
    assert roamcast(run[1] / "1.journal", "--check", records) == 1
    assert "recorded: nothing" in capsys.readouterr().out


def test_unusable_files(run, tmp_path):
    bad = tmp_path / "bad.jsonl"
    bad.write_text("x\n")
    journal = run[1] / "1.journal"
    for words, found in (
        ((tmp_path / "none.journal",), "none.journal: No such file or directory"),
        ((journal, "--check", tmp_path / "none.jsonl"), "none.jsonl: No such file"),
        ((journal, "--check", bad), "bad.jsonl:1: not a record"),
        ((bad,), "bad.jsonl:1: not a line of a journal"),
    ):
        with pytest.raises(UserError, match=found):
            roamcast(*words)


@pytest.mark.parametrize("content", [b"", b'{"journal": 1, "node"', b"torn"])
def test_a_file_without_a_complete_line_is_not_a_journal(tmp_path, capsys, content):
    (tmp_path / "1.journal").write_bytes(content)
    for more in ((), ("--check", tmp_path / "1.journal")):
        with pytest.raises(UserError, match="1.journal: contains no complete line; a journal holds"):
            roamcast(tmp_path / "1.journal", *more)
    assert capsys.readouterr().out == ""


def test_the_error_explains_journals(tmp_path, records):
    for path, found in ((tmp_path / "1.journal", "No such file or directory"), (records, "not a journal")):
        sentence = f"{path.name}(:1)?: {found}; a journal holds .*roamcast run --journal"
        with pytest.raises(UserError, match=sentence) as error:
            roamcast(path)
        assert "\n" not in str(error.value)


def test_a_missing_line_gets_a_warning(run, tmp_path):
    lines = (run[1] / "1.journal").read_text().splitlines(keepends=True)
    gone = max(k for k, line in enumerate(lines[:-1]) if json.loads(line).get("in") == "datagram")
    path = tmp_path / "short"
    reported = []
    path.write_text("".join(lines[:gone] + lines[gone + 1 : gone + 2]))
    list(replay(path, reported.append))
    assert reported[0].startswith(f"{path}:{gone + 1}: found input ")
    assert "lines are missing" in reported[0]


def test_an_invalid_config_is_refused(run, tmp_path):
    header, *rest = (run[1] / "1.journal").read_text().splitlines(keepends=True)
    edited = json.loads(header)
    edited["config"]["hello_interval"] = -1
    (tmp_path / "j").write_text("".join([json.dumps(edited) + "\n", *rest]))
    with pytest.raises(JournalError, match="j:1: hello_interval of the config is -1"):
        list(replay(tmp_path / "j"))


@pytest.mark.parametrize("begins", [0.0, -0.04])
def test_the_start_time_of_an_incarnation_is_restored(tmp_path, begins):
    """Components read the clock on construction, before any input. In real time, that can precede the run's start."""
    keys = Keyring((Key(0, bytes(32)),), 0)
    with open_journal(tmp_path / "late") as file:

        def make(node, epoch, config, env, decode):
            world = env.world
            world.clock.time += begins
            broker = JournaledBroker(file, node, epoch, config, env, decode, keys=keys)
            world.clock.time -= begins
            return broker

        world = RadioWorld(1, seed=3, shift=0.0, make=make)
        world.run(20.0)
        world.stop(0)
        world.boot(0)
        world.run(3.0)
        world.stop(0)
    assert json.loads(json.dumps(list(replay(tmp_path / "late", keys=keys)))) == originals(world, 0)


@pytest.mark.parametrize(("until", "said"), [(5, True), (100, False)])
def test_until_warns_of_skipped_restarts(run, tmp_path, capsys, until, said):
    (tmp_path / "field").write_text((run[1] / "1.journal").read_text() * 2)
    assert roamcast(tmp_path / "field", "--until", until) == roamcast(run[1] / "3.journal", "--until", until) == 0
    assert capsys.readouterr().err.count("restarts the clock") == said


def test_each_rotated_journal_is_checked_against_its_own_incarnation(run, tmp_path):
    marker = '{"journal":'
    records = tmp_path / "3.jsonl"
    records.write_text("".join(json.dumps(record) + "\n" for record in originals(run[0], 3)))
    _, *incarnations = (run[1] / "3.journal").read_text().split(marker)
    for name, text in zip(("3.journal.1", "3.journal"), incarnations, strict=True):
        (tmp_path / name).write_text(marker + text)
        assert roamcast(tmp_path / name, "--check", records) == 0


def test_a_replay_repeats_each_kind_of_input_with_its_arguments(tmp_path):
    with open_journal(tmp_path / "journal") as file:
        world = RadioWorld(1, make=partial(JournaledBroker, file), strategy="subscription")
        broker = world.brokers[0]
        updates = []
        broker.attach("slow", lambda event: event.sequence % 2 == 0)
        broker.subscribe("slow", "n > 0")
        broker.inject(Injection("watch"))
        broker.set_position(Position(3.0, 4.0))
        for number in (1, 2):
            world.run(1)
            broker.publish("slow", {"n": number}, b"", EventOptions(lifetime=2.5, retain=f"key {number}"))
            broker.when_committed(lambda error: None)
        for start in (1.5, 0.5):
            broker.attach("durable", lambda event: None)
            broker.resume("durable", updates.append, max_wait=7.0)
            if updates:
                broker.seek("durable", updates[-1].cursor)
            broker.subscribe("durable", "n > 0", start)
            broker.grant("durable", 10_000)
            world.run(1)
            broker.detach("durable")
        broker.drain(lambda: None)
        world.run(6)
        world.stop(0)
    replayed = json.loads(json.dumps(list(replay(tmp_path / "journal"))))
    assert replayed == originals(world, 0)
    assert {"undelivered", "position", "retained", "table_watched", "planned_stop"} <= {row["kind"] for row in replayed}
    assert any(update.event for update in updates)


def test_a_replay_repeats_signals_junk_advertisements_and_a_change_of_keys(tmp_path):
    class SignalWorld(RadioWorld):
        def arrive(self, sender, receiver, datagram):
            self.brokers[receiver].datagram_received(datagram, -60 - sender, self.source(sender))

    def make(node, *arguments):
        return Broker(node, *arguments, keys=old) if node else JournaledBroker(file, node, *arguments, keys=old)

    keys = Key(0, bytes(32)), Key(3, b"k" * 32)
    old, new = Keyring(keys[:1], 0), Keyring(keys, 3)
    with open_journal(tmp_path / "journal") as file:
        world = SignalWorld(2, make=make, secret="emulated", strategy="subscription", advertisements="on")
        world.link(0, 1)
        broker = world.brokers[0]
        broker.attach("c", lambda event: None)
        broker.advertise("c", "n > 0")
        world.run(2)
        for each in world.brokers.values():
            each.rekey(new)
        for _ in range(3):
            broker.datagram_received(b"noise")
        assert broker.qualities.last_signal(1) == -61
        broker.unadvertise("c", "n > 0")
        world.run(1)
        broker.flush_records()
    lines = list(map(json.loads, (tmp_path / "journal").read_text().splitlines()))
    assert {line["signal"] for line in lines if line.get("in") == "datagram"} == {-61}
    assert [sum(line["dropped"].values()) for line in lines if line.get("in") == "junk"] == [3]
    warnings = []
    replayed = json.loads(json.dumps(list(replay(tmp_path / "journal", warnings.append, new))))
    assert (replayed, warnings) == (originals(world, 0), [])
    assert (tmp_path / "journal").stat().st_mode & 0o777 == 0o600
