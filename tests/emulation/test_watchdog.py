"""A run whose process is killed does not stay `running`."""

import json
import subprocess
import sys

import pytest

from roamcast.emulation import watchdog
from tests.support.netns import until

DIES = """
import os, pathlib, runpy, sys
with runpy.run_path(sys.argv[1])["watch"](pathlib.Path(sys.argv[2])):
    os.killpg(0, 9)
"""


def test_a_kill_of_the_whole_process_group_is_recorded(tmp_path):
    (tmp_path / "manifest.json").write_text('{"outcome": "running", "world": "sim"}'.ljust(500))
    (tmp_path / "live.json").touch()
    subprocess.run([sys.executable, "-c", DIES, watchdog.__file__, tmp_path], start_new_session=True)
    until(lambda: not (tmp_path / "live.json").exists(), "the killed run still looks live")
    manifest = json.loads((tmp_path / "manifest.json").read_text())
    assert (manifest["outcome"], manifest["world"]) == ("killed", "sim")


def test_a_clean_exit_is_not_a_kill(tmp_path):
    (tmp_path / "manifest.json").write_text('{"outcome": "running"}')
    with pytest.raises(KeyError), watchdog.watch(tmp_path):
        raise KeyError
    assert (tmp_path / "manifest.json").read_text() == '{"outcome": "running"}'


@pytest.mark.parametrize("text", ['{"outcome": "complete"}', '{"outcome": "runn'])
def test_a_finished_or_torn_manifest_is_left_alone(tmp_path, text):
    (tmp_path / "manifest.json").write_text(text)
    watchdog.mark_killed(tmp_path)
    assert (tmp_path / "manifest.json").read_text() == text
