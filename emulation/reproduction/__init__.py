"""Reproduction of the papers' evaluations (`roamcast reproduce`)."""
