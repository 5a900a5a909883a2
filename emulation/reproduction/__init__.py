"""Reproduction of the papers' evaluations (`roamcast reproduce`).

`papers` defines each evaluation in the terms of `evaluation`. `runner` executes the missing runs with one of the
`simulators`, then calls `aggregate`, `verdicts`, `plots` and `report`.
"""
