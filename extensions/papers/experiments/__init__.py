"""Reproduction of the papers' evaluations (`roamcast reproduce`).

`papers` defines each evaluation in the terms of `evaluation`. `runner` executes the runs that the claims and charts ask
`runs` for, with one of the `simulators`. `verdicts` judges the claims, and `plots`, `report` and `pages` show them.
"""
