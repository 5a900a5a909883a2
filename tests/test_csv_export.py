"""Text in exported tables is no formula, and numbers stay numbers."""

import math

import pandas as pd
import pytest

from roamcast.util import csv_export


@pytest.mark.parametrize("text", ["=1+1", "+A1", "-2+3", "@SUM(A1)", "\t=A1", " =A1", "'=A1", "''-x", "-"])
def test_text_that_begins_like_a_formula_gets_an_apostrophe(text):
    assert csv_export.from_rows([[text, 1]]) == f"'{text},1\n"
    assert csv_export.unescape(f"'{text}") == text


@pytest.mark.parametrize("text", ["-1", "+4.5e-3", "-.5", "-inf", "a=b", "'t Hooft", "'", ""])
def test_other_text_is_unchanged(text):
    assert csv_export.escape(text) == csv_export.unescape(text) == text


def test_a_frame_keeps_its_numbers_and_gaps():
    frame = pd.DataFrame({"=a": ["-b", None], "x": [-0.1, math.nan], "n": pd.array([None, -3], "Int64")})
    assert csv_export.from_frame(frame) == "'=a,x,n\n'-b,-0.1,\n,,-3\n"
