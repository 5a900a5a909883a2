"""Reader options as keywords and as flags."""

import argparse

import pytest

from roamcast.mobility.io.options import flags
from tests.support.inputs.traces import (
    read,
    refusal,
)

TABLE = "t,x,y\n0,0,0\n1,9,0\n"


@pytest.mark.parametrize(
    ("options", "problem"),
    [({"max_gap": -1}, "found max_gap = -1; it should be greater than 0"), ({"gap": 1}, "the options are")],
)
def test_invalid_options_are_refused(tmp_path, options, problem):
    assert problem in refusal(tmp_path, TABLE, **options)


def test_flags_give_options(tmp_path):
    parser = argparse.ArgumentParser()
    for flag in flags():
        parser.add_argument(f"--{flag.name}", type=flag.type, choices=flag.choices, nargs=flag.nargs, help=flag.help)
    options = vars(parser.parse_args("--origin 50 -7.5 --truncated keep --max_speed 2".split()))
    movement = read(tmp_path, TABLE, **options)
    assert movement.origin == (50, -7.5)
    assert not movement.present(0.5)[0]
