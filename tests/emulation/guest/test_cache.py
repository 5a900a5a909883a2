"""A guest appears in the cache only when its build is complete. Nothing is compiled."""

import pytest

from roamcast.emulation.guest import GuestError, cache, uml


def test_a_failed_build_is_resumed_by_one_process_at_a_time_and_a_finished_one_is_kept(tmp_path, monkeypatch):
    def build(sources, work, out, step):
        builds.append(sources)
        (out / "linux").write_text("kernel")
        with pytest.raises(GuestError, match="already being built"):
            cache.build(print, print, source)
        if len(builds) == 1:
            raise GuestError("the compiler failed")

    builds, notes = [], []
    source = tmp_path / "linux-6.1.1.tar.xz"
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path))
    monkeypatch.setattr(cache, "missing_for_build", lambda source: [])
    monkeypatch.setattr(uml, "build", build)

    with pytest.raises(GuestError, match="the compiler failed"):
        cache.build(notes.append, print, source)
    assert not cache.is_built()
    for _ in range(2):
        cache.build(notes.append, print, source)

    assert builds == [[source]] * 2
    assert [note.partition(" 1.3 GB")[0] for note in notes] == ["the build needs", "resuming; the whole build needs"]
    assert (list(cache.root().iterdir()), (cache.folder() / "linux").read_text()) == ([cache.folder()], "kernel")
    monkeypatch.setattr(uml, "RECIPE", "other options")
    assert not cache.is_built()
