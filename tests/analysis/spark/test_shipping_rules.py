"""What travels to the workers of a cluster. The test itself unpacks the archives, as an executor would."""

import os
import zipfile
from pathlib import Path
from unittest import mock

import pytest

from roamcast.analysis.errors import AnalysisError
from roamcast.analysis.spark import shipping


@pytest.fixture
def cluster(tmp_path, monkeypatch):
    def unpack(path):
        with zipfile.ZipFile(path) as archive:
            archive.extractall(tmp_path / "worker" / Path(path).name)

    (tmp_path / "driver").mkdir()
    monkeypatch.chdir(tmp_path / "driver")
    monkeypatch.setattr(shipping, "source_digest", lambda: "first")
    monkeypatch.setattr(shipping.SparkFiles, "get", lambda name: str(tmp_path / "worker" / name))
    return mock.Mock(**{"sparkContext.master": "yarn", "sparkContext.addArchive.side_effect": unpack})


def test_a_task_finds_a_file_by_its_relative_and_absolute_path_and_it_travels_again_only_if_changed(cluster):
    file = Path("walk.csv")
    absolute = str(file.absolute())

    def read(name, root):
        return Path(name).read_text(), Path(root + absolute).read_text()

    for uploads, (text, modified) in zip((1, 1, 2), [("old", 1), ("old", 1), ("new", 2)], strict=True):
        file.write_text(text)
        os.utime(file, (modified, modified))
        task = shipping.ship(cluster, read, [], [file])
        file.unlink()
        assert (task("walk.csv"), cluster.sparkContext.addArchive.call_count) == ((text, text), uploads)


def test_a_worker_with_other_sources_is_refused(cluster, monkeypatch):
    task = shipping.ship(cluster, lambda *arguments: arguments, [])
    assert task(7) == (7, "")
    monkeypatch.setattr(shipping, "source_digest", lambda: "second")
    with pytest.raises(AnalysisError, match=r"has Roamcast \S+ \(sources second\) in .* has \S+ \(sources first\)"):
        task(7)


def test_each_plugin_travels_with_its_modules_unless_it_is_installed(cluster, tmp_path, monkeypatch):
    paths = {name: Path(f"{name}.py").absolute() for name in ("a", "b", "helper", "installed")}
    for path in paths.values():
        path.touch()
    found = [
        mock.Mock(
            file=paths[name], is_installed=lambda name=name: name == "installed", modules=lambda: [paths["helper"]]
        )
        for name in ("a", "installed", "b")
    ]
    monkeypatch.setattr(shipping.plugins, "discover", lambda kind: found)
    archive = shipping._upload(cluster, [("group", "VARIABLE")], [])
    assert archive.plugin_files == (("VARIABLE", (str(paths["a"]), str(paths["b"]))),)
    assert sorted(path.stem for path in (tmp_path / "worker").rglob("*.py")) == ["a", "b", "helper"]
