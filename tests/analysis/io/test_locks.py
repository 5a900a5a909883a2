"""The locks of a warehouse, as another holder of the same files meets them."""

import fcntl
import os

from roamcast.analysis.io import locks


def can_lock(path, operation):
    descriptor = os.open(path, os.O_RDONLY)
    try:
        return locks.flock(descriptor, operation | fcntl.LOCK_NB)
    finally:
        os.close(descriptor)


def test_a_command_keeps_out_others_until_it_ends_and_leaves_an_existing_folder(tmp_path):
    for _ in range(2):
        with locks.exclusive(tmp_path):
            assert not can_lock(tmp_path / locks.LOCK_FILE, fcntl.LOCK_SH)
        assert can_lock(tmp_path / locks.LOCK_FILE, fcntl.LOCK_EX)


def test_a_new_folder_stays_only_if_it_got_content(tmp_path):
    with locks.exclusive(tmp_path / "empty"), locks.exclusive(tmp_path / "used"):
        (tmp_path / "used" / "outcomes").mkdir()
    assert os.listdir(tmp_path) == ["used"]


def test_workers_share_their_lock_and_keep_a_command_waiting(tmp_path):
    with locks.as_worker(tmp_path):
        assert can_lock(tmp_path, fcntl.LOCK_SH)
        assert not can_lock(tmp_path, fcntl.LOCK_EX)
    assert can_lock(tmp_path, fcntl.LOCK_EX)
