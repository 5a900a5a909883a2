"""Chooses the expensive tests for one run of `roamcast test --ci` (docs/development/testing.md)."""
