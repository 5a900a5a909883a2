"""The subjects of this checkout's tests."""

import pytest

from tests.ci.changes import SUBJECTS, distance
from tests.support.checkout import ROOT


@pytest.mark.parametrize(
    ("test_file", "changed", "expected"),
    [
        ("tests/node/recovery/test_backfill.py", "tests/node/recovery/test_backfill.py", 0),
        ("tests/node/recovery/test_backfill.py", "node/recovery/backfill.py", 0),
        ("tests/node/recovery/test_backfill.py", "node/recovery/overhearing.py", 1),
        ("tests/node/recovery/test_backfill.py", "node/routing/propagation.py", 1),
        ("tests/node/recovery/test_overhearing.py", "tests/node/support/radio_world.py", 1),
        ("tests/node/recovery/test_backfill.py", "node/link/relay.py", 2),
        ("tests/node/recovery/test_backfill.py", "analysis/api.py", None),
        ("tests/system/test_adaptive.py", "node/link/relay.py", 2),
        ("tests/cli/test_install.py", "requirements.lock", 0),
        ("tests/cli/test_install.py", "node/link/relay.py", None),
        ("tests/test_api.py", "README.md", None),
    ],
)
def test_the_distance_between_a_test_and_a_change(test_file, changed, expected, monkeypatch):
    monkeypatch.chdir(ROOT)
    assert distance(test_file, [changed]) == expected


def test_the_listed_tests_and_subjects_exist():
    assert not [path for file, subjects in SUBJECTS.items() for path in (file, *subjects) if not (ROOT / path).exists()]
