"""Key files of each format can be read and extended, and those of a later one are refused."""

import re

import pytest

from roamcast.migrations.keys import FORMAT
from roamcast.node.host.keys import keyfile, roster
from tests.migrations.writers import keys
from tests.support.stored import archives, name_of, unpack

LABEL = f"# Roamcast keys, format {FORMAT.version}\n"


@pytest.mark.parametrize("archive", archives("keys"), ids=name_of)
def test_all_keys_are_read_and_stay_when_more_are_added(archive, tmp_path):
    unpack(archive, tmp_path)
    secrets = re.findall("[0-9a-f]{64}", (tmp_path / "group.keys").read_text())
    keyfile.add(tmp_path / "group.keys")
    roster.enroll(3, tmp_path / "3.key", tmp_path / "roster")
    ring = keyfile.read(tmp_path / "group.keys")
    assert ([key.secret.hex() for key in ring.keys[:-1]], ring.sending) == (secrets, 0)
    for node in (1, 2, 3):
        signing = roster.read(node, tmp_path / f"{node}.key", tmp_path / "roster")
        assert [len(signing.keys_of(other)) for other in (1, 2, 3)] == [1, 1, 1]
    assert [(tmp_path / name).read_text().count(LABEL) for name in ("group.keys", "roster", "3.key")] == [1, 1, 1]


@pytest.mark.parametrize("name", ["group.keys", "1.key", "roster"])
def test_a_later_format_is_refused_and_left_untouched_even_in_a_merged_file(name, tmp_path):
    def extend():
        keyfile.add(tmp_path / "group.keys")
        roster.enroll(1, tmp_path / "1.key", tmp_path / "roster")

    keys.write(tmp_path)
    text = f"{(tmp_path / name).read_text()}# Roamcast keys, format {FORMAT.version + 1}\nanother syntax\n"
    (tmp_path / name).write_text(text)
    with pytest.raises(keyfile.KeyFileError, match=f"found version {FORMAT.version + 1} .* version {FORMAT.version};"):
        extend()
    assert (tmp_path / name).read_text() == text
