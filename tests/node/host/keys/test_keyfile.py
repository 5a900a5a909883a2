"""The numbers of group keys, and the mode of their file."""

import pytest

from roamcast.node.core.link.auth.keys import KEY_NUMBERS, Key, Keyring
from roamcast.node.host.keys import keyfile


@pytest.mark.parametrize(("numbers", "added"), [((2, 5), 6), ((0, KEY_NUMBERS[-1]), 1), ((6, 5), 7)])
def test_a_new_key_follows_the_latest_one_and_changes_nothing_else(tmp_path, numbers, added):
    path = tmp_path / "keys"
    before = Keyring(tuple(Key(number, bytes([number]) * 32) for number in numbers), numbers[0])
    keyfile.create(path, before)
    path.write_text(path.read_text() + "# the spring walk\n")
    number, keys = keyfile.add(path)
    assert (number, keys.keys[:2], keys.sending) == (added, before.keys, numbers[0])
    assert keyfile.read(path) == keys
    assert "# the spring walk" in path.read_text()


@pytest.mark.parametrize("mode", [0o640, 0o620, 0o604, 0o602])
def test_a_file_that_others_may_read_or_write_is_refused(tmp_path, mode):
    keyfile.add(tmp_path / "keys")
    (tmp_path / "keys").chmod(mode)
    with pytest.raises(keyfile.KeyFileError, match=f"mode {mode:04o}, .* chmod 600 it"):
        keyfile.read(tmp_path / "keys")
