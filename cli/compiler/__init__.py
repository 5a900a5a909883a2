"""Produces the compiled build, which `roamcast.compiled` loads."""
