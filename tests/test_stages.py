"""Progress is visible in a program that has not configured logging."""

import logging

import pytest

from roamcast.util import stages


@pytest.mark.parametrize(("level", "expected"), [(logging.NOTSET, "inside\n"), (logging.WARNING, "")])
def test_default_progress(level, expected, monkeypatch, capsys):
    monkeypatch.setattr(stages, "PROGRESS", logger := logging.Logger("unconfigured", level))
    with stages.default_progress():
        logger.info("inside")
    logger.info("outside")
    assert capsys.readouterr().err == expected
