"""Fetching and compiling, with the real git and make on small repositories."""

import os
import subprocess
from pathlib import Path

import pytest

from roamcast.emulation.worlds.mininet import installation, sources
from roamcast.emulation.worlds.mininet.sources import SourceError
from tests.support import mininet_sources

pytestmark = pytest.mark.needs("git", "make")


@pytest.fixture(autouse=True)
def makers(tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    monkeypatch.setattr(installation, "FOLDER", tmp_path / "opt")
    monkeypatch.chdir(tmp_path)
    mininet_sources.publish(tmp_path / "makers", monkeypatch)


def test_the_pinned_commits_are_installed_and_then_precede_the_users_clones(tmp_path):
    assert installation.clone_folders()["PYTHONPATH"] == str(tmp_path / "opt/mininet-wifi")
    for source in (installation.MININET_WIFI, installation.WMEDIUMD) * 2:
        sources.install(source)
    folders = installation.clone_folders()
    assert sorted(os.listdir(folders["PYTHONPATH"])) == ["mininet", "mn_wifi"]
    assert "-U_FORTIFY_SOURCE" in Path(folders["PATH"], "wmediumd").read_text()
    assert len(os.listdir(tmp_path / "cache/roamcast/mininet")) == 2


@pytest.mark.parametrize("options", [[], ["--bare"]])
def test_a_local_clone_serves_whatever_its_state_and_owner(options):
    subprocess.run(["git", "clone", "-q", *options, "makers/mininet-wifi", "my copy"], check=True)
    Path("makers").rename("unreachable")
    if os.geteuid() == 0:
        subprocess.run(["chown", "-R", "65534", "my copy"], check=True)
    sources.check_copy(installation.MININET_WIFI, Path("my copy"))
    sources.install(installation.MININET_WIFI, Path("my copy"))
    assert sorted(os.listdir(installation.MININET_WIFI.folder())) == ["mininet", "mn_wifi"]


def test_a_failed_fetch_names_its_remedy_and_the_next_one_starts_afresh():
    source = installation.WMEDIUMD
    with pytest.raises(SourceError, match=f"cannot fetch commit {source.commit[:9]} .* that has this commit"):
        sources.install(source, Path("makers/mininet-wifi"))
    Path("makers").rename("copies")
    with pytest.raises(SourceError, match="check the network, or clone .* --wmediumd DIR"):
        sources.install(source)
    assert not source.folder().exists()
    sources.install(source, Path("copies/wmediumd"))
    assert list(source.folder().parent.iterdir()) == [source.folder()]


def test_a_compilers_error_is_quoted(monkeypatch):
    makefile = "all:\n\t@echo 'a.c:1: fatal error: event.h: No such file' >&2; false\n"
    broken = installation.WMEDIUMD._replace(
        commit=mininet_sources.commit(Path("makers/wmediumd"), {"wmediumd/Makefile": makefile})
    )
    monkeypatch.setattr(sources, "WMEDIUMD", broken)
    with pytest.raises(SourceError, match=r"cannot compile wmediumd .*\(a.c:1: fatal error: event.h: No such file\)"):
        sources.install(broken)
    assert not broken.folder().exists()


@pytest.mark.parametrize(("name", "fragment"), [("a:b", "colon"), ("makers/wmediumd/later", "Not a directory")])
def test_an_unusable_cache_is_refused(tmp_path, monkeypatch, name, fragment):
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / name))
    with pytest.raises(SourceError, match=f"{fragment}.*set XDG_CACHE_HOME"):
        sources.install(installation.MININET_WIFI)
