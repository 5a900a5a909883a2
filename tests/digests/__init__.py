"""The regression check: short scenarios against their stored results (docs/development/testing.md)."""
