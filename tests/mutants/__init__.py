"""Mutation testing by sampling: `roamcast test --mutants` (docs/development/testing.md)."""
