"""Batches: malformed lines, failed runs and unwritable folders."""

from __future__ import annotations

import json
import re
import subprocess
import sys

import pytest

from roamcast.emulation.reproduction.simulators import OVERLAY
from roamcast.emulation.studies import batch, store
from tests.support.command import ENVIRONMENT, here


@pytest.mark.parametrize(
    "line, said",
    [
        (b"hello", "line 2: not a JSON object with key and parameters: 'hello"),
        (b"[1, 2]", "line 2: not a JSON object"),
        (b'{"parameters": {}}', "line 2: not a JSON object"),
        (b'{"key": "b", "parameters": 3}', "line 2: not a JSON object"),
        (b'{"key": "b", "parameters": [["x", 1]]}', "line 2: not a JSON object"),
        (b'{"key": "b", "parameters": {"node.secret": "hush hush"}}', "line 2: node.secret: found a secret"),
        (b'{"key": "b", "parameters": {"node": {"secret": "hush hush"}}}', "line 2: node.secret: found a secret"),
        (b"[" * 100_000, "line 2: not a JSON object"),
        (b'{"key": "b", "parameters": {"rate": ' + b"[" * 5000 + b"]" * 5000 + b"}}", "line 2: not a JSON object"),
        (b'{"key": "b", "parameters": {"rate": ' + b"9" * 5000 + b"}}", "line 2: not a JSON object"),
        (b"\xff\xfe\x00", "not UTF-8 text"),
        *(
            (
                f'{{"key": {key}, "parameters": {{}}}}'.encode(),
                "line 2: key: found .* give a file name without a folder",
            )
            for key in (
                '"../out"',
                '"/etc/passwd"',
                '"a/b"',
                '""',
                '"."',
                '".."',
                '"a\\u0000b"',
                '"a\\nended b"',
                '"\\ud800"',
                "[1]",
                "1",
                "null",
                '"' + 300 * "k" + '"',
            )
        ),
        (b'{"key": "b", "parameters": {"rate": 1, "rate": 2}}', "line 2: found 'rate' twice"),
        (b'{"key": "b", "key": "c", "parameters": {}}', "line 2: found 'key' twice"),
        (b'{"key": "b", "parameters": {}, "seed": 5}', "line 2: found 'seed' besides key and parameters"),
        (b'{"key": "a", "parameters": {}}', "line 2: key: found 'a' again"),
    ],
    ids=lambda value: repr(value)[:50],
)
def test_of_a_batch_with_a_bad_line_nothing_is_run(tmp_path, line, said):
    file, out = tmp_path / "batch", tmp_path / "out" / "deep"
    out.mkdir(parents=True)
    file.write_bytes(b'{"key": "a", "parameters": {}}\n' + line + b"\n")
    done = here("run", "--batch", file, "--out", out, cwd=tmp_path)
    assert done.returncode == 2 and re.search(said, done.stderr) and "hush" not in done.stderr
    assert not list(out.iterdir()) and sorted(path.name for path in tmp_path.iterdir()) == ["batch", "out"]


@pytest.mark.extended
def test_a_result_that_cannot_be_written_is_reported_and_leaves_nothing(tmp_path):
    (tmp_path / "a.json").mkdir()  # where no file can go
    with pytest.raises(OSError) as caught:
        batch.run({"a": {"rate": -1}}, tmp_path, OVERLAY, print)
    assert caught.value.filename == str(tmp_path / "a.json") and caught.value.strerror
    assert [path.name for path in tmp_path.iterdir()] == ["a.json"]


@pytest.mark.extended
def test_a_result_is_not_written_through_a_link(tmp_path):
    (tmp_path / "victim").write_text("mine")
    (tmp_path / "a.json").symlink_to("victim")
    with pytest.raises(OSError, match="symbolic link"):
        batch.run({"a": {"rate": -1}}, tmp_path, OVERLAY, print)
    with pytest.raises(OSError, match="symbolic link"):
        store.write(tmp_path / "a.json", {})
    assert (tmp_path / "victim").read_text() == "mine" and len(list(tmp_path.iterdir())) == 2


@pytest.mark.extended
def test_a_batch_hands_the_notes_on_scenarios_on(tmp_path):
    given = {"run.duration": 20, "run.warm_up": 5, "run.deadline": 2, "hosts.count": 2, "mobility.area": [100, 100]}
    lines = [
        json.dumps({"key": key, "parameters": given | more})
        for key, more in (("quiet", {}), ("a", {"node.gossip_interval": 2}), ("b", {"node.gossip_interval": 2}))
    ]
    (tmp_path / "batch").write_text("\n".join(lines))
    done = here("run", "--batch", "batch", "--out", "out", cwd=tmp_path)
    found = {key: store.read(tmp_path / "out" / f"{key}.json") for key in ("quiet", "a", "b")}
    [note] = [note for note in found["a"]["notes"] if note.startswith("node.gossip_interval")]
    assert note in found["b"]["notes"] and note not in found["quiet"].get("notes", ())
    assert done.returncode == 0 and done.stderr.count(f"warning: {note} (first in ") == 1


@pytest.mark.extended
def test_each_run_of_a_batch_says_what_was_wrong_with_it(tmp_path):
    """Keys that shut each other out, and a world that is not measured, among them."""
    whole = '"run.duration": 20, "hosts.count": 3, "mobility.area": [100, 100]'
    bad = [
        ('"hosts": 3, "hosts.count": 2', "hosts.count: 'hosts' is also given as a value"),
        ('"hosts.count.x": 2, ' + whole, "hosts.count: also given as a table"),
        (whole + ', "run.world": "netns"', 'run.world: found "netns"; measure takes "sim"'),
        (whole + ', "run.seed": NaN', "run.seed: found NaN; expected a whole number"),
        (whole.replace("20", "1e18"), "run.duration: found 1e+18"),
    ]
    (tmp_path / "batch").write_text(
        "".join(f'{{"key": "{at}", "parameters": {{{given}}}}}\n' for at, (given, _) in enumerate(bad))
    )
    done = here("run", "--batch", "batch", "--out", "out", cwd=tmp_path)
    lines = sorted(done.stderr.splitlines())
    assert done.returncode == 1 and len(lines) == len(bad)
    for at, (_, said) in enumerate(bad):
        assert lines[at].startswith(f"warning: {at} failed: ") and said in lines[at]
        assert said in store.read(tmp_path / "out" / f"{at}.json")["failed"]


@pytest.mark.extended
@pytest.mark.parametrize("command", ["reproduce overlay", "run"])
def test_files_and_folders_that_will_not_do_are_one_line(tmp_path, command):
    (tmp_path / "file").write_bytes(b"\xff\xfe")
    (tmp_path / "valid").write_text('{"key": "a", "parameters": {}}')
    for given, out, said in (
        ("gone", "out", "gone: No such file"),
        (".", "out", ".: Is a directory"),
        ("file", "out", "file: line 1: not UTF-8 text"),
        ("valid", "file/out", "file/out: Not a directory"),
    ):
        done = here(*command.split(), "--batch", given, "--out", out, cwd=tmp_path)
        assert (done.returncode, done.stdout) == (2, "") and done.stderr.startswith(f"roamcast: {said}"), done.stderr
        assert len(done.stderr.splitlines()) == 1
    closed = subprocess.run(
        ["sh", "-c", f"exec {sys.executable} -m roamcast.cli {command} --batch - --out out <&-"],
        cwd=tmp_path,
        env=ENVIRONMENT,
        capture_output=True,
        text=True,
    )
    assert closed.returncode == 2
    assert closed.stderr == "roamcast: standard input: found no run; give one line of JSON per run\n"
