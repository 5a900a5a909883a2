"""Comparisons of many runs: their groups, the means over seeds, confidence intervals and t-tests."""
